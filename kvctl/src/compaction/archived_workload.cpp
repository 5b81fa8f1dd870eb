#include "compaction/archived_workload.hpp"

#include <array>
#include <boost/describe.hpp>
#include <filesystem>
#include <fstream>

#include "backup/point_in_time.hpp"
#include "backup/pruning.hpp"
#include "compaction/simulated_clock.hpp"
#include "kvhost/engine/archive_replay.hpp"
#include "kvhost/engine/encryption.hpp"
#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/side_records.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/time_text.hpp"

namespace kvhost::kvctl {

// What the child that copies the archive reports.
struct CopiedArchive {
  std::string backup;
  uint64_t base_bytes = 0;
  uint64_t bytes = 0;
  uint64_t start_ms = 0;
  uint64_t end_ms = 0;
  std::vector<std::string> notes;
};
BOOST_DESCRIBE_STRUCT(CopiedArchive, (), (backup, base_bytes, bytes, start_ms, end_ms, notes))

namespace {

// A trace file has this header before each batch: its time and its size. It never leaves the
// workspace.
using TraceHeader = std::array<uint64_t, 2>;

Status play_trace(const std::string& path, const WriteSink& sink) {
  std::ifstream trace(path, std::ios::binary);
  std::string bytes;
  for (TraceHeader header{}; trace.read(reinterpret_cast<char*>(header.data()), sizeof header);) {
    bytes.resize(header[1]);
    trace.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    if (engine::key_of_batch(bytes) != engine::kPlaintext) {
      KVHOST_TRY_ASSIGN(bytes, engine::decrypt_batch(bytes));
    }
    KVHOST_TRY_ASSIGN(const engine::WriteBatch batch, engine::WriteBatch::parse(bytes));
    KVHOST_TRY(sink(header[0], batch));
  }
  return trace.eof() ? Status() : Status(StatusCode::IO_ERROR, "cannot read " + path);
}

Status write_trace(const engine::Archive& archive, const engine::RecoveryPlan& plan,
                   const std::string& path, engine::KeyId key, uint64_t max_bytes,
                   CopiedArchive& copied, ChildState& progress) {
  std::ofstream trace(path, std::ios::binary);
  bool is_cut = false;
  const Status read = engine::read_archived_writes(
      engine::posix_file_system(), archive, plan,
      [&](uint64_t time_ms, const engine::WriteBatch& batch) -> Status {
        if (copied.bytes == 0) copied.start_ms = time_ms;
        copied.end_ms = std::max(copied.end_ms, time_ms);
        copied.bytes += batch.bytes().size();
        progress.entries += batch.op_count();
        const std::string stored = key == engine::kPlaintext
                                       ? std::string(batch.bytes())
                                       : engine::encrypt_batch(key, batch.bytes());
        const TraceHeader header{copied.end_ms, stored.size()};
        trace.write(reinterpret_cast<const char*>(header.data()), sizeof header) << stored;
        is_cut = copied.bytes >= max_bytes;
        return is_cut || !trace ? Status(StatusCode::CANCELLED, "the trace has ended") : Status();
      });
  if (!trace.flush()) {
    throw std::filesystem::filesystem_error("cannot write", path, {errno, std::generic_category()});
  }
  if (read) return {};
  if (!is_cut) {
    if (copied.bytes == 0 || read.code() != StatusCode::CORRUPTION) return Status(read);
    return read.with_message(read.message() + "; to compare on the writes before it, add --size " +
                             std::to_string(copied.bytes) + "B");
  }
  copied.notes.push_back("--size leaves out the writes after " + utc_time_text(copied.end_ms) +
                         ".");
  return {};
}

// The archived batches bring their side records, so the engine must not add its own.
Status stop_tracking(const std::string& directory) {
  struct NoCompaction final : CompactionPolicy {
    Result<Plan> plan(const TreeView&, std::span<const TreeEvent>, Deadline) override {
      return Plan();
    }
  };
  KVHOST_TRY_ASSIGN(const auto tracking,
                    engine::read_restored_key(engine::posix_file_system(), directory,
                                              engine::kTrackingSpace, ""));
  if (!tracking) return {};
  SimulatedClock clock;
  engine::Options options;
  options.wal_segment_size = 1 << 20;
  const engine::Environment environment{nullptr, &clock, nullptr, std::make_shared<NoCompaction>()};
  KVHOST_TRY_ASSIGN(const auto database, engine::Engine::open(directory, options, environment));
  engine::WriteBatch batch;
  batch.erase(engine::kTrackingSpace, "");
  KVHOST_TRY(database->write({}, batch).status());
  return database->close();
}

Status no_history(const std::string& path, const std::string& cause) {
  return {StatusCode::INVALID_ARGUMENT, path + " has no writes to replay, because " + cause};
}

// Names the parts of the archive that the plan leaves out.
void note_omissions(const engine::Archive& archive, const engine::RecoveryPlan& plan,
                    std::vector<std::string>& notes) {
  const auto older = std::ranges::find_if(archive.backups, [&](const auto& backup) {
    return backup.created_at_ms < plan.backup.created_at_ms;
  });
  if (older != archive.backups.end()) {
    notes.push_back("The older backup " + older->name +
                    " has no continuous history up to the newest write.");
  }
  uint64_t newest_ms = 0;
  for (const engine::ArchivedFile& file : archive.files) {
    if (!file.is_empty() && file.last > plan.target.version) {
      newest_ms = std::max(newest_ms, file.last_ms);
    }
  }
  if (newest_ms >= plan.target.time_ms) {
    notes.push_back("The history has a gap, so the writes after version " +
                    std::to_string(plan.target.version) + " and up to " + utc_time_text(newest_ms) +
                    " are left out.");
  }
}

uint64_t history_bytes(const engine::RecoveryPlan& plan) {
  uint64_t bytes = 0;
  for (const engine::RecoveryPlan::Leg& leg : plan.legs) {
    for (const engine::ArchivedFile& file : leg.files) bytes += file.bytes;
  }
  return bytes;
}

Result<CopiedArchive> copy_archive(Invocation& call, const Workspace& workspace,
                                   const std::string& path, uint64_t max_bytes,
                                   ChildState& progress) {
  KVHOST_TRY_ASSIGN(const auto place, open_place(call, path));
  KVHOST_TRY_ASSIGN(const PlaceContents contents, read_place(*place));
  if (contents.archives.empty()) {
    return no_history(path, contents.backups.empty()
                                ? "it is not a directory of backups; specify the directory or "
                                  "remote of the service backup, not one backup in it"
                                : "it has backups, but no history files; the service backup "
                                  "copies them if the node has a [history] retention");
  }
  const Status hidden = check_identities_are_known(*place, contents.backups);
  KVHOST_TRY_ASSIGN(engine::Archive archive, chosen_archive(call, path, contents.archives));
  if (!engine::plan_replay(archive)) KVHOST_TRY(hidden);
  CopiedArchive copied;
  if (!hidden) copied.notes.push_back("A backup was skipped: " + hidden.message() + ".");
  Status unusable =
      no_history(path,
                 "no write follows a backup without a gap; `kvctl backup list` shows the history, "
                 "and `kvctl service backup copy-history` adds the latest writes");
  while (const auto plan = engine::plan_replay(archive)) {
    copied.backup = plan->backup.name;
    copied.base_bytes = contents.backups.at(copied.backup)->bytes();
    KVHOST_TRY(
        workspace.check_space(3 * (copied.base_bytes + std::min(history_bytes(*plan), max_bytes))));
    const std::string base = workspace.path() + "/base";
    unusable = place->restore(copied.backup, base, {}, 0).status();
    const Status kept = check_were_kept(*place, {copied.backup}, unusable.code());
    if (!kept || unusable.code() == StatusCode::CORRUPTION) {
      if (!kept) unusable = kept;
      copied.notes.push_back("The backup " + copied.backup +
                             (kept ? " is corrupt" : " has been pruned") + ", and was skipped.");
      std::erase_if(archive.backups, [&](const auto& one) { return one.name == copied.backup; });
      continue;
    }
    KVHOST_TRY(unusable);
    note_omissions(archive, *plan, copied.notes);
    KVHOST_TRY(stop_tracking(base));
    // The trace gets the backup's write key, which the trials' databases inherit too.
    KVHOST_TRY_ASSIGN(const auto usage,
                      engine::stored_key_usage(engine::posix_file_system(), base));
    const engine::KeyId key =
        usage.manifest.empty() ? engine::kPlaintext : usage.manifest.rbegin()->first;
    const Status traced =
        write_trace(archive, *plan, workspace.path() + "/trace", key, max_bytes, copied, progress);
    KVHOST_TRY(check_were_kept(*place, {copied.backup}, traced.code()));
    KVHOST_TRY(traced);
    if (copied.bytes == 0) return no_history(path, "its history has no write after a backup");
    return copied;
  }
  return unusable;
}

}  // namespace

Result<ArchivedWorkload> archived_workload(Invocation& call, Workspace& workspace,
                                           const std::string& archive_path, uint64_t max_bytes) {
  const auto copy = [&](ChildState& progress) -> Result<boost::json::value> {
    KVHOST_TRY_ASSIGN(const CopiedArchive copied,
                      copy_archive(call, workspace, archive_path, max_bytes, progress));
    return boost::json::value_from(copied);
  };
  KVHOST_TRY_ASSIGN(const boost::json::value report, workspace.run("reading the history", 0, copy));
  const auto copied = boost::json::value_to<CopiedArchive>(report);
  const auto play = [trace = workspace.path() + "/trace"](const WriteSink& sink) {
    return play_trace(trace, sink);
  };
  return ArchivedWorkload{
      {copied.start_ms, copied.end_ms, copied.bytes, workspace.path() + "/base", copied.base_bytes,
       play},
      "The backup " + copied.backup + " (" + rounded_size_text(copied.base_bytes) + ") and " +
          rounded_size_text(copied.bytes) + " of writes from " + utc_time_text(copied.start_ms) +
          " to " + utc_time_text(copied.end_ms) + ".",
      copied.notes};
}

}  // namespace kvhost::kvctl
