// kvh_store.snapshot_open, cursor_open and cursor_next: pages are read on the read lane, where they
// may wait for the disk.
#include <algorithm>
#include <new>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "request/past_state.hpp"
#include "request/reply_reservation.hpp"
#include "request/request_checks.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {
namespace {

class PendingPage final : public PendingCall {
 public:
  PendingPage(StoreCore& core, const PendingFacts& facts, SessionTable::CursorRef cursor,
              uint64_t max_rows, uint64_t max_bytes, kvh_entry_sink sink)
      : PendingCall(core.pending, facts),
        core_(core),
        cursor_(std::move(cursor)),
        max_rows_(max_rows),
        max_bytes_(max_bytes),
        sink_(sink),
        reply_(core, facts.session, true) {}

  Status abandoned(Abandon why) const override {
    if (why == Abandon::kDeadline) {
      if (reply_.is_waiting()) return ReplyReservation::timeout();
      return {StatusCode::DEADLINE_EXCEEDED, "the deadline passed before the page was read"};
    }
    if (why == Abandon::kCancelled) return {StatusCode::CANCELLED, "the caller cancelled the scan"};
    return {StatusCode::DRAINING, "the node stopped before the page was read"};
  }

  // What a failure leaves is the caller's to answer.
  Status go_to_lane() {
    ref();
    const Status posted = core_.post(
        KVH_LANE_READ, core_.work,
        [](void* ctx) noexcept {
          const auto self = CallRef<PendingPage>::adopt(static_cast<PendingPage*>(ctx));
          StoreCore& core = self->core_;
          self->run();
          core.work.leave();
        },
        this);
    if (!posted.is_ok()) unref();
    return posted;
  }
  void wait_for_barrier(const CallRef<PendingPage>& self, const kvh_call& call) {
    Ordering::BarrierDone then = [self](const Result<ReadBarrier>& barrier) {
      StoreCore& core = self->core_;
      self->after_barrier(barrier);
      core.work.leave();
    };
    core_.work.enter();
    core_.ordering->read_barrier(call, std::move(then));
  }
  void release_cursor() { cursor_->end(); }
  // The cursor is free for the next call before this one completes.
  void give_up(const Status& failure) {
    cursor_->end();
    if (take()) finish(failure);
  }

 private:
  void after_barrier(const Result<ReadBarrier>& barrier) noexcept {
    if (!barrier) return give_up(barrier.error());
    now_ms_ = barrier->now_ms;
    if (const Status posted = go_to_lane(); !posted.is_ok()) give_up(posted);
  }
  void wait_for_memory() {
    cursor_->unread();
    reply_.wait(facts().deadline_ns, [self = CallRef<PendingPage>::share(this)] {
      if (self->is_taken()) return self->release_cursor();
      if (const Status posted = self->go_to_lane(); !posted.is_ok()) self->give_up(posted);
    });
  }
  Result<CursorPage> read() {
    KVHOST_TRY(reply_.check());
    engine::Engine& engine = *core_.engine.load(std::memory_order_acquire);
    if (!cursor_->is_open()) {
      SessionTable::SnapshotRef past;
      if (const std::optional<Moment> at = cursor_->moment()) {
        KVHOST_TRY_ASSIGN(
            past, pin_past(engine, core_.router, *at, cursor_->space(), cursor_->is_tracked()));
      }
      cursor_->open(engine, std::move(past), now_ms_);
    }
    if (!core_.router.is_enabled() || cursor_->space() != 0) {
      return cursor_->read_page(engine, max_rows_, max_bytes_);
    }
    KVHOST_TRY_ASSIGN(const OwnershipRef state,
                      core_.router.load(engine, cursor_->snapshot(), false));
    KVHOST_TRY(core_.router.check_not_held());
    KVHOST_TRY(state->check_active());
    const Ownership& own = state->record;
    return cursor_->read_page(engine, max_rows_, max_bytes_,
                              own.has_hidden_keys() ? &own.slots : nullptr);
  }
  void run() noexcept {
    if (is_taken()) return cursor_->end();
    try {
      const Result<CursorPage> page = read();
      if (!page) return give_up(page.error());
      if (!reply_.cover(page->bytes())) return wait_for_memory();
      const bool mine = take();
      if (!mine) cursor_->unread();
      cursor_->end();
      if (!mine) return;
      core_.counters->operations(OperationKind::kScan, 1);
      if (!page->rows().empty()) {
        sink_.fn(sink_.ctx, page->rows().data(), page->rows().size(), sizeof(kvh_entry));
      }
      finish({});
    } catch (const std::bad_alloc&) {
      give_up(Status(StatusCode::OUT_OF_MEMORY, {}));
    }
  }

  StoreCore& core_;
  const SessionTable::CursorRef cursor_;
  const uint64_t max_rows_;
  const uint64_t max_bytes_;
  const kvh_entry_sink sink_;
  ReplyReservation reply_;
  uint64_t now_ms_ = 0;
};

struct PageRequest {
  SessionTable::CursorRef cursor;
  uint64_t max_rows = 0;
  uint64_t max_bytes = 0;
};

Result<PageRequest> check_page(const StoreCore& core, const kvh_call& call, uint64_t cursor,
                               uint64_t max_rows, uint64_t max_bytes) {
  if (max_rows == 0) {
    return Status(StatusCode::INVALID_ARGUMENT, "a page cannot have 0 rows; request 1 to " +
                                                    std::to_string(core.settings.max_rows));
  }
  if (max_rows > core.settings.max_rows) {
    return Status(StatusCode::TOO_LARGE, "the requested page has " + std::to_string(max_rows) +
                                             " rows; the limit is " +
                                             std::to_string(core.settings.max_rows) + " rows");
  }
  PageRequest page;
  KVHOST_TRY(core.authorizer.check_rights(call.session, 0, "scan"));
  KVHOST_TRY_ASSIGN(page.cursor, core.sessions.cursor(call.session, cursor));
  // The grants may have shrunk since the cursor was opened.
  KVHOST_TRY(
      core.authorizer.check_ranges(call.session, page.cursor->space(), page.cursor->ranges()));
  page.max_rows = max_rows;
  page.max_bytes = max_bytes == 0 ? core.settings.default_page_bytes
                                  : std::min(max_bytes, core.settings.max_page_bytes);
  return page;
}

// After a failure the caller answers, and lets go of the cursor.
Status start_page_read(StoreCore& core, const CallRef<PendingPage>& page, const kvh_call& call,
                       bool barrier) {
  KVHOST_TRY(core.pending.add(*page));
  Status failure;
  try {
    if (barrier) {
      page->wait_for_barrier(page, call);
    } else {
      failure = page->go_to_lane();
    }
  } catch (const std::bad_alloc&) {
    failure = Status(StatusCode::OUT_OF_MEMORY, {});
  }
  if (failure.is_ok()) return {};
  if (page->take()) {
    page->withdraw();
    return failure;
  }
  page->release_cursor();
  return {};
}

}  // namespace

int32_t open_snapshot(StoreCore& core, const kvh_call* call, uint64_t* snapshot, kvh_error* error) {
  CallTime time;
  const auto opened = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    KVHOST_TRY(core.authorizer.check_rights(call->session, 0, "snapshot"));
    if (moment_of(*call)) {
      return {StatusCode::NOT_SUPPORTED,
              "a snapshot shows the present; name the version in each read of the past"};
    }
    if (core.ordering != nullptr && call->read_level > KVH_READ_LOCAL) {
      return {StatusCode::NOT_SUPPORTED,
              "on a replicated node, a snapshot shows only this node's data; use read level local"};
    }
    engine::Engine& engine = *core.engine.load(std::memory_order_acquire);
    KVHOST_TRY_ASSIGN(
        *snapshot, core.sessions.add_snapshot(
                       call->session, std::shared_ptr<const engine::Snapshot>(engine.snapshot())));
    return {};
  };
  const Status status = opened();
  return core.answer(RequestKind::kSnapshot, time, status, error);
}

int32_t open_cursor(StoreCore& core, const kvh_call* call, const kvh_range* range, uint64_t* cursor,
                    kvh_error* error) {
  CallTime time;
  const auto opened = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    KVHOST_TRY(check_range(core.settings, range));
    KVHOST_TRY_ASSIGN(auto ranges, permitted_ranges(core, *call, *range));
    KVHOST_TRY_ASSIGN(const uint32_t level, core.resolve_level(call->read_level));
    KVHOST_TRY_ASSIGN(auto key_bytes, core.reserve_keys(2 * (range->start.size + range->end.size)));
    auto made = std::make_shared<Cursor>(
        call->space, std::move(ranges), (range->flags & KVH_RANGE_REVERSE) != 0,
        (range->flags & KVH_RANGE_KEYS_ONLY) != 0, is_tracked(*call), std::move(key_bytes));
    engine::Engine& engine = *core.engine.load(std::memory_order_acquire);
    if (const std::optional<Moment> at = moment_of(*call)) {
      made->set_moment(*at);
    } else if (call->snapshot != 0) {
      KVHOST_TRY_ASSIGN(const auto pinned, core.sessions.snapshot(call->session, call->snapshot));
      made->open(engine, pinned);
    } else if (!core.needs_barrier(level)) {
      made->open(engine);
    }
    KVHOST_TRY_ASSIGN(*cursor, core.sessions.add_cursor(call->session, std::move(made)));
    return {};
  };
  const Status status = opened();
  if (status.is_ok()) return KVH_OK;
  return core.answer(RequestKind::kScan, time, status, error);
}

int32_t start_page(StoreCore& core, const kvh_call* call, uint64_t cursor, uint64_t max_rows,
                   uint64_t max_bytes, kvh_entry_sink sink, kvh_done done, kvh_error* error) {
  CallTime time;
  PageRequest request;
  uint32_t level = KVH_READ_LOCAL;
  const auto admitted = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    KVHOST_TRY_ASSIGN(level, core.resolve_level(call->read_level));
    KVHOST_TRY_ASSIGN(request, check_page(core, *call, cursor, max_rows, max_bytes));
    if (request.cursor->try_begin()) return {};
    return {
        StatusCode::INVALID_ARGUMENT,
        "cursor " + std::to_string(cursor) + " is in use by another call; read one page at a time"};
  };
  if (const Status status = admitted(); !status.is_ok()) {
    return core.answer(RequestKind::kScan, time, status, error);
  }
  const PendingFacts facts{RequestKind::kScan, call->session,   call->token,
                           time.deadline_ns,   time.started_ns, done};
  kvh_call timed = *call;
  timed.deadline_ns = time.deadline_ns;
  timed.read_level = level;
  Status started(StatusCode::OUT_OF_MEMORY, {});
  try {
    const auto page = CallRef<PendingPage>::adopt(
        new PendingPage(core, facts, request.cursor, request.max_rows, request.max_bytes, sink));
    const bool barrier = !request.cursor->is_open() && core.needs_barrier(level);
    started = start_page_read(core, page, timed, barrier);
  } catch (const std::bad_alloc&) {
    started = Status(StatusCode::OUT_OF_MEMORY, {});
  }
  if (started.is_ok()) return KVH_PENDING;
  request.cursor->end();
  return core.answer(RequestKind::kScan, time, started, error);
}

}  // namespace kvhost::host
