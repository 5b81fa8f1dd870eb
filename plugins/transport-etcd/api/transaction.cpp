#include "api/transaction.hpp"

#include <algorithm>

#include "api/range_read.hpp"
#include "server/connection.hpp"
#include "server/logins.hpp"

namespace kvhost::etcd {
namespace {

constexpr std::string_view kNothingToKeep = "etcd.nothing-to-keep";

bool is_serializable(const pb::TxnRequest& txn) {
  const auto is_local = [](const pb::RequestOp& op) { return op.request_range().serializable(); };
  return txn.success_size() + txn.failure_size() != 0 &&
         std::ranges::all_of(txn.success(), is_local) &&
         std::ranges::all_of(txn.failure(), is_local);
}

// These errors count only if the transaction really takes the path that has caused them.
bool depends_on_path(const Status& status) {
  return status.code() == StatusCode::KEY_ABSENT || status.code() == StatusCode::COMPACTED ||
         status.reason() == KVH_REASON_FUTURE || status.reason() == kNothingToKeep ||
         status.reason() == KVH_REASON_FILTERED;
}

}  // namespace

Transaction::Transaction(Rpc& rpc, const pb::TxnRequest& request, pb::TxnResponse& response)
    : rpc_(rpc),
      request_(request),
      response_(response),
      state_(rpc),
      budget_bytes_(rpc.environment().options.max_response_bytes) {
  state_.select(0, is_serializable(request));
}

Task Transaction::run() {
  const uint64_t until_ns = rpc_.call().deadline_ns;
  for (select_path();; select_path()) {
    // A failed batch has evaluated the comparisons, and has a revision.
    const bool is_settled = !reply_.failed.empty() && path_.is_certain && !path_.reads_preceding;
    if (!path_.has_writes && !is_settled) KVHOST_CO_TRY(co_await evaluate());
    Status status = co_await prepare();
    if (!path_.has_writes) {
      KVHOST_CO_TRY(status);
      co_return co_await answer();
    }
    if (status.is_ok()) status = co_await submit();
    if (status.is_ok()) break;
    if (status.code() != StatusCode::CONDITION_FAILED) {
      if (path_.conditions.empty() || !depends_on_path(status)) co_return status;
      const std::vector<TxnPath::Condition> assumed = path_.conditions;
      state_.release();
      KVHOST_CO_TRY(co_await evaluate());
      if (path_.conditions == assumed) co_return status;
    }
    KVHOST_CO_TRY(rpc_.check_wanted());
    if (rpc_.loop().now_ns() >= until_ns) {
      co_return Status(StatusCode::DEADLINE_EXCEEDED,
                       "other writes kept changing the compared keys");
    }
  }
  Status status(StatusCode::COMPACTED, "this node has caught up from a checkpoint");
  if (!path_.reads_preceding || state_.is_pinned()) status = co_await answer();
  if (status.is_ok()) co_return {};
  co_return Status(StatusCode::OUTCOME_UNKNOWN,
                   "the transaction was applied, but its response failed: " + status.message());
}

// Makes the path certain, in a pinned state.
Task Transaction::evaluate() {
  if (!state_.is_pinned()) {
    known_.clear();
    reply_ = {};
    KVHOST_CO_TRY(co_await state_.pin());
    select_path();
  }
  for (; !path_.is_certain; select_path()) {
    for (const TxnPath::Condition& condition : path_.conditions) {
      if (known_.contains(condition.compare)) continue;
      KVHOST_CO_TRY(co_await evaluate(*condition.compare));
      if (!known_[condition.compare]) break;
    }
  }
  co_return {};
}

Task Transaction::evaluate(const pb::Compare& compare) {
  bool holds = holds_for(compare, {});
  const State::Visit visit = [&](const EntryView& entry) {
    return holds = holds_for(compare, entry);
  };
  const Scan scan{KeyRange::of(compare), false, compare.target() == pb::Compare::VALUE};
  KVHOST_CO_TRY(co_await state_.scan(scan, visit));
  known_[&compare] = holds;
  co_return {};
}

Status Transaction::check_readable(const KeyRange& range) const {
  if (range.is_empty()) return {};
  if (range.key.size() > rpc_.environment().node.max_key_bytes) return errors::kTooLarge.status();
  if (!rpc_.environment().node.requires_login) return {};
  std::string storage;
  const Call call = rpc_.call();
  KVHOST_TRY_ASSIGN(const uint64_t cursor, rpc_.store().open_cursor(call, range.to_store(storage)));
  rpc_.store().close_cursor(call.session, cursor);
  return {};
}

Task Transaction::prepare() {
  kept_.clear();
  past_states_.clear();
  for (const Step& step : path_.steps) {
    const pb::PutRequest& put = step.request->request_put();
    if (!put.ignore_value() && !put.ignore_lease()) continue;
    State current(rpc_);
    KeyValue& kept = kept_[&step];
    KVHOST_CO_TRY(co_await current.get(put.key(), kept));
    if (kept.version() == 0) co_return errors::kKeyNotFound.status().with_reason(kNothingToKeep);
  }
  for (const Step& step : path_.steps) {
    if (!step.request->has_request_range()) continue;
    const pb::RangeRequest& range = step.request->request_range();
    if (path_.has_writes) KVHOST_CO_TRY(check_readable(KeyRange::of(range)));
    if (range.revision() <= 0) continue;
    State& past = past_states_.try_emplace(&step, rpc_).first->second;
    past.select(range.revision(), is_serializable(request_));
    KVHOST_CO_TRY(co_await past.pin());
  }
  co_return {};
}

// The key, the value and the lease of a put.
EntryView Transaction::written_by(const Step& step) const {
  const pb::PutRequest& put = step.request->request_put();
  EntryView entry{true, put.key(), put.ignore_value() ? kept_.at(&step).value() : put.value()};
  entry.facts.lease = put.ignore_lease() ? kept_.at(&step).lease() : put.lease();
  return entry;
}

void Transaction::fill_batch(WriteRequest& batch) const {
  for (const TxnPath::Condition& condition : path_.conditions)
    batch.require(to_comparison(condition));
  for (const auto& [step, kept] : kept_) {
    batch.require({.key = kept.key(), .number = kept.mod_revision()});
  }
  for (const Step& step : path_.steps) {
    if (step.request->has_request_put()) {
      const EntryView put = written_by(step);
      // A TTL from another transport is invisible to this client, which asks to keep the lifetime.
      const uint32_t flags = step.request->request_put().ignore_lease() ? KVH_OP_KEEP_TTL : 0;
      put.facts.lease == 0 ? batch.put(put.key, put.value, 0, flags)
                           : batch.put_leased(put.key, put.value, put.facts.lease);
    } else if (step.request->has_request_delete_range()) {
      const KeyRange range = KeyRange::of(step.request->request_delete_range());
      if (range.is_single()) {
        batch.erase(range.key, KVH_OP_WANT_EXISTED);
      } else if (!range.is_empty()) {
        batch.erase_range(range.key,
                          range.is_unbounded() ? std::nullopt : std::optional(range.end));
      }
    }
  }
}

Task Transaction::submit() {
  state_.release();
  WriteRequest batch;
  fill_batch(batch);
  Call call = rpc_.call();
  call.keeps_preceding = path_.reads_preceding;
  Status status;
  rpc_.store().write(call, batch, rpc_.completion(status, reply_));
  co_await rpc_.join();
  state_.adopt(reply_.preceding, reply_.version);
  if (status.code() != StatusCode::CONDITION_FAILED) co_return status;
  known_.clear();
  for (const TxnPath::Condition& condition : path_.conditions)
    known_[condition.compare] = condition.holds;
  for (const kvh_failed_condition& failed : reply_.failed) {
    if (failed.index >= path_.conditions.size()) continue;
    known_[path_.conditions[failed.index].compare] = !path_.conditions[failed.index].holds;
  }
  co_return status;
}

// Until the first change, the transaction is in the state before its own revision.
void Transaction::fill_header(pb::ResponseHeader& header) const {
  rpc_.fill_header(header, state_.revision() - (path_.has_writes && !has_changed_ ? 1 : 0));
}

Task Transaction::answer() {
  const auto last_reader = std::find_if(path_.steps.rbegin(), path_.steps.rend(),
                                        [](const Step& step) { return step.reads_preceding(); });
  const std::ptrdiff_t steps_to_last_reader = path_.steps.rend() - last_reader;
  // The values of one step stay in memory during the next, so such calls take turns as ranges do.
  if (std::ranges::count_if(path_.steps, &Step::reads_preceding) > 1) {
    KVHOST_CO_TRY(co_await rpc_.connection().wait_for_cursor(rpc_));
  }
  for (const Step& step : path_.steps) {
    if (step.request->has_request_range()) {
      KVHOST_CO_TRY(co_await answer_range(step));
    } else if (step.request->has_request_put()) {
      KVHOST_CO_TRY(
          co_await answer_put(step, &step - path_.steps.data() + 1 < steps_to_last_reader));
    } else {
      KVHOST_CO_TRY(co_await answer_delete(step));
    }
  }
  rpc_.fill_header(*response_.mutable_header(), state_.revision());
  co_return {};
}

Task Transaction::answer_range(const Step& step) {
  pb::RangeResponse& response = *step.response->mutable_response_range();
  fill_header(*response.mutable_header());
  const Overlay none;
  const bool is_past = !step.reads_preceding();
  State& state = is_past ? past_states_.at(&step) : state_;
  const Overlay& overlay = is_past ? none : overlay_;
  co_return co_await read_range(state, overlay, step.request->request_range(), response,
                                budget_bytes_);
}

Task Transaction::answer_put(const Step& step, bool is_read_later) {
  pb::PutResponse& response = *step.response->mutable_response_put();
  ++answered_writes_;
  has_changed_ = true;
  fill_header(*response.mutable_header());
  if (!is_read_later && !step.reads_preceding()) co_return {};
  EntryView entry = written_by(step);
  // No key is put twice, so only a delete can hide it.
  KeyValue previous;
  if (!overlay_.hides(entry.key)) KVHOST_CO_TRY(co_await state_.get(entry.key, previous));
  const bool existed = previous.version() != 0;
  entry.facts.revision = reply_.version;
  entry.facts.created =
      existed ? static_cast<uint64_t>(previous.create_revision()) : reply_.version;
  entry.facts.changes = static_cast<uint64_t>(previous.version()) + 1;
  overlay_.put(entry);
  if (existed && step.reads_preceding()) *response.mutable_prev_kv() = std::move(previous);
  co_return {};
}

Task Transaction::answer_delete(const Step& step) {
  const pb::DeleteRangeRequest& request = step.request->request_delete_range();
  pb::DeleteRangeResponse& response = *step.response->mutable_response_delete_range();
  const KeyRange range = KeyRange::of(request);
  if (step.reads_preceding()) {
    pb::RangeRequest read;
    read.set_key(request.key());
    read.set_range_end(request.range_end());
    read.set_count_only(!request.prev_kv());
    pb::RangeResponse found;
    KVHOST_CO_TRY(co_await read_range(state_, overlay_, read, found, budget_bytes_));
    response.set_deleted(found.count());
    response.mutable_prev_kvs()->Swap(found.mutable_kvs());
  } else if (range.is_single()) {
    response.set_deleted(reply_.items.at(answered_writes_).existed);
  }
  if (!range.is_empty()) {
    ++answered_writes_;
    if (path_.reads_preceding) overlay_.erase(range);
  }
  has_changed_ = has_changed_ || response.deleted() != 0;
  fill_header(*response.mutable_header());
  co_return {};
}

}  // namespace kvhost::etcd
