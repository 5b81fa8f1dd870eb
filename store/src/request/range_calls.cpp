// kvh_store.watch_open and estimate_keys.
#include <new>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "request/past_state.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {
namespace {

KeyInterval interval_of(const kvh_range& range) {
  KeyInterval interval{std::string(detail::to_view(range.start)), {}};
  if ((range.flags & KVH_RANGE_TO_END) == 0) interval.end = detail::to_view(range.end);
  return interval;
}

// Counts the keys that lie in `visible`. For a large range, it scales `all` by their share of the
// first keys.
Result<engine::KeyEstimate> visible_part(engine::Engine& engine, const engine::Snapshot* state,
                                         const engine::Range& range, const SlotSet& visible,
                                         engine::KeyEstimate all) {
  constexpr uint64_t kSampledKeys = 250'000;
  KVHOST_TRY_ASSIGN(const auto rows, engine.iterator({state}, range));
  engine::KeyEstimate part;
  uint64_t sampled = 0;
  for (rows->seek_to_first(); rows->valid() && sampled < kSampledKeys; rows->next(), ++sampled) {
    if (!visible.contains(key_slot(rows->key()))) continue;
    ++part.keys;
    if (rows->expires_at_ms() != 0) ++part.keys_with_ttl;
  }
  KVHOST_TRY(rows->status());
  part.is_exact = !rows->valid();
  if (part.is_exact) return part;
  return engine::KeyEstimate{all.keys * part.keys / sampled,
                             all.keys_with_ttl * part.keys / sampled, false};
}

// It stops early when the call has been given up.
Result<engine::KeyEstimate> count_exactly(engine::Engine& engine, const engine::Snapshot* state,
                                          const engine::Range& range, const PendingCall& call) {
  KVHOST_TRY_ASSIGN(const auto rows, engine.iterator({state, false, /*fill_cache=*/false}, range));
  engine::KeyEstimate all{0, 0, true};
  for (rows->seek_to_first(); rows->valid() && !call.is_taken(); rows->next()) {
    ++all.keys;
    if (rows->expires_at_ms() != 0) ++all.keys_with_ttl;
  }
  KVHOST_TRY(rows->status());
  return all;
}

class PendingEstimate final : public PendingCall {
 public:
  PendingEstimate(StoreCore& core, const PendingFacts& facts, const kvh_call& call,
                  std::vector<KeyInterval> ranges, ByteReservation key_bytes,
                  SessionTable::SnapshotRef state, kvh_key_count_sink sink)
      : PendingCall(core.pending, facts),
        core_(core),
        space_(call.space),
        at_(moment_of(call)),
        is_tracked_(is_tracked(call)),
        state_(std::move(state)),
        ranges_(std::move(ranges)),
        key_bytes_(std::move(key_bytes)),
        sink_(sink) {}

  Status abandoned(Abandon why) const override {
    if (why == Abandon::kDeadline) {
      return {StatusCode::DEADLINE_EXCEEDED, "the deadline passed before the keys were counted"};
    }
    if (why == Abandon::kCancelled)
      return {StatusCode::CANCELLED, "the caller cancelled the count"};
    return {StatusCode::DRAINING, "the node stopped before the keys were counted"};
  }
  // An estimate does not use the read lane, where it would delay reads of single keys. An exact
  // count is part of a client's scan, and must not wait behind an administrator's command.
  void start() {
    ref();
    const Status posted =
        core_.post(is_tracked_ ? KVH_LANE_READ : KVH_LANE_BACKGROUND, core_.work, &run, this);
    if (posted.is_ok()) return;
    if (take()) finish(posted);
    unref();
  }

 private:
  static void run(void* ctx) noexcept {
    const auto self = CallRef<PendingEstimate>::adopt(static_cast<PendingEstimate*>(ctx));
    kvh_key_count total{sizeof(total), 1, 0, 0};
    Status status(StatusCode::OUT_OF_MEMORY, {});
    detail::swallowed([&] { status = self->count(total); });
    if (self->take()) {
      if (status.is_ok()) self->sink_.fn(self->sink_.ctx, &total);
      self->finish(status);
    }
    self->core_.work.leave();
  }
  Status count(kvh_key_count& total) {
    engine::Engine& engine = *core_.engine.load();
    SessionTable::SnapshotRef past = std::move(state_);
    if (at_) {
      KVHOST_TRY_ASSIGN(past, pin_past(engine, core_.router, *at_, space_, is_tracked_));
    }
    for (const KeyInterval& range : ranges_) {
      if (is_taken()) break;
      const engine::Range keys{space_, range.start, range.end};
      KVHOST_TRY_ASSIGN(engine::KeyEstimate part,
                        is_tracked_ ? count_exactly(engine, past.get(), keys, *this)
                        : past      ? engine.estimate_keys_in(*past, keys)
                                    : engine.estimate_keys(keys));
      if (core_.router.is_enabled() && space_ == 0) {
        KVHOST_TRY(core_.router.check_not_held());
        KVHOST_TRY_ASSIGN(const OwnershipRef state, core_.router.load(engine, past.get(), false));
        if (state->record.has_hidden_keys()) {
          KVHOST_TRY_ASSIGN(part,
                            visible_part(engine, past.get(), keys, state->record.served(), part));
        }
      }
      total.keys += part.keys;
      total.keys_with_ttl += part.keys_with_ttl;
      if (!part.is_exact) total.is_exact = 0;
    }
    return {};
  }

  StoreCore& core_;
  const uint32_t space_;
  const std::optional<Moment> at_;
  const bool is_tracked_;
  SessionTable::SnapshotRef state_;
  const std::vector<KeyInterval> ranges_;
  const ByteReservation key_bytes_;
  const kvh_key_count_sink sink_;
};

}  // namespace

Result<std::vector<KeyInterval>> permitted_ranges(const StoreCore& core, const kvh_call& call,
                                                  const kvh_range& range) {
  std::vector<KeyInterval> ranges = {interval_of(range)};
  if ((range.flags & KVH_RANGE_GRANTED_ONLY) != 0) {
    return core.authorizer.granted_parts(call.session, call.space, ranges[0]);
  }
  KVHOST_TRY(core.authorizer.check_ranges(call.session, call.space, ranges));
  return ranges;
}

int32_t open_watch(StoreCore& core, const kvh_call* call, const kvh_range* range, uint64_t from,
                   uint64_t credit, kvh_watch_sink sink, uint64_t* watch, kvh_error* error) {
  CallTime time;
  const auto opened = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    KVHOST_TRY(check_range(core.settings, range));
    KeyInterval keys = interval_of(*range);
    KVHOST_TRY(core.authorizer.check_ranges(call->session, call->space, {&keys, 1}, "watch"));
    if (sink.fn == nullptr || watch == nullptr ||
        (range->flags & ~(KVH_RANGE_TO_END | KVH_RANGE_PREVIOUS)) != 0) {
      return {StatusCode::INVALID_ARGUMENT,
              "a watch needs a sink, and its range cannot be reversed, keys-only or granted-only"};
    }
    if (keys.end && *keys.end <= keys.start) {
      return {StatusCode::INVALID_ARGUMENT,
              "the range of the watch is empty: its end must come after its start"};
    }
    KVHOST_TRY(core.resolve_level(KVH_READ_LOCAL).status());
    if (is_tracked(*call) && from != KVH_WATCH_NOW) {
      KVHOST_TRY(check_not_compacted(*core.engine.load(), call->space, from + 1));
    }
    return core.watches.open(*call, std::move(keys), from, credit,
                             (range->flags & KVH_RANGE_PREVIOUS) != 0, sink, *watch);
  };
  const Status status = opened();
  return core.answer(RequestKind::kWatch, time, status, error);
}

int32_t start_estimate(StoreCore& core, const kvh_call* call, const kvh_range* range,
                       kvh_key_count_sink sink, kvh_done done, kvh_error* error) {
  CallTime time;
  const auto started = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    KVHOST_TRY(check_range(core.settings, range));
    KVHOST_TRY_ASSIGN(auto ranges, permitted_ranges(core, *call, *range));
    KVHOST_TRY_ASSIGN(auto key_bytes, core.reserve_keys(range->start.size + range->end.size));
    SessionTable::SnapshotRef state;
    if (is_tracked(*call) && call->snapshot != 0 && !moment_of(*call)) {
      KVHOST_TRY_ASSIGN(state, core.sessions.snapshot(call->session, call->snapshot));
    }
    const PendingFacts facts{RequestKind::kCount, call->session,   call->token,
                             time.deadline_ns,    time.started_ns, done};
    const auto estimate = CallRef<PendingEstimate>::adopt(new PendingEstimate(
        core, facts, *call, std::move(ranges), std::move(key_bytes), std::move(state), sink));
    KVHOST_TRY(core.pending.add(*estimate));
    estimate->start();
    return {};
  };
  const Status status = started();
  return status.is_ok() ? KVH_PENDING : core.answer(RequestKind::kCount, time, status, error);
}

}  // namespace kvhost::host
