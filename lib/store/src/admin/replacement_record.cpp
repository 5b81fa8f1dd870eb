#include "admin/replacement_record.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "admin/command_arguments.hpp"
#include "admin/current_data.hpp"
#include "diagnosis/change_steps.hpp"
#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "replica/seal.hpp"
#include "request/waiting_write.hpp"

namespace kvhost::host {
namespace {

constexpr std::string_view kReplacementKey = "replacement";

// It begins like the records of a seal, because 0.4.0 requires that of all keys in their space.
struct ReplacementRecord {
  std::string old_id;
  std::string new_id;
  uint64_t finished_ms = 0;
  uint64_t version = 0;

  static Result<ReplacementRecord> read(engine::Engine& engine) {
    KVHOST_TRY_ASSIGN(const engine::GetResult stored, engine.get({}, kSealSpace, kReplacementKey));
    ByteReader in(stored.value.view());
    ReplacementRecord record;
    in.u8("format");
    record.finished_ms = in.u64("finish time");
    in.u64("reserved");
    record.old_id = in.text("old id");
    record.new_id = in.text("new id");
    record.version = stored.version;
    return in.ok() ? record : ReplacementRecord();
  }

  engine::WriteBatch batch() const {
    std::string bytes;
    ByteWriter out(bytes);
    out.u8(1);
    out.u64(finished_ms);
    out.u64(0);
    out.counted32(old_id);
    out.counted32(new_id);
    engine::WriteBatch write;
    if (version != 0) write.require_version(kSealSpace, kReplacementKey, version);
    write.put(kSealSpace, kReplacementKey, bytes);
    return write;
  }

  // Sets the time, and returns true, if the members show that a pending replacement is complete.
  bool finish(const StoreCore& core) {
    if (new_id.empty() || finished_ms != 0) return false;
    const std::string self = core.node->id;
    const std::vector<support::ViewPeer> peers = core.ordering->view().peers;
    const auto successor = std::ranges::find(peers, new_id, &support::ViewPeer::id);
    const bool has_joined = new_id == self || (successor != peers.end() && successor->is_voter() &&
                                               successor->connected == true);
    const bool has_left =
        old_id != self && std::ranges::count(peers, old_id, &support::ViewPeer::id) == 0;
    if (!has_joined || (old_id != new_id && !has_left)) return false;
    finished_ms = core.engine.load()->now_ms();
    return true;
  }
};

uint64_t replacement_deadline_ns(const StoreCore& core) {
  return monotonic_ns() + static_cast<uint64_t>(core.settings.request_timeout.count());
}

}  // namespace

Result<boost::json::object> run_replacement_command(CommandScope scope, std::string_view text) {
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("replacement", text, {"old_id", "new_id"}));
  KVHOST_TRY_ASSIGN(const auto old_id, arguments.text("old_id"));
  StoreCore& core = scope.core;
  if (core.ordering == nullptr || core.node == nullptr ||
      core.node->findings().feature_level < kSealLevel) {
    return Status(StatusCode::NOT_SUPPORTED,
                  "replacement: it needs a cluster of feature level " + std::to_string(kSealLevel));
  }
  ReplacementRecord record;
  if (old_id) {
    record.old_id = *old_id;
    KVHOST_TRY_ASSIGN(record.new_id, arguments.required_text("new_id"));
  } else {
    KVHOST_TRY(pass_read_barrier(scope, core.settings.request_timeout));
    KVHOST_TRY_ASSIGN(record, ReplacementRecord::read(scope.engine));
  }
  if (old_id || (core.ordering->facts().role == KVH_ROLE_LEADER && record.finish(core))) {
    const Status written =
        WaitingWrite().run(core, record.batch(), replacement_deadline_ns(core)).status;
    // watch_replacement() may have been faster.
    if (written.code() != StatusCode::CONDITION_FAILED) KVHOST_TRY(written);
  }
  support::LastReplacement answer{record.old_id, record.new_id};
  if (record.finished_ms != 0) {
    answer.finished = support::FinishTime::at(record.finished_ms, scope.engine.now_ms());
  }
  return support::to_json(answer).as_object();
}

void watch_replacement(StoreCore& core) {
  Result<ReplacementRecord> record = ReplacementRecord::read(*core.engine.load());
  if (!record || !record->finish(core) || !core.ordering->view().obstacle.empty()) return;
  const engine::WriteBatch batch = record->batch();
  if (!core.check_serving() || !core.check_space(batch)) return;
  core.ordering->propose(internal_call(replacement_deadline_ns(core)), batch.bytes(),
                         [](const WriteOutcome&) {});
}

}  // namespace kvhost::host
