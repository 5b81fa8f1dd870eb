#include "request/step_call.hpp"

#include <memory>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "request/request_group.hpp"

namespace kvhost::host {
namespace {

// It deletes itself after `then`.
class AppliedWrite final : public OutcomeHandler {
 public:
  AppliedWrite(StoreCore& core, std::function<void(const WriteOutcome&)> then)
      : core_(core), then_(std::move(then)) {
    core_.work.enter();
  }

  void on_outcome(WriteOutcome outcome) noexcept override {
    outcome_ = std::move(outcome);
    if (core_.ordering == nullptr || outcome_.index == 0) return end();
    try {
      core_.ordering->when_applied(outcome_.index, [this] { end(); });
    } catch (const std::bad_alloc&) {
      outcome_.status = {StatusCode::OUTCOME_UNKNOWN, {}};
      end();
    }
  }

 private:
  void end() noexcept {
    StoreCore& core = core_;
    detail::swallowed([&] { then_(outcome_); });
    delete this;
    core.work.leave();
  }

  StoreCore& core_;
  const std::function<void(const WriteOutcome&)> then_;
  WriteOutcome outcome_;
};

}  // namespace

void submit_and_apply(StoreCore& core, const engine::WriteBatch& batch, uint64_t deadline_ns,
                      std::function<void(const WriteOutcome&)> then) {
  if (const Status refusal = core.check_space(batch); !refusal) {
    return then(WriteOutcome::of(refusal));
  }
  kvh_call call{};
  call.size = sizeof(call);
  call.deadline_ns = deadline_ns;
  auto* const handler = new AppliedWrite(core, std::move(then));
  try {
    core.submit(call, batch, *handler);
  } catch (const std::bad_alloc&) {
    handler->on_outcome(WriteOutcome::of(Status(StatusCode::OUT_OF_MEMORY, {})));
  }
}

StepCall::StepCall(StoreCore& core, const PendingFacts& facts, const kvh_call& call)
    : PendingCall(core.pending, facts), core_(core), call_(call) {
  call_.deadline_ns = facts.deadline_ns;
  call_.request_id = call_.trace = {};
}

int32_t StepCall::start(StoreCore& core, RequestKind kind, const kvh_call& call,
                        const CallTime& time, kvh_done done, kvh_error* error, const Step& first) {
  const PendingFacts facts{kind, call.session, call.token, time.deadline_ns, time.started_ns, done};
  const auto self = CallRef<StepCall>::adopt(new StepCall(core, facts, call));
  if (const Status added = core.pending.add(*self); !added) {
    return core.answer(kind, time, added, error);
  }
  self->run(first);
  return KVH_PENDING;
}

void StepCall::run(const Step& step) noexcept {
  if (is_taken()) return;
  Status failure(has_written_ ? StatusCode::OUTCOME_UNKNOWN : StatusCode::OUT_OF_MEMORY, {});
  detail::swallowed([&] { failure = step(*this); });
  if (!failure.is_ok() && take()) finish(failure);
}

Status StepCall::after_barrier(Step next) {
  KVHOST_TRY_ASSIGN(call_.read_level, core_.resolve_level(call_.read_level));
  if (!core_.needs_barrier(call_.read_level)) return next(*this);
  Ordering::BarrierDone then = [self = CallRef<StepCall>::share(this),
                                next = std::move(next)](const Result<ReadBarrier>& barrier) {
    self->run([&](StepCall& call) { return barrier ? next(call) : barrier.error(); });
    self->core_.work.leave();
  };
  core_.work.enter();
  if (RequestGroup* const group = RequestGroup::of(core_)) {
    group->add_barrier(call_, std::move(then));
  } else {
    core_.ordering->read_barrier(call_, std::move(then));
  }
  return {};
}

Status StepCall::on_lane(Step next) {
  on_lane_ = std::move(next);
  ref();
  Status posted = core_.post(
      KVH_LANE_READ, core_.work,
      [](void* ctx) noexcept {
        const auto self = CallRef<StepCall>::adopt(static_cast<StepCall*>(ctx));
        self->run(std::exchange(self->on_lane_, nullptr));
        self->core_.work.leave();
      },
      this);
  if (posted.is_ok()) return {};
  unref();
  return has_written_ ? Status(StatusCode::OUTCOME_UNKNOWN, posted.message()) : posted;
}

Status StepCall::after_write(const engine::WriteBatch& batch, WriteStep next) {
  has_written_ = true;
  submit_and_apply(
      core_, batch, call_.deadline_ns,
      [self = CallRef<StepCall>::share(this), next = std::move(next)](const WriteOutcome& outcome) {
        self->run([&](StepCall& call) { return next(call, outcome); });
      });
  return {};
}

Status StepCall::complete(const std::function<Status()>& deliver) {
  if (!take()) return {};
  Status status(StatusCode::OUT_OF_MEMORY, {});
  detail::swallowed([&] { status = deliver(); });
  finish(status);
  return {};
}

Status StepCall::abandoned(Abandon why) const {
  const bool is_late = why == Abandon::kDeadline;
  const bool is_cancelled = why == Abandon::kCancelled;
  const StatusCode unwritten = is_late        ? StatusCode::DEADLINE_EXCEEDED
                               : is_cancelled ? StatusCode::CANCELLED
                                              : StatusCode::DRAINING;
  const std::string cause = is_late        ? "the deadline passed"
                            : is_cancelled ? "the caller cancelled"
                                           : "the node stopped";
  return {has_written_ ? StatusCode::OUTCOME_UNKNOWN : unwritten,
          cause + " before the request finished"};
}

}  // namespace kvhost::host
