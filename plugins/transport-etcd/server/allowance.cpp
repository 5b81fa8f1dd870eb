#include "server/allowance.hpp"

#include "kvhost/assert.hpp"
#include "server/routine.hpp"

namespace kvhost::etcd {

bool Allowance::try_grant(Holder& holder) {
  const Holder& oldest = holders_.front();
  const uint64_t total = total_ + holder.wanted - holder.held;
  if (&holder != &oldest && total - oldest.held > limit_) return false;
  total_ = total;
  holder.held = holder.wanted;
  return true;
}

bool Allowance::Claim::try_hold(uint64_t bytes) {
  const std::lock_guard lock(allowance_.mutex_);
  auto& holders = allowance_.holders_;
  if (!holder_) holder_ = holders.insert(holders.end(), Holder{&routine_});
  Holder& holder = **holder_;
  holder.wanted = bytes;
  return bytes <= holder.held || allowance_.try_grant(holder);
}

void Allowance::Claim::release() noexcept {
  if (!holder_) return;
  const auto released = *holder_;
  holder_.reset();
  const std::lock_guard lock(allowance_.mutex_);
  KVHOST_INVARIANT(released->held <= allowance_.total_, "a claim exceeds its allowance's total");
  allowance_.total_ -= released->held;
  allowance_.holders_.erase(released);
  for (Holder& holder : allowance_.holders_) {
    if (holder.wanted > holder.held && allowance_.try_grant(holder)) holder.routine->signal();
  }
}

}  // namespace kvhost::etcd
