// kvh_store.read: what memory holds is answered inside the call; the rest goes to the read lane.
#include <algorithm>
#include <new>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "request/entry_ttl.hpp"
#include "request/past_state.hpp"
#include "request/reply_reservation.hpp"
#include "request/request_checks.hpp"
#include "request/request_group.hpp"
#include "request/store_core.hpp"
#include "shard/read_fence.hpp"

namespace kvhost::host {
namespace {

using detail::to_bytes;
using detail::to_view;
using engine::GetResult;
using engine::KeyRef;
using engine::Lookup;

RequestKind kind_of_read(uint64_t count) {
  return count == 1 ? RequestKind::kGet : RequestKind::kMultiGet;
}

kvh_entry to_entry(std::string_view key, const GetResult& got, uint64_t now_ms) {
  kvh_entry entry{};
  entry.size = sizeof(kvh_entry);
  entry.key = to_bytes(key);
  if (!got.found()) return entry;
  entry.lookup = KVH_LOOKUP_FOUND;
  entry.value = to_bytes(got.value.view());
  entry.version = got.version;
  entry.expires_at_ms = got.expires_at_ms;
  entry.ttl_ms = ttl_left_ms(got.expires_at_ms, now_ms);
  return entry;
}

// The state that a read looks at.
struct ReadView {
  engine::Engine* engine = nullptr;
  uint32_t space = 0;
  const engine::Snapshot* snapshot = nullptr;
  uint64_t now_ms = 0;  // 0: log time
  uint64_t max_bytes = 0;
  ReadFence* fence = nullptr;  // null unless the read is routed
  bool is_tracked = false;
  ReplyReservation* reply = nullptr;

  engine::ReadOptions options(bool memory_only) const {
    return {snapshot, memory_only, true, now_ms};
  }
  uint64_t time() const { return now_ms != 0 ? now_ms : engine->now_ms(); }
};

enum class Step : uint8_t {
  kAnswered,  // the sink is filled; whoever asked completes the call
  kDropped,   // somebody else has completed the call
  kNeedsDisk,
  kNeedsMemory,
  kHeld,  // its slot is between two shards
};

Result<Step> pass_fence(const ReadView& view, std::span<const KeyRef> keys, bool memory_only) {
  KVHOST_TRY_ASSIGN(const ReadFence::Verdict verdict,
                    view.fence->confirm(*view.engine, view.snapshot, keys, memory_only));
  if (verdict == ReadFence::Verdict::kPassed) return Step::kAnswered;
  return verdict == ReadFence::Verdict::kHeld ? Step::kHeld : Step::kNeedsDisk;
}

// `call` is null while the call is answered where it was made.
Result<Step> read_one(const ReadView& view, std::string_view key, bool memory_only,
                      kvh_entry_sink sink, PendingCall* call) {
  KVHOST_TRY_ASSIGN(const GetResult got,
                    view.engine->get(view.options(memory_only), view.space, key));
  if (got.outcome == Lookup::kNeedsDisk) return Step::kNeedsDisk;
  if (view.fence != nullptr) {
    const KeyRef ref{view.space, key};
    const Result<Step> fenced = pass_fence(view, {&ref, 1}, memory_only);
    if (!fenced || *fenced != Step::kAnswered) return fenced;
  }
  if (!view.reply->cover(got.value.view().size())) return Step::kNeedsMemory;
  const kvh_entry entry = to_entry(key, got, got.expires_at_ms == 0 ? 0 : view.time());
  if (call != nullptr && !call->take()) return Step::kDropped;
  sink.fn(sink.ctx, &entry, 1, sizeof entry);
  return Step::kAnswered;
}

Result<Step> read_many(const ReadView& view, std::span<const KeyRef> keys, bool memory_only,
                       kvh_entry_sink sink, PendingCall* call) {
  engine::ReadOptions options = view.options(memory_only);
  options.max_bytes = view.max_bytes;
  if (!memory_only && keys.size() > 1) {
    options.max_bytes = std::min(view.max_bytes, view.reply->loadable_bytes());
  }
  std::unique_ptr<engine::Snapshot> own_state;
  if (view.is_tracked && options.snapshot == nullptr) {
    own_state = view.engine->snapshot();
    options.snapshot = own_state.get();
  }
  Result<std::vector<GetResult>> loaded = view.engine->multi_get(options, keys);
  if (!loaded && loaded.error().code() == StatusCode::TOO_LARGE &&
      options.max_bytes < view.max_bytes) {
    if (!view.reply->reserve(view.max_bytes)) return Step::kNeedsMemory;
    options.max_bytes = view.max_bytes;
    loaded = view.engine->multi_get(options, keys);
  }
  if (!loaded) return loaded.error();
  const std::vector<GetResult>& got = *loaded;
  uint64_t bytes = 0;
  for (const auto& each : got) {
    if (each.outcome == Lookup::kNeedsDisk) return Step::kNeedsDisk;
    bytes += each.value.view().size();
  }
  if (view.fence != nullptr) {
    const Result<Step> fenced = pass_fence(view, keys, memory_only);
    if (!fenced || *fenced != Step::kAnswered) return fenced;
  }
  if (!view.reply->cover(bytes)) return Step::kNeedsMemory;
  std::vector<kvh_entry> entries;
  entries.reserve(keys.size());
  const uint64_t now_ms = view.time();
  for (std::size_t i = 0; i < keys.size(); ++i) {
    entries.push_back(to_entry(keys[i].key, got[i], now_ms));
    if (!view.is_tracked) continue;
    KVHOST_TRY_ASSIGN(const bool is_complete,
                      add_facts(*view.engine, options, view.space, keys[i].key, entries.back()));
    if (!is_complete) return Step::kNeedsDisk;
  }
  if (call != nullptr && !call->take()) return Step::kDropped;
  if (!entries.empty()) sink.fn(sink.ctx, entries.data(), entries.size(), sizeof(kvh_entry));
  return Step::kAnswered;
}

std::vector<KeyRef> to_refs(uint32_t space, const kvh_bytes* keys, uint64_t count) {
  std::vector<KeyRef> refs;
  refs.reserve(count);
  for (uint64_t i = 0; i < count; ++i) refs.push_back({space, to_view(keys[i])});
  return refs;
}

// A read that waits for a barrier or for the disk. Owns copies of its keys.
class PendingRead final : public PendingCall {
 public:
  PendingRead(StoreCore& core, const PendingFacts& facts, const kvh_call& call, uint32_t level,
              const kvh_bytes* keys, uint64_t count, SessionTable::SnapshotRef snapshot,
              kvh_entry_sink sink, ByteReservation key_bytes, std::optional<ReadFence> fence)
      : PendingCall(core.pending, facts),
        key_bytes_(std::move(key_bytes)),
        core_(core),
        call_(call),
        snapshot_(std::move(snapshot)),
        sink_(sink),
        fence_(std::move(fence)),
        reply_(core, call.session, true) {
    call_.deadline_ns = facts.deadline_ns;
    call_.read_level = level;
    call_.request_id = {};
    view_ = {core.engine.load(std::memory_order_acquire),
             call.space,
             snapshot_.get(),
             0,
             core.settings.max_answer_bytes,
             fence_ ? &*fence_ : nullptr,
             is_tracked(call),
             &reply_};
    copy_keys(keys, count);
  }

  Status abandoned(Abandon why) const override {
    if (why == Abandon::kDeadline) {
      if (reply_.is_waiting()) return ReplyReservation::timeout();
      return {StatusCode::DEADLINE_EXCEEDED, "the deadline passed before the read finished"};
    }
    if (why == Abandon::kCancelled) return {StatusCode::CANCELLED, "the caller cancelled the read"};
    return {StatusCode::DRAINING, "the node stopped before the read finished"};
  }

  void wait_for_barrier(const CallRef<PendingRead>& self) {
    Ordering::BarrierDone then = [self](const Result<ReadBarrier>& barrier) {
      StoreCore& core = self->core_;
      self->after_barrier(barrier);
      core.work.leave();
    };
    core_.work.enter();
    if (RequestGroup* const group = RequestGroup::of(core_)) {
      group->add_barrier(call_, std::move(then));
    } else {
      core_.ordering->read_barrier(call_, std::move(then));
    }
    // What it points to is borrowed until here.
    call_.trace = {};
  }
  // A failure is the caller's to answer.
  Status go_to_lane() {
    ref();
    const Status posted = core_.post(
        KVH_LANE_READ, core_.work,
        [](void* ctx) noexcept {
          const auto self = CallRef<PendingRead>::adopt(static_cast<PendingRead*>(ctx));
          StoreCore& core = self->core_;
          self->run(false);
          core.work.leave();
        },
        this);
    if (!posted.is_ok()) unref();
    return posted;
  }

 private:
  void copy_keys(const kvh_bytes* keys, uint64_t count) {
    std::size_t total = 0;
    for (uint64_t i = 0; i < count; ++i) total += keys[i].size;
    bytes_.reserve(total);
    keys_.reserve(count);
    for (uint64_t i = 0; i < count; ++i) {
      const std::size_t at = bytes_.size();
      bytes_.append(to_view(keys[i]));
      keys_.push_back({call_.space, std::string_view(bytes_).substr(at)});
    }
  }
  void after_barrier(const Result<ReadBarrier>& barrier) noexcept {
    if (!barrier) {
      if (take()) finish(barrier.error());
      return;
    }
    view_.now_ms = barrier->now_ms;
    run(true);
  }
  void wait_for_move() {
    core_.gate.hold_read(fence_->version(), [self = CallRef<PendingRead>::share(this)] {
      if (!self->is_taken()) self->run(false);
    });
  }
  void wait_for_memory() {
    reply_.wait(call_.deadline_ns, [self = CallRef<PendingRead>::share(this)] {
      if (self->is_taken()) return;
      const Status posted = self->go_to_lane();
      if (!posted.is_ok() && self->take()) self->finish(posted);
    });
  }

  Result<Step> read(bool memory_only) {
    KVHOST_TRY(reply_.check());
    if (const std::optional<Moment> at = moment_of(call_); at && snapshot_ == nullptr) {
      if (memory_only) return Step::kNeedsDisk;
      KVHOST_TRY_ASSIGN(snapshot_, pin_past(*view_.engine, core_.router, *at, call_.space,
                                            view_.is_tracked, keys_));
      view_.snapshot = snapshot_.get();
    }
    return keys_.size() == 1 && !view_.is_tracked
               ? read_one(view_, keys_[0].key, memory_only, sink_, this)
               : read_many(view_, keys_, memory_only, sink_, this);
  }

  void run(bool memory_only) noexcept {
    Status failure;
    try {
      const Result<Step> step = read(memory_only);
      if (step && *step == Step::kAnswered) return finish({});
      if (step && *step == Step::kDropped) return;
      if (step && *step == Step::kHeld) return wait_for_move();
      if (step && *step == Step::kNeedsMemory) return wait_for_memory();
      failure = step ? go_to_lane() : step.error();
    } catch (const std::bad_alloc&) {
      failure = Status(StatusCode::OUT_OF_MEMORY, {});
    }
    if (!failure.is_ok() && take()) finish(failure);
  }

  const ByteReservation key_bytes_;
  StoreCore& core_;
  kvh_call call_;
  SessionTable::SnapshotRef snapshot_;
  const kvh_entry_sink sink_;
  std::optional<ReadFence> fence_;
  ReplyReservation reply_;
  ReadView view_;
  std::string bytes_;
  std::vector<KeyRef> keys_;
};

// Makes the call pending and sets it going.
Status start_pending(StoreCore& core, const CallRef<PendingRead>& read, bool barrier) {
  KVHOST_TRY(core.pending.add(*read));
  Status failure;
  try {
    if (barrier) {
      read->wait_for_barrier(read);
    } else {
      failure = read->go_to_lane();
    }
  } catch (const std::bad_alloc&) {
    failure = Status(StatusCode::OUT_OF_MEMORY, {});
  }
  if (failure.is_ok() || !read->take()) return {};
  read->withdraw();
  return failure;
}

// KVH_PENDING as a code of no status: the call goes on.
int32_t go_pending(StoreCore& core, const PendingFacts& facts, const kvh_call& call, uint32_t level,
                   const kvh_bytes* keys, uint64_t count, SessionTable::SnapshotRef snapshot,
                   std::optional<ReadFence> fence, kvh_entry_sink sink, kvh_error* error) {
  const bool barrier = snapshot == nullptr && core.needs_barrier(level);
  uint64_t bytes = count * sizeof(KeyRef);
  for (uint64_t i = 0; i < count; ++i) bytes += keys[i].size;
  const CallTime time{facts.started_ns, facts.deadline_ns, facts.session};
  auto reserved = core.reserve_keys(bytes);
  if (!reserved) return core.answer(facts.kind, time, reserved.error(), error);
  const auto read = CallRef<PendingRead>::adopt(
      new PendingRead(core, facts, call, level, keys, count, std::move(snapshot), sink,
                      std::move(*reserved), std::move(fence)));
  const Status started = start_pending(core, read, barrier);
  return started.is_ok() ? KVH_PENDING : core.answer(facts.kind, time, started, error);
}

}  // namespace

int32_t start_read(StoreCore& core, const kvh_call* call, const kvh_bytes* keys, uint64_t count,
                   kvh_entry_sink sink, kvh_done done, kvh_error* error) {
  const RequestKind kind = kind_of_read(count);
  CallTime time;
  SessionTable::SnapshotRef snapshot;
  uint32_t level = KVH_READ_LOCAL;
  std::optional<ReadFence> fence;
  const auto admitted = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    KVHOST_TRY(check_read(core.settings, keys, count));
    KVHOST_TRY(core.authorizer.check_read(*call, keys, count));
    if (call->snapshot != 0 && !moment_of(*call)) {
      KVHOST_TRY_ASSIGN(snapshot, core.sessions.snapshot(call->session, call->snapshot));
    }
    KVHOST_TRY_ASSIGN(level, core.resolve_level(call->read_level));
    if (!core.router.is_enabled() || call->space == KVH_SERVICE_SPACE) return {};
    return fence.emplace(core.router, *call)
        .admit(*core.engine.load(std::memory_order_acquire), {keys, count}, snapshot != nullptr);
  };
  if (const Status status = admitted(); !status.is_ok()) {
    return core.answer(kind, time, status, error);
  }
  KVHOST_INVARIANT(call->space < kClientSpaces || is_service_session(call->session),
                   "a client's read of an internal key space has been admitted");
  core.counters->operations(OperationKind::kGet, count);
  if (RequestGroup* const group = RequestGroup::of(core)) group->submit_writes_to({keys, count});
  if (snapshot != nullptr || (!core.needs_barrier(level) && !moment_of(*call))) {
    ReplyReservation reply(core, call->session, false);
    const ReadView view{core.engine.load(std::memory_order_acquire),
                        call->space,
                        snapshot.get(),
                        0,
                        core.settings.max_answer_bytes,
                        fence ? &*fence : nullptr,
                        is_tracked(*call),
                        &reply};
    const Result<Step> step =
        count == 1 && !view.is_tracked
            ? read_one(view, to_view(keys[0]), true, sink, nullptr)
            : read_many(view, to_refs(call->space, keys, count), true, sink, nullptr);
    if (!step || *step == Step::kAnswered) {
      return core.answer(kind, time, step.status(), error);
    }
  }
  const PendingFacts facts{kind, call->session, call->token, time.deadline_ns, time.started_ns,
                           done};
  return go_pending(core, facts, *call, level, keys, count, std::move(snapshot), std::move(fence),
                    sink, error);
}

}  // namespace kvhost::host
