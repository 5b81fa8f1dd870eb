#include "backup/source.hpp"

#include <filesystem>

#include "json_path.hpp"
#include "kvhost/base64.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "kvhost/host/replica_log.hpp"
#include "support/backup_paths.hpp"

namespace kvhost::kvctl {
namespace {

namespace fs = std::filesystem;

constexpr const char* kCheckpointPrefix = "for-backup-";

Result<boost::json::value> ask_node(client::Client& node, std::string_view command,
                                    const boost::json::object& arguments,
                                    std::chrono::milliseconds timeout) {
  client::CallOptions options;
  options.timeout = timeout;
  KVHOST_TRY_ASSIGN(const std::string text, node.command(command, serialize(arguments), options));
  boost::system::error_code ignored;  // the caller misses its members
  return boost::json::parse(text, ignored);
}

std::chrono::milliseconds patience_of(const Invocation& call) {
  return call.has("timeout") ? call.timeout : std::chrono::minutes(10);
}

}  // namespace

Result<std::unique_ptr<BackupSource>> BackupSource::of_directory(Invocation& call,
                                                                 const std::string& path) {
  // A backup has the tables and the WAL, so it would silently lack what only a strategy's log
  // holds.
  KVHOST_TRY_ASSIGN(const auto strategy, host::strategy_left_open(path));
  if (strategy) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  path +
                      ": the node is running or was not shut down cleanly, so some writes may "
                      "exist only in the log of " +
                      *strategy +
                      ". Start the node and stop it with SIGTERM, or omit --from to back up the "
                      "running node");
  }
  auto source = std::make_unique<BackupSource>(call);
  KVHOST_TRY_ASSIGN(source->directory_,
                    engine::active_state_directory(engine::posix_file_system(), path));
  return source;
}

Result<std::unique_ptr<BackupSource>> BackupSource::of_node(Invocation& call, client::Client& node,
                                                            const std::string& name) {
  auto source = std::make_unique<BackupSource>(call);
  source->node_ = &node;
  // The node reads all its data before it answers, so --timeout limits only its wait for a quorum.
  boost::json::object arguments = {{"name", name}};
  if (call.has("timeout")) arguments["wait_ms"] = call.timeout.count();
  const auto opened = ask_node(node, "backup-open", arguments, kLongestTimeout);
  if (!opened && opened.error().code() == StatusCode::UNKNOWN_ROUTE) {
    KVHOST_TRY(source->ask_for_checkpoint(kCheckpointPrefix + name));
    return source;
  }
  KVHOST_TRY(opened.status());
  KVHOST_TRY_ASSIGN(source->listing_, backup::listing_from_json(*opened, "the node's answer"));
  source->outdated_ = text_at(*opened, {"outdated"});
  // Another machine may have the same path, so the MANIFEST must show that it is this checkpoint.
  const std::string path = text_at(*opened, {"path"});
  for (const backup::ListedFile& file : source->listing_.files) {
    if (file.name.starts_with("MANIFEST") &&
        backup::has_listed_content(fs::path(path) / file.name, file)) {
      source->shortcut_ = path;
    }
  }
  return source;
}

// Nodes before 0.3.0 can only make a checkpoint, which kvctl then reads from their disk.
Status BackupSource::ask_for_checkpoint(const std::string& name) {
  KVHOST_TRY_ASSIGN(const auto answer,
                    ask_node(*node_, "checkpoint", {{"name", name}}, call_.long_timeout()));
  const fs::path path = text_at(answer, {"path"});
  if (path.empty()) {
    return {StatusCode::PROTOCOL_ERROR, "the node did not report the location of the checkpoint"};
  }
  // It is removed in the end: nothing else may be, whatever answers at the node's address.
  if (path.filename() != name) {
    return {StatusCode::PROTOCOL_ERROR,
            "requested the checkpoint " + name + ", but the node returned " + path.string()};
  }
  KVHOST_TRY_ASSIGN(const bool is_here, engine::posix_file_system().exists(path));
  if (!is_here) {
    return {StatusCode::INVALID_ARGUMENT,
            "the node is older than 0.3.0 and cannot send a backup. It created the checkpoint " +
                path.string() +
                ", but kvctl cannot access it. Upgrade the node, run kvctl on its machine, or copy "
                "the checkpoint and use --from"};
  }
  directory_ = path;
  remove_leftovers(path.parent_path(), kCheckpointPrefix, "");
  return {};
}

BackupSource::~BackupSource() {
  if (node_ == nullptr) return;
  if (directory_.empty()) {
    // The end of the connection removes the checkpoint too.
    if (!listing_.files.empty()) static_cast<void>(node_->command("backup-close", "{}"));
    return;
  }
  std::error_code failure;
  fs::remove_all(directory_, failure);
  if (!failure) return;
  call_.streams.err << "kvctl: cannot remove the temporary checkpoint " << directory_ << ": "
                    << failure.message() << '\n';
}

Status BackupSource::fetch(const backup::ListedFile& file, const std::string& path) {
  if (!shortcut_.empty()) {
    keep_alive();
    std::error_code failure;
    if (fs::copy_file(fs::path(shortcut_) / file.name, path, failure)) return {};
    fs::remove(path, failure);
  }
  KVHOST_TRY_ASSIGN(const auto copy, engine::posix_file_system().create(path));
  for (uint64_t offset = 0; offset < file.bytes;) {
    const auto answer = ask_node(*node_, "backup-read", {{"file", file.name}, {"offset", offset}},
                                 patience_of(call_));
    if (!answer) {
      // A read changes nothing, so its outcome is never in doubt.
      const bool is_lost = answer.error().code() == StatusCode::OUTCOME_UNKNOWN;
      return (is_lost ? Status(StatusCode::CONNECTION_FAILED, "the node stopped answering")
                      : answer.error())
          .with_context("cannot receive " + file.name);
    }
    const std::string piece = decode_base64(text_at(*answer, {"data_base64"})).value_or("");
    if (piece.empty()) {
      return {StatusCode::PROTOCOL_ERROR, "the node sent only a part of " + file.name};
    }
    KVHOST_TRY(copy->append(piece));
    offset += piece.size();
  }
  return copy->close();
}

void BackupSource::keep_alive() {
  const auto now = std::chrono::steady_clock::now();
  if (!directory_.empty() || now < next_ping_) return;
  next_ping_ = now + std::chrono::seconds(5);
  static_cast<void>(node_->ping());  // the next read reports a lost connection
}

void record_backup(Invocation& call, client::Client& node) {
  const Status noted = ask_node(node, "backup-done", {}, patience_of(call)).status();
  // Version 0.1.0 does not know this command.
  if (noted.is_ok() || noted.code() == StatusCode::UNKNOWN_ROUTE) return;
  call.streams.err << "kvctl: the node has not recorded the backup: " << noted.message() << '\n';
}

// A node leaves a stamp in each checkpoint of current data. Moving it keeps its owner, and its
// time, which is that of the data.
void record_backup_of_checkpoint(Invocation& call, const std::string& checkpoint) {
  const fs::path stamp = fs::path(checkpoint) / support::kBackupStamp;
  const fs::path nodes_stamp = fs::path(checkpoint) / ".." / support::kBackupStamp;
  std::error_code failure;
  // The time of a missing file is the earliest one.
  if (fs::last_write_time(stamp, failure) <= fs::last_write_time(nodes_stamp, failure)) return;
  fs::rename(stamp, nodes_stamp, failure);
  if (!failure) return;
  call.streams.err << "kvctl: the node has not recorded the backup: cannot move " << stamp.string()
                   << " to the directory above: " << failure.message() << '\n';
}

void remove_leftovers(const std::string& folder, std::string_view prefix, std::string_view suffix) {
  constexpr std::chrono::hours kLongestBackup{7 * 24};
  std::error_code failure;  // the next backup tries again
  const auto now = fs::file_time_type::clock::now();
  for (const auto& entry : fs::directory_iterator(folder, failure)) {
    const std::string name = entry.path().filename();
    if (!name.starts_with(prefix) || !name.ends_with(suffix)) continue;
    const auto changed = entry.last_write_time(failure);
    if (!failure && now - changed >= kLongestBackup) fs::remove_all(entry.path(), failure);
  }
}

}  // namespace kvhost::kvctl
