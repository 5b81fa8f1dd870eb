#include "api/contender.hpp"

#include <array>
#include <charconv>

#include "api/event_queue.hpp"
#include "api/handlers.hpp"
#include "api/methods.hpp"
#include "api/state.hpp"

namespace kvhost::etcd {
namespace {

constexpr int64_t kDefaultSessionTtlS = 60;
constexpr uint64_t kWithdrawalPauseNs = 250'000'000;

}  // namespace

// The outcome of these writes is needed even after the client's deadline.
Call Contender::lasting_call() const {
  Call call = rpc_.call();
  call.deadline_ns = rpc_.loop().now_ns() + rpc_.environment().request_timeout_ns();
  return call;
}

Task Contender::write(const Call& call, const WriteRequest& batch) {
  Status status;
  WriteReply reply;
  rpc_.store().write(call, batch, rpc_.completion(status, reply));
  co_await rpc_.join();
  written_at_ = reply.version;
  co_return status;
}

Task Contender::enter(int64_t lease, const std::string& value) {
  if (lease == 0) {
    pb::LeaseGrantRequest grant;
    grant.set_ttl(kDefaultSessionTtlS);
    pb::LeaseGrantResponse granted;
    KVHOST_CO_TRY(co_await serve_grant(rpc_, grant, granted));
    lease = granted.id();
  }
  std::array<char, 20> digits{};
  key_ = keys_.first;
  key_.append(digits.data(), std::to_chars(digits.begin(), digits.end(), lease, 16).ptr);
  WriteRequest batch;
  batch.require({.key = key_, .field = KVH_FIELD_CREATED});
  batch.put_leased(key_, value, lease);
  const Call call = lasting_call();
  const Status status = co_await write(call, batch);
  if (status.is_ok()) created_at_ = static_cast<int64_t>(written_at_);
  // A repeated call takes over the key with its place.
  co_return status.code() == StatusCode::CONDITION_FAILED ? Status() : status;
}

Task Contender::read_line() {
  State state(rpc_);
  own_.Clear();
  predecessor_.clear();
  KVHOST_CO_TRY(co_await state.pin());
  KVHOST_CO_TRY(co_await state.get(key_, own_));
  const auto created = static_cast<uint64_t>(own_.create_revision());
  if (created == 0 || created > written_at_) co_return lost_.status();
  created_at_ = own_.create_revision();
  uint64_t newest = 0;
  const State::Visit visit = [&](const EntryView& row) {
    if (row.facts.created < created && row.facts.created > newest) {
      newest = row.facts.created;
      predecessor_ = row.key;
    }
    return true;
  };
  const Scan line{keys_.range(), false, /*needs_values=*/false};
  read_at_ = state.revision();
  co_return co_await state.scan(line, visit);
}

Task Contender::wait_for_delete() {
  rpc_.end_reads();
  const EventFilter deletes{.wants_puts = false};
  EventQueue ahead(rpc_, {predecessor_, {}}, read_at_, deletes);
  EventQueue mine(rpc_, {key_, {}}, read_at_, deletes);
  for (mvccpb::Event event;;) {
    KVHOST_CO_TRY(rpc_.check_may_wait());
    Result<bool> is_deleted = ahead.try_take(event);
    if (is_deleted && !*is_deleted) is_deleted = mine.try_take(event);
    // The next read replaces the events that are compacted.
    if (is_deleted.status().code() == StatusCode::COMPACTED) co_return {};
    if (!is_deleted || *is_deleted) co_return is_deleted.status();
    co_await rpc_.idle();
  }
}

Task Contender::wait_for_turn(const std::string& value) {
  const std::function<Task()> read = [this] { return read_line(); };
  KVHOST_CO_TRY(co_await with_retries(rpc_, read));
  if (own_.value() != value) {
    WriteRequest batch;
    batch.require({.key = key_, .field = KVH_FIELD_CREATED, .number = created_at_});
    batch.put_leased(key_, value, own_.lease());
    const Call call = rpc_.call();
    const Status status = co_await write(call, batch);
    KVHOST_CO_TRY(status.code() == StatusCode::CONDITION_FAILED ? lost_.status() : status);
  }
  while (!predecessor_.empty()) {
    KVHOST_CO_TRY(co_await wait_for_delete());
    KVHOST_CO_TRY(co_await with_retries(rpc_, read));
  }
  co_return {};
}

Task Contender::withdraw() {
  WriteRequest batch;
  batch.require({.key = key_, .field = KVH_FIELD_CREATED, .number = created_at_});
  batch.require({.key = keys_.first,
                 .field = KVH_FIELD_CREATED,
                 .relation = KVH_RELATION_GREATER,
                 .number = created_at_ - 1,
                 .flags = KVH_COMPARE_RANGE | KVH_COMPARE_NEGATED,
                 .end = keys_.end});
  batch.erase(key_);
  for (;;) {
    const Call call = lasting_call();
    const Status status = co_await write(call, batch);
    const bool may_pass =
        status.code() == StatusCode::NO_QUORUM || status.code() == StatusCode::OUTCOME_UNKNOWN ||
        status.code() == StatusCode::DEADLINE_EXCEEDED || status.code() == StatusCode::OVERLOADED;
    const bool is_leaving = rpc_.environment().is_stopping || rpc_.loop().cluster().is_expelled;
    if (!may_pass || is_leaving) co_return status;
    co_await rpc_.change(rpc_.loop().now_ns() + kWithdrawalPauseNs);
  }
}

Task Contender::win(int64_t lease, const std::string& value) {
  KVHOST_CO_TRY(co_await enter(lease, value));
  const Status status = co_await wait_for_turn(value);
  if (status.is_ok()) co_return {};
  rpc_.end_reads();
  // If this fails too, the key ends with its lease.
  [[maybe_unused]] const Status withdrawn = co_await withdraw();
  co_return status;
}

}  // namespace kvhost::etcd
