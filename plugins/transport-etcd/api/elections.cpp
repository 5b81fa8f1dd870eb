// The services Lock and Election. A lock is an election without values.
#include "api/contender.hpp"
#include "api/event_queue.hpp"
#include "api/handlers.hpp"
#include "api/methods.hpp"

namespace kvhost::etcd {
namespace {

constexpr std::size_t kMostUnsentObservedBytes = 64 << 10;

// etcd executes these services with a client of its own, whose errors lose their codes. The codes
// that make a client retry or log in again are worth keeping.
Status without_code(const Status& status) {
  const ApiError error = api_error_of(status);
  if (error.code != GrpcCode::kNotFound && error.code != GrpcCode::kInvalidArgument) return status;
  return ApiError{GrpcCode::kUnknown, error.text}.status(status.message());
}

// Returns the operation that runs if the key is still the one with which the leader was elected.
pb::RequestOp& if_elected(const pb::LeaderKey& leader, pb::TxnRequest& txn) {
  pb::Compare& compare = *txn.add_compare();
  compare.set_key(leader.key());
  compare.set_target(pb::Compare::CREATE);
  compare.set_create_revision(leader.rev());
  return *txn.add_success();
}

// The response has no key if there is no leader.
Task read_leader(Rpc& rpc, const ContenderKeys& keys, pb::LeaderResponse& response) {
  pb::RangeRequest oldest;
  oldest.set_key(keys.first);
  oldest.set_range_end(keys.end);
  oldest.set_sort_target(pb::RangeRequest::CREATE);
  oldest.set_limit(1);
  pb::RangeResponse found;
  KVHOST_CO_TRY(co_await serve_range(rpc, oldest, found));
  response.mutable_header()->Swap(found.mutable_header());
  if (!found.kvs().empty()) response.mutable_kv()->Swap(found.mutable_kvs(0));
  co_return {};
}

// Sends the leader's values until its key is deleted. Without a leader, the next put makes one.
Task follow_leader(Rpc& rpc, const ContenderKeys& keys, pb::LeaderResponse& last) {
  EventQueue events(rpc, keys.range(), static_cast<uint64_t>(last.header().revision()));
  for (mvccpb::Event event;;) {
    KVHOST_CO_TRY(rpc.check_may_wait());
    Result<bool> has_event = false;
    if (rpc.output.size() < kMostUnsentObservedBytes) has_event = events.try_take(event);
    if (!has_event) co_return has_event.error();
    if (!*has_event) {
      co_await rpc.idle();
    } else if (!last.has_kv() || event.kv().key() == last.kv().key()) {
      if (event.type() == mvccpb::Event::DELETE) co_return {};
      rpc.fill_header(*last.mutable_header(), static_cast<uint64_t>(event.kv().mod_revision()));
      last.mutable_kv()->Swap(event.mutable_kv());
      KVHOST_CO_TRY(rpc.send(last));
    }
  }
}

}  // namespace

Task serve_lock(Rpc& rpc, const pb::LockRequest& request, pb::LockResponse& response) {
  Contender contender(rpc, request.name(), errors::kSessionExpired);
  const std::string no_value;
  const Status status = co_await contender.win(request.lease(), no_value);
  KVHOST_CO_TRY(without_code(status));
  rpc.fill_header(*response.mutable_header(), contender.won_at());
  response.set_key(contender.own().key());
  co_return {};
}

Task serve_unlock(Rpc& rpc, const pb::UnlockRequest& request, pb::UnlockResponse& response) {
  pb::DeleteRangeRequest erase;
  erase.set_key(request.key());
  pb::DeleteRangeResponse erased;
  const Status status = co_await serve_delete(rpc, erase, erased);
  KVHOST_CO_TRY(without_code(status));
  response.mutable_header()->Swap(erased.mutable_header());
  co_return {};
}

Task serve_campaign(Rpc& rpc, const pb::CampaignRequest& request, pb::CampaignResponse& response) {
  Contender contender(rpc, request.name(), errors::kNotElected);
  const Status status = co_await contender.win(request.lease(), request.value());
  KVHOST_CO_TRY(without_code(status));
  rpc.fill_header(*response.mutable_header(), contender.entered_at());
  pb::LeaderKey& leader = *response.mutable_leader();
  leader.set_name(request.name());
  leader.set_key(contender.own().key());
  leader.set_rev(contender.own().create_revision());
  leader.set_lease(contender.own().lease());
  co_return {};
}

Task serve_proclaim(Rpc& rpc, const pb::ProclaimRequest& request, pb::ProclaimResponse& response) {
  if (!request.has_leader()) co_return errors::kNoLeaderKey.status();
  if (request.leader().rev() == 0) co_return errors::kNotElected.status();
  pb::TxnRequest txn;
  pb::PutRequest& put = *if_elected(request.leader(), txn).mutable_request_put();
  put.set_key(request.leader().key());
  put.set_value(request.value());
  put.set_lease(request.leader().lease());
  // A key without a lease would lead for ever.
  put.set_ignore_lease(put.lease() == 0);
  pb::TxnResponse result;
  const Status status = co_await serve_txn(rpc, txn, result);
  KVHOST_CO_TRY(without_code(status));
  response.mutable_header()->Swap(result.mutable_header());
  co_return result.succeeded() ? Status() : errors::kNotElected.status();
}

Task serve_resign(Rpc& rpc, const pb::ResignRequest& request, pb::ResignResponse& response) {
  if (!request.has_leader()) co_return errors::kNoLeaderKey.status();
  pb::TxnRequest txn;
  if_elected(request.leader(), txn).mutable_request_delete_range()->set_key(request.leader().key());
  pb::TxnResponse result;
  const Status status = co_await serve_txn(rpc, txn, result);
  KVHOST_CO_TRY(without_code(status));
  response.mutable_header()->Swap(result.mutable_header());
  co_return {};
}

Task serve_leader(Rpc& rpc, const pb::LeaderRequest& request, pb::LeaderResponse& response) {
  const ContenderKeys keys(request.name());
  KVHOST_CO_TRY(co_await read_leader(rpc, keys, response));
  co_return response.has_kv() ? Status() : errors::kNobodyElected.status();
}

Task serve_observe(Rpc& rpc) {
  pb::LeaderRequest request;
  KVHOST_CO_TRY(co_await receive_request(rpc, request));
  const ContenderKeys keys(request.name());
  pb::LeaderResponse last;
  const std::function<Task()> read = [&] { return read_leader(rpc, keys, last); };
  for (;; last.Clear()) {
    KVHOST_CO_TRY(co_await with_retries(rpc, read));
    rpc.end_reads();
    rpc.send_head();
    if (last.has_kv()) KVHOST_CO_TRY(rpc.send(last));
    const Status followed = co_await follow_leader(rpc, keys, last);
    if (followed.code() != StatusCode::COMPACTED) KVHOST_CO_TRY(followed);
  }
}

}  // namespace kvhost::etcd
