#include "node/erasure_driver.hpp"

#include <boost/asio/post.hpp>
#include <string>
#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {

void ErasureDriver::tick(Nanos now) {
  if (is_in_flight_ || now < next_attempt_) return;
  next_attempt_ = now + kSecond;
  const uint64_t index = machine_.facts().erase_through;
  if (index <= erased_through_) return replica_.set_erasing(false);
  is_in_flight_ = true;
  journal_.erase_through(index, [this, index](const Result<bool>& is_complete) {
    boost::asio::post(loop_, [this, index, is_complete] { answered(index, is_complete); });
  });
}

void ErasureDriver::answered(uint64_t index, const Result<bool>& is_complete) {
  KVHOST_INVARIANT(is_in_flight_ && index > erased_through_, "an erasure is answered twice");
  is_in_flight_ = false;
  const Status outcome = is_complete.status();
  if (std::exchange(last_outcome_, outcome.code()) != outcome.code() && !outcome.is_ok()) {
    log_.warning("cannot erase the replication log up to index " + std::to_string(index) +
                 " yet: " + outcome.message());
  }
  if (is_complete.value_or(false)) erased_through_ = index;
  replica_.set_erasing(erased_through_ < index);
}

}  // namespace kvhost::leader_follower
