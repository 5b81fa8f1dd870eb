// backup create, list, verify, restore.
#include <ctime>
#include <filesystem>
#include <system_error>

#include "command_table.hpp"
#include "data_owner.hpp"
#include "kvhost/engine/backup.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "kvhost/host/replica_log.hpp"
#include "kvhost/size_text.hpp"
#include "real_path.hpp"
#include "text.hpp"
#include "verify_report.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

constexpr const char* kCheckpointPrefix = "for-backup-";
// No backup takes so long.
constexpr std::chrono::hours kLeftover{7 * 24};

std::string utc_text(uint64_t unix_ms, const char* format) {
  const auto seconds = static_cast<std::time_t>(unix_ms / 1000);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  char text[40];
  return {text, std::strftime(text, sizeof text, format, &parts)};
}

json::object info_json(const engine::BackupInfo& info) {
  return {{"name", info.name},
          {"created_at", utc_text(info.created_at_ms, "%Y-%m-%dT%H:%M:%SZ")},
          {"last_sequence", info.last_sequence},
          {"files", info.files.size()},
          {"bytes", info.bytes()}};
}

void show_info(Invocation& call, const std::string& path, const engine::BackupInfo& info) {
  json::object facts = info_json(info);
  facts["path"] = path;
  std::string text = "OK\n" + flat_text(facts);
  text.pop_back();  // print() ends the line
  call.print(text, facts);
}

// The checkpoint that the node makes for this backup, as a path on this machine.
Result<std::string> ask_for_checkpoint(Invocation& call, const std::string& name) {
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  client::CallOptions options;
  options.timeout = call.has("timeout") ? call.timeout : std::chrono::milliseconds(600'000);
  KVHOST_TRY_ASSIGN(
      const auto text,
      client->command("checkpoint", json::serialize(json::object{{"name", name}}), options));
  boost::system::error_code failure;
  const json::value answer = json::parse(text, failure);
  const auto* const object = failure ? nullptr : answer.if_object();
  const auto* const path = object == nullptr ? nullptr : object->if_contains("path");
  if (path == nullptr || !path->is_string()) {
    return Status(StatusCode::PROTOCOL_ERROR,
                  "the node did not report the location of the checkpoint");
  }
  std::string directory(path->as_string());
  // It is removed in the end: nothing else may be, whatever answers at the node's address.
  if (std::filesystem::path(directory).filename() != name) {
    return Status(StatusCode::PROTOCOL_ERROR,
                  "requested the checkpoint " + name + ", but the node returned " + directory);
  }
  KVHOST_TRY_ASSIGN(const bool is_here, engine::posix_file_system().exists(directory));
  if (!is_here) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the node created the checkpoint " + directory +
                      ", but kvctl cannot access it. Run kvctl on the node's machine, or copy the "
                      "checkpoint and use --from");
  }
  return directory;
}

// A checkpoint that has served is removed; files first, then its folders.
Status remove_checkpoint(const std::string& directory) {
  auto& files = engine::posix_file_system();
  for (const std::string& folder : {directory + "/tables", directory + "/wal", directory}) {
    KVHOST_TRY_ASSIGN(const bool there, files.exists(folder));
    if (!there) continue;
    KVHOST_TRY_ASSIGN(const auto names, files.list(folder));
    for (const std::string& name : names) KVHOST_TRY(files.remove(folder + "/" + name));
    KVHOST_TRY(files.remove_directory(folder));
  }
  return {};
}

// The checkpoint of a backup that was cut off keeps tables on the disk that the node has long given
// up.
void remove_leftovers(const std::string& folder) {
  std::error_code failure;
  const auto now = std::filesystem::file_time_type::clock::now();
  for (const auto& entry : std::filesystem::directory_iterator(folder, failure)) {
    if (!entry.path().filename().string().starts_with(kCheckpointPrefix)) continue;
    const auto changed = entry.last_write_time(failure);
    if (failure || now - changed < kLeftover) continue;
    // The next backup tries again.
    static_cast<void>(remove_checkpoint(entry.path().string()));
  }
}

// A backup has the tables and the engine's log. What only a strategy's log holds would be missing
// from it without a word.
Status check_is_put_down(const std::string& data_dir) {
  KVHOST_TRY_ASSIGN(const auto strategy, host::strategy_left_open(data_dir));
  if (!strategy) return {};
  return {
      StatusCode::INVALID_ARGUMENT,
      data_dir +
          ": the node is running or was not shut down cleanly, so some writes may exist only in "
          "the log of " +
          *strategy +
          ". Start the node and stop it with SIGTERM, or omit --from to back up the running node"};
}

}  // namespace

Status run_backup_create(Invocation& call) {
  auto& files = engine::posix_file_system();
  const std::string root = call.arguments[0];
  const uint64_t now_ms = engine::system_clock().wall_ms();
  const std::string name = call.option("name").value_or(utc_text(now_ms, "%Y%m%dT%H%M%SZ"));
  if (const Status fits = engine::check_backup_name(name); !fits) return call.usage(fits.message());
  if (const auto source = call.option("from")) {
    KVHOST_TRY(check_is_put_down(*source));
    KVHOST_TRY_ASSIGN(const std::string database, engine::active_state_directory(files, *source));
    KVHOST_TRY_ASSIGN(const auto info, engine::create_backup(files, database, root, name, now_ms));
    show_info(call, root + "/" + name, info);
    return {};
  }
  KVHOST_TRY_ASSIGN(const bool is_taken, files.exists(root + "/" + name));
  if (is_taken) {
    return {StatusCode::CONFLICT, root + "/" + name + " already exists; choose another name"};
  }
  KVHOST_TRY_ASSIGN(const std::string checkpoint,
                    ask_for_checkpoint(call, kCheckpointPrefix + name));
  remove_leftovers(std::filesystem::path(checkpoint).parent_path().string());
  const auto info = engine::create_backup(files, checkpoint, root, name, now_ms);
  if (const Status removed = remove_checkpoint(checkpoint); !removed) {
    call.streams.err << "kvctl: cannot remove the temporary checkpoint " << checkpoint << ": "
                     << removed.message() << '\n';
  }
  if (!info) return info.error();
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  // The node shows the time in a metric. Version 0.1.0 does not know this command.
  const Status noted = client->command("backup-done", "{}").status();
  if (!noted.is_ok() && noted.code() != StatusCode::UNKNOWN_ROUTE) {
    call.streams.err << "kvctl: the node has not recorded the backup: " << noted.message() << '\n';
  }
  if (const Result<ShardView> view = client->shards()) {
    call.streams.err << "kvctl: this backup holds only " << view->ownership.shard
                     << "; see `kvctl help shard checkpoint` for all shards\n";
  }
  show_info(call, root + "/" + name, *info);
  return {};
}

Status run_backup_list(Invocation& call) {
  KVHOST_TRY_ASSIGN(const auto entries,
                    engine::list_backups(engine::posix_file_system(), call.arguments[0]));
  json::array list;
  std::vector<std::vector<std::string>> rows = {{"NAME", "CREATED", "SEQUENCE", "FILES", "SIZE"}};
  for (const auto& entry : entries) {
    json::object one = info_json(entry.info);
    one["name"] = entry.name;
    if (!entry.status.is_ok()) one = {{"name", entry.name}, {"problem", entry.status.message()}};
    list.push_back(std::move(one));
    if (entry.status.is_ok()) {
      rows.push_back({entry.name, utc_text(entry.info.created_at_ms, "%Y-%m-%d %H:%M:%S UTC"),
                      std::to_string(entry.info.last_sequence),
                      std::to_string(entry.info.files.size()),
                      rounded_size_text(entry.info.bytes())});
    } else {
      rows.push_back({entry.name, printable(entry.status.message())});
    }
  }
  if (call.format == Format::kJson) {
    call.streams.out << json::serialize(list) << '\n';
  } else {
    call.print_table(rows);
  }
  return {};
}

Status run_backup_verify(Invocation& call) {
  KVHOST_TRY_ASSIGN(const auto report,
                    engine::verify_backup(engine::posix_file_system(), call.arguments[0]));
  return show_report(call, report, call.arguments[0]);
}

namespace {

Status restore(Invocation& call, bool as_seed) {
  auto& files = engine::posix_file_system();
  KVHOST_TRY_ASSIGN(const std::string place, real_path(call.arguments[1]));
  KVHOST_TRY_ASSIGN(const bool is_there, files.exists(place));
  std::string target = call.arguments[1];
  while (target.size() > 1 && target.ends_with('/')) target.pop_back();
  KVHOST_TRY_ASSIGN(const auto info, engine::restore_backup(files, call.arguments[0], target));
  if (as_seed) KVHOST_TRY(host::make_seed(target));
  // Where nothing was, whoever owns the folder above is to own this.
  const std::string like = is_there ? place : std::filesystem::path(place).parent_path().string();
  KVHOST_TRY(give_to_owner_of(like, place)
                 .with_context("the backup was restored, but its files are still owned by root"));
  show_info(call, target, info);
  if (as_seed && call.format == Format::kText) {
    call.streams.out << "This node will be the seed (first node) of a new cluster. Start the other "
                        "nodes with empty data directories.\n";
  }
  return {};
}

}  // namespace

Status run_backup_restore(Invocation& call) { return restore(call, /*as_seed=*/false); }

Status run_cluster_restore(Invocation& call) { return restore(call, /*as_seed=*/true); }

}  // namespace kvhost::kvctl
