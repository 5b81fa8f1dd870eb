#include "entry/identified_write.hpp"

#include <new>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "request/batch_encoder.hpp"

namespace kvhost::host {

using engine::Expiry;

namespace {

// A refusal that would promise "not executed" is wrong where the first attempt was executed.
WriteOutcome unknown(std::string text) {
  return WriteOutcome::of(Status(StatusCode::OUTCOME_UNKNOWN, std::move(text)));
}

}  // namespace

IdentifiedWrite::IdentifiedWrite(StoreParts& core, const kvh_call& call, const WriteInput& input,
                                 const PendingFacts& facts, ByteReservation bytes,
                                 kvh_result_sink sink, WriteRoute route)
    : PendingWrite(core, facts, std::move(bytes), sink, std::move(route)),
      core_(core),
      call_(call),
      id_(detail::to_view(call.request_id)),
      ops_(static_cast<uint32_t>(input.op_count)),
      conditions_(static_cast<uint32_t>(input.condition_count)) {
  constexpr std::size_t kRecordBytes = 1024;
  batch_.reserve(reserved_bytes() + kRecordBytes);
  encode_write(call.space, input, batch_);
  fingerprint_ = fingerprint_of(batch_.bytes());
  RequestRecord record;
  const bool has_answers = has_own_answers(input);
  record.state = has_answers ? RecordState::kAppended : RecordState::kComplete;
  record.fingerprint = fingerprint_;
  record.ops = ops_;
  // A group has an ownership record only if all its members can read records with a slot.
  if (const WriteRoute& keys = this->route(); keys.admitted_by && keys.admitted_by->version != 0) {
    record.slot = keys.slot.value_or(kNoSlot);
  }
  batch_.require_absent(kRequestIdSpace, id_);
  batch_.put(kRequestIdSpace, id_, encode_record(record),
             Expiry::after_ms(static_cast<uint64_t>(core.settings.request_id_ttl.count())),
             has_answers ? engine::kAppendAnswers : uint8_t{0});
  call_.trace = {};
  call_.request_id = detail::to_bytes(id_);
}

Status IdentifiedWrite::start(StoreParts& core, const kvh_call& call, const WriteInput& input,
                              const PendingFacts& facts, ByteReservation bytes,
                              kvh_result_sink sink, WriteRoute route) {
  const auto write = CallRef<IdentifiedWrite>::adopt(
      new IdentifiedWrite(core, call, input, facts, std::move(bytes), sink, std::move(route)));
  KVHOST_TRY(core.pending.add(*write));
  try {
    if (core.ids->begin(write->id_, [write] { return write->begin_turn(); })) {
      if (!write->begin_turn()) core.ids->pass_on(write->id_);
    }
  } catch (const std::bad_alloc&) {
    const Status failure(StatusCode::OUT_OF_MEMORY, {});
    if (!write->take()) return {};
    write->withdraw();
    return failure;
  }
  return {};
}

bool IdentifiedWrite::begin_turn() {
  if (is_taken()) return false;
  turn_ = core_.work.hold();
  const engine::WriteBatch batch = std::move(batch_);
  KVHOST_ASSERT(batch.op_count() == ops_ + 1 && batch.condition_count() == conditions_ + 1,
                "a request id is not written in the same batch as its request");
  submit(core_, call_, batch);
  return true;
}

void IdentifiedWrite::end_turn() {
  const ActivityCount::Guard turn = std::move(turn_);
  core_.ids->pass_on(id_);
}

void IdentifiedWrite::on_outcome(WriteOutcome outcome) noexcept {
  const auto self = CallRef<IdentifiedWrite>::adopt(this);
  try {
    applied(std::move(outcome));
    return;
  } catch (const std::bad_alloc&) {
    deliver(WriteOutcome::of(
        Status(StatusCode::OUTCOME_UNKNOWN, "out of memory while building the response")));
  }
  end_turn();
}

bool IdentifiedWrite::is_duplicate(const WriteOutcome& outcome) const {
  if (outcome.status.code() != StatusCode::CONDITION_FAILED) return false;
  for (const auto& failed : outcome.failed) {
    if (failed.index == conditions_) return true;
  }
  return false;
}

void IdentifiedWrite::applied(WriteOutcome outcome) {
  if (is_duplicate(outcome)) {
    core_.counters->duplicate_requests.fetch_add(1, std::memory_order_relaxed);
    return answer_when_applied(outcome.index);
  }
  if (outcome.status.is_ok() && outcome.items.size() == uint64_t{ops_} + 1) {
    outcome.items.pop_back();
    outcome.version = outcome.items.back().version;
    core_.id_sweep.stored(core_);
  }
  deliver(outcome);
  end_turn();
}

WriteOutcome IdentifiedWrite::recorded(const engine::GetResult& got) const {
  if (!got.found()) {
    return unknown(
        "a request with this id was already executed, but its stored result has expired");
  }
  const auto record = decode_record(got.value.view());
  if (!record) return WriteOutcome::of(record.error());
  if (record->fingerprint != fingerprint_) {
    return WriteOutcome::of(
        Status(StatusCode::CONFLICT,
               "the request id \"" + id_ + "\" was already used for a different request"));
  }
  if (record->state == RecordState::kAnswersFollow) {
    return unknown(
        "a request with this id was already executed, but its result was lost when the node went "
        "down");
  }
  WriteOutcome outcome = outcome_of(*record, got.version);
  outcome.now_ms = core_.engine.load(std::memory_order_acquire)->now_ms();
  return outcome;
}

// The leader may have decided on a record that this node has still to apply.
void IdentifiedWrite::answer_when_applied(uint64_t index) {
  if (core_.ordering == nullptr) return answer_from_record(true);
  ref();
  core_.ordering->when_applied(index, [this] {
    const auto self = CallRef<IdentifiedWrite>::adopt(this);
    answer_from_record(true);
  });
}

void IdentifiedWrite::answer_from_record(bool memory_only) noexcept {
  WriteOutcome answer;
  try {
    engine::ReadOptions options;
    options.memory_only = memory_only;
    const auto got =
        core_.engine.load(std::memory_order_acquire)->get(options, kRequestIdSpace, id_);
    if (got && got->outcome == engine::Lookup::kNeedsDisk) {
      const Status posted = core_.executor.post(
          KVH_LANE_READ,
          [self = CallRef<IdentifiedWrite>::share(this)] { self->answer_from_record(false); });
      if (posted.is_ok()) return;
      answer = unknown("a request with this id was already executed; " + posted.message());
    } else {
      answer = got ? recorded(*got) : WriteOutcome::of(got.error());
    }
  } catch (const std::bad_alloc&) {
    answer = unknown(
        "a request with this id was already executed, but the node ran out of memory while reading "
        "its result");
  }
  deliver(answer);
  end_turn();
}

}  // namespace kvhost::host
