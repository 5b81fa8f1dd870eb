// repair: what is whole of a damaged database, as a new one.
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "kvhost/engine/repair.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "kvhost/shell_text.hpp"
#include "offline/commands.hpp"
#include "offline/data_owner.hpp"
#include "offline/offline_node.hpp"
#include "real_path.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

// The engine's errors name the state that it has open. What is repaired is the data directory, as
// the strategy's log lies beside that state.
std::string data_dir_of(engine::FileSystem& files, const std::string& directory) {
  const std::string above = std::filesystem::path(directory).parent_path().string();
  const auto active = engine::active_state_directory(files, above);
  return active && *active == directory ? above : directory;
}

// Beside a mount point lies another disk: tables would be copied to it instead of linked, and what
// is made there cannot take the mount point's name.
Status check_is_no_mount_point(const std::string& data_dir) {
  struct stat here {};
  struct stat above {};
  const bool is_known =
      ::stat(data_dir.c_str(), &here) == 0 && ::stat((data_dir + "/..").c_str(), &above) == 0;
  if (!is_known || here.st_dev == above.st_dev) return {};
  return {StatusCode::INVALID_ARGUMENT,
          data_dir +
              " is a mount point, so the repaired copy cannot be created next to it. Run `kvctl "
              "repair " +
              shell_path(data_dir) + " --to " + shell_path(data_dir) +
              "/repaired`, then set [node] data_dir to that directory"};
}

// As closed to others as the damaged one, and the node's also when root has made it.
Status take_over_rights(const std::string& damaged, const std::string& repaired) {
  std::error_code failure;
  const auto rights = std::filesystem::status(damaged, failure).permissions();
  if (!failure) std::filesystem::permissions(repaired, rights, failure);
  if (failure) return {StatusCode::IO_ERROR, repaired + ": chmod: " + failure.message()};
  return give_to_owner_of(damaged, repaired);
}

// Every start of a node writes CURRENT anew.
std::filesystem::file_time_type last_start(const std::string& data_dir) {
  std::error_code is_missing;
  return std::filesystem::last_write_time(data_dir + "/CURRENT", is_missing);
}

// The repair's own lock has ended with it, and who restarts a node may have been faster: what that
// one has written is not in `repaired`.
Result<std::unique_ptr<engine::FileLock>> lock_again(const std::string& data_dir,
                                                     std::filesystem::file_time_type start,
                                                     const std::string& repaired) {
  auto lock = engine::posix_file_system().lock(data_dir + "/LOCK");
  if (lock && last_start(data_dir) == start) return lock;
  std::error_code failure;
  std::filesystem::remove_all(repaired, failure);
  return Status(StatusCode::LOCKED,
                data_dir +
                    ": a node was started on this directory during the repair; stop the node and "
                    "anything that restarts it, then repair again");
}

// The repaired directory and the damaged one swap their names in one step.
Status exchange(engine::RepairReport& report, const std::string& data_dir) {
  auto& files = engine::posix_file_system();
  if (::renameat2(AT_FDCWD, report.directory.c_str(), AT_FDCWD, data_dir.c_str(),
                  RENAME_EXCHANGE) != 0) {
    const std::string why = std::generic_category().message(errno);
    const std::string repaired = data_dir + ".repaired";
    if (files.rename(report.directory, repaired)) report.directory = repaired;
    return {StatusCode::IO_ERROR, "the repaired database is in " + report.directory +
                                      ", but it could not be swapped with " + data_dir +
                                      " atomically (" + why +
                                      "); rename both directories manually"};
  }
  report.directory = data_dir;
  return files.sync_directory(std::filesystem::path(data_dir).parent_path().string());
}

bool is_of_database(const std::string& name, const std::vector<std::string>& companions) {
  for (const char* const known :
       {"CURRENT", "LOCK", "RESERVE", "STATE", "STRATEGY", "SEED", "LEVEL", "CHANGED",
        "PULSE", "HEALING", "strategy.old", "tables", "wal", "lost+found"}) {
    if (name == known) return true;
  }
  for (const char* const prefix : {"MANIFEST-", "state-", "transfer-"}) {
    if (name.starts_with(prefix)) return true;
  }
  return std::any_of(companions.begin(), companions.end(),
                     [&](const std::string& path) { return path.ends_with("/" + name); });
}

// Backups, for example: [node] backup_dir may lie in the data directory.
Status note_what_stays(engine::RepairReport& report, const std::string& damaged,
                       const std::vector<std::string>& companions) {
  KVHOST_TRY_ASSIGN(const auto names, engine::posix_file_system().list(damaged));
  for (const std::string& name : names) {
    const std::string path = damaged + "/" + name;
    std::error_code failure;
    const bool is_repaired = std::filesystem::equivalent(path, report.directory, failure);
    if (is_repaired || is_of_database(name, companions)) continue;
    report.notes.push_back(path + " is not part of the database, so it was not copied to " +
                           report.directory);
  }
  return {};
}

// A replica whose data differs from its peers' must not rejoin. What its log holds goes to the
// tables, and the result can start a new cluster.
Status salvage_log(const host::ReplicaLog& log, const std::string& directory,
                   engine::RepairReport& report) {
  const std::string what = "the " + log.strategy() + " log";
  if (report.has_position) {
    KVHOST_TRY_ASSIGN(const auto replayed, log.apply_to(directory, /*must_be_whole=*/false));
    report.log_batches_kept += replayed.last_index - replayed.stored_index;
    if (!replayed.corruption) {
      // Further sentences of the message advise the repair that has just been done.
      const std::string& cause = replayed.corruption.message();
      report.lost.push_back("every write in " + what + " after index " +
                            std::to_string(replayed.last_index) + ": " +
                            cause.substr(0, cause.find(". ")));
    }
  } else {
    report.lost.push_back("writes that were only in " + what +
                          ": repair cannot tell which of its entries were already applied");
  }
  report.notes.emplace_back(
      "the repaired node cannot rejoin its old cluster and will start a new one. If the other "
      "members are healthy, replace this node instead");
  return host::make_seed(directory);
}

Result<engine::RepairOptions> options_for(const OfflineNode& node, const std::string& data_dir,
                                          std::string& note) {
  engine::RepairOptions options;
  if (!node.log) return options;
  const host::ReplicaLog& log = *node.log;
  options.companions = log.paths();
  // Without these, the peers would take a member that has lost nothing for a rolled-back one.
  for (const char* const name : {"/PULSE", "/HEALING", "/LEVEL"}) {
    KVHOST_TRY_ASSIGN(const bool exists, engine::posix_file_system().exists(data_dir + name));
    if (exists) options.companions.push_back(data_dir + name);
  }
  const auto read = log.check();
  if (read.status().code() == StatusCode::NOT_SUPPORTED) {
    note = "the " + log.strategy() + " log was not checked: " + read.error().message();
    return options;
  }
  KVHOST_TRY(with_format_advice(read.status()));
  options.drops_companions = !read->corruption;
  options.salvage_companions = [&log](const std::string& directory, engine::RepairReport& report) {
    return salvage_log(log, directory, report);
  };
  return options;
}

void show(Invocation& call, const engine::RepairReport& report, const std::string& aside) {
  json::object facts{{"directory", report.directory},
                     {"tables_kept", report.tables_kept},
                     {"tables_salvaged", report.tables_salvaged},
                     {"tables_lost", report.tables_lost},
                     {"records_kept", report.records_kept},
                     {"log_batches_kept", report.log_batches_kept},
                     {"last_sequence", report.last_sequence}};
  if (!aside.empty()) facts["damaged_directory"] = aside;
  if (call.format == Format::kJson) {
    json::array lost;
    for (const auto& line : report.lost) lost.emplace_back(line);
    json::array notes;
    for (const auto& line : report.notes) notes.emplace_back(line);
    facts["lost"] = std::move(lost);
    facts["notes"] = std::move(notes);
    call.streams.out << json::serialize(facts) << '\n';
    return;
  }
  call.streams.out << flat_text(facts);
  if (report.lost.empty()) call.streams.out << "no data was lost\n";
  for (const auto& line : report.lost) call.streams.out << "lost: " << one_line(line) << '\n';
  for (const auto& line : report.notes) call.streams.out << "note: " << one_line(line) << '\n';
}

}  // namespace

Status run_repair(Invocation& call) {
  const bool is_in_place = call.has("in-place");
  if (is_in_place && call.has("to"))
    return call.usage("repair: --in-place cannot be used with --to");
  auto& files = engine::posix_file_system();
  KVHOST_TRY_ASSIGN(const std::string given, real_path(call.arguments[0]));
  const std::string data_dir = data_dir_of(files, given);
  if (!call.has("to")) KVHOST_TRY(check_is_no_mount_point(data_dir));
  const std::string aside = data_dir + ".damaged";
  std::string target = call.option("to").value_or(data_dir + ".repaired");
  if (is_in_place) {
    KVHOST_TRY_ASSIGN(const bool is_taken, files.exists(aside));
    if (is_taken) {
      return {StatusCode::CONFLICT,
              aside + " already exists from an earlier repair; move or remove it first"};
    }
    // The exchange then leaves both under their last names.
    target = aside;
  }
  // A data directory is made anew as a whole, whichever state of it is active: what goes on beside
  // the tables must fit them, or not be there at the next start.
  KVHOST_TRY_ASSIGN(auto node, OfflineNode::open(call, data_dir));
  // The log of a running node would look corrupt.
  if (node.log && node.lock == nullptr) KVHOST_TRY(files.lock(data_dir + "/LOCK").status());
  std::string note;
  KVHOST_TRY_ASSIGN(const auto options, options_for(node, data_dir, note));
  const auto start = last_start(data_dir);
  auto repaired = engine::repair_database(files, node.database, target, options);
  if (!repaired) return with_format_advice(repaired.error());
  auto& report = *repaired;
  if (!note.empty()) report.notes.push_back(note);
  const bool has_log = node.log && report.lost.empty() && !options.drops_companions;
  if (has_log && !node.log->record_failure()) KVHOST_TRY(node.log->restore_record(target));
  if (is_in_place && node.lock == nullptr) {
    KVHOST_TRY_ASSIGN(node.lock, lock_again(data_dir, start, target));
  }
  if (const Status taken = take_over_rights(data_dir, target); !taken) {
    report.notes.push_back(taken.message() +
                           "; use chown to give the directory to the node's user");
  }
  // What is lost is told in any case.
  Status done = is_in_place ? exchange(report, data_dir) : Status();
  const bool is_swapped = is_in_place && report.directory == data_dir;
  if (done) done = note_what_stays(report, is_swapped ? aside : data_dir, options.companions);
  show(call, report, is_swapped ? aside : "");
  if (!is_in_place && call.format == Format::kText) {
    call.streams.out << "To use the result, replace " << data_dir << " with " << target
                     << ", or point [node] data_dir to it.\n";
  }
  return done;
}

}  // namespace kvhost::kvctl
