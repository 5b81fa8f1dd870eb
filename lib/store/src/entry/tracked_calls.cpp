// The store's calls on tracked key spaces (KVH_CALL_TRACKED).
#include <memory>
#include <string>
#include <utility>

#include "entry/past_state.hpp"
#include "entry/pending_write.hpp"
#include "entry/store_parts.hpp"
#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "request/batch_encoder.hpp"
#include "request/step_call.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {
namespace {

// A tracked write that completes when this node has applied it, so that the client's next local
// read or watch is not older than its revision. With KVH_CALL_KEEP_PRECEDING, it holds the
// history's floor from before its submission, because only its outcome says which state must be
// pinned.
class PrecededWrite final : public PendingWrite {
 public:
  PrecededWrite(StoreParts& core, const PendingFacts& facts, ByteReservation bytes,
                kvh_result_sink sink, std::unique_ptr<engine::Snapshot> floor)
      : PendingWrite(core, facts, std::move(bytes), sink, {}),
        core_(core),
        sink_(sink),
        floor_(std::move(floor)) {}

 protected:
  ~PrecededWrite() override = default;

  void on_outcome(WriteOutcome outcome) noexcept override {
    outcome_ = std::move(outcome);
    if (core_.ordering == nullptr || !outcome_.has_result()) return end();
    try {
      core_.ordering->when_applied(outcome_.index, [this] { end(); });
    } catch (const std::bad_alloc&) {
      end();
    }
  }

 private:
  void end() noexcept {
    const auto self = CallRef<PrecededWrite>::adopt(this);
    if (take()) {
      if (floor_ && outcome_.has_result()) detail::swallowed([&] { pin_preceding(); });
      outcome_.tell(sink_);
      finish(outcome_.status);
    }
  }
  void pin_preceding() {
    const uint64_t first =
        outcome_.items.empty() ? outcome_.version + 1 : outcome_.items.front().version;
    auto state = core_.engine.load()->snapshot_before(first, outcome_.now_ms);
    if (!state) return;
    outcome_.preceding = core_.sessions.add_pin(facts().session, std::move(*state)).value_or(0);
  }

  StoreParts& core_;
  const ActivityCount::Guard work_ = core_.work.hold();
  const kvh_result_sink sink_;
  std::unique_ptr<engine::Snapshot> floor_;
  WriteOutcome outcome_;
};

Status deliver_pin(StepCall& step, SessionTable::SnapshotRef state, kvh_snapshot_sink sink) {
  return step.complete([&]() -> Status {
    const uint64_t version = state->sequence();
    KVHOST_TRY_ASSIGN(const uint64_t id,
                      step.core().sessions.add_pin(step.call().session, std::move(state)));
    support::call_watched(support::kStoreOutput, sink, id, version);
    return {};
  });
}

Status pin_state(StepCall& step, Router& router, kvh_snapshot_sink sink) {
  const std::optional<Moment> at = moment_of(step.call());
  if (!at) return deliver_pin(step, step.engine().snapshot(), sink);
  return step.on_lane([at, &router, sink](StepCall& lane) -> Status {
    ReadState past{lane.call().space, is_tracked(lane.call()), at, nullptr};
    KVHOST_TRY(resolve_state(lane.engine(), router, past).status());
    return deliver_pin(lane, std::move(past.snapshot), sink);
  });
}

Status check_may_track(const StoreParts& core, const kvh_call& call) {
  if (call.space >= kClientSpaces) {
    return {StatusCode::INVALID_ARGUMENT, "the key space of services cannot be tracked"};
  }
  KVHOST_TRY(core.router.check_unsharded("tracked key spaces"));
  if (call.session == KVH_NO_CLIENT) return {};
  const kvh_op everything{KVH_OP_DELETE_RANGE, KVH_OP_TO_END, {}, {}, 0, 0, 0};
  std::string user;
  return core.authorizer.check_write(call, {&everything, 1, sizeof(everything)}, user);
}

// KVH_NO_CLIENT is not a session that StoreCore::admit() would know.
Status admit_own_call(const StoreParts& core, const kvh_call& call, CallTime& time) {
  time.started_ns = monotonic_ns();
  time.deadline_ns = time.started_ns + static_cast<uint64_t>(core.settings.request_timeout.count());
  KVHOST_TRY(check_call(&call));
  return core.check_calls_go_on();
}

}  // namespace

int32_t start_pin(StoreParts& core, const kvh_call* call, kvh_snapshot_sink sink, kvh_done done,
                  kvh_error* error) {
  CallTime time;
  const auto admitted = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    if (sink.fn == nullptr) return {StatusCode::INVALID_ARGUMENT, "snapshot_pin needs a sink"};
    return core.authorizer.check_rights(call->session, 0, "snapshot");
  };
  if (const Status status = admitted(); !status) {
    return core.answer(RequestKind::kSnapshot, time, status, error);
  }
  return StepCall::start(
      {core, RequestKind::kSnapshot, *call, time, done, error}, [&](StepCall& first) {
        return first.after_barrier(
            [&core, sink](StepCall& step) { return pin_state(step, core.router, sink); });
      });
}

int32_t start_track(StoreParts& core, const kvh_call* call, uint64_t from, kvh_done done,
                    kvh_error* error) {
  CallTime time;
  kvh_call own{};
  const auto admitted = [&]() -> Status {
    KVHOST_TRY(check_call(call));
    own = *call;
    own.flags = 0;
    const bool is_own = own.session == KVH_NO_CLIENT && from == 0;
    KVHOST_TRY(is_own ? admit_own_call(core, own, time) : core.admit(&own, time));
    KVHOST_TRY(check_may_track(core, own));
    if (is_own) own.session = 0;
    return {};
  };
  if (const Status status = admitted(); !status) {
    return core.answer(RequestKind::kCommand, time, status, error);
  }
  const auto answer = [](StepCall& step, const WriteOutcome& outcome) {
    // A strategy that forwards the write need not carry an error's details.
    const bool is_future = outcome.status.code() == StatusCode::INVALID_ARGUMENT;
    return step.complete(
        [&] { return is_future ? outcome.status.with_reason(KVH_REASON_FUTURE) : outcome.status; });
  };
  return StepCall::start({core, RequestKind::kCommand, own, time, done, error},
                         [&](StepCall& step) {
                           engine::WriteBatch batch;
                           batch.track(own.space, std::min(from, engine::kUntrack - 1));
                           return step.after_write(batch, answer);
                         });
}

Status start_tracked_write(StoreParts& core, const kvh_call& call, const WriteInput& input,
                           uint64_t bytes, const PendingFacts& facts, kvh_result_sink sink) {
  KVHOST_INVARIANT(!core.router.is_enabled(), "a tracked write would bypass the shard fence");
  if (call.request_id.size != 0) {
    return {StatusCode::INVALID_ARGUMENT, "a write with KVH_CALL_TRACKED cannot have a request id"};
  }
  KVHOST_TRY_ASSIGN(ByteReservation reservation, PendingWrite::reserve(core, bytes));
  BatchLease batch;
  encode_write(call.space, input, *batch);
  batch->require_tracked(call.space);
  const bool keeps_preceding = (call.flags & KVH_CALL_KEEP_PRECEDING) != 0;
  std::unique_ptr<engine::Snapshot> floor;
  if (keeps_preceding) {
    KVHOST_TRY_ASSIGN(floor, core.engine.load()->hold_floor());
  }
  CallRef<PendingWrite> write;
  if (keeps_preceding || core.ordering != nullptr) {
    write = CallRef<PendingWrite>::adopt(
        new PrecededWrite(core, facts, std::move(reservation), sink, std::move(floor)));
  } else {
    write = CallRef<PendingWrite>::adopt(
        new PendingWrite(core, facts, std::move(reservation), sink, {}));
  }
  KVHOST_TRY(core.pending.add(*write));
  write->submit(core, call, *batch);
  return {};
}

}  // namespace kvhost::host
