// checkpoint, and backup create, list, verify, restore and remove.
#include <boost/algorithm/string/join.hpp>
#include <ctime>
#include <filesystem>
#include <fstream>

#include "backup/commands.hpp"
#include "backup/local_path.hpp"
#include "backup/place.hpp"
#include "backup/point_in_time.hpp"
#include "backup/pruning.hpp"
#include "encryption/offline_keys.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/host/replica_log.hpp"
#include "kvhost/size_text.hpp"
#include "node/commands.hpp"
#include "offline/data_owner.hpp"
#include "offline/verify_report.hpp"
#include "real_path.hpp"
#include "remote/restore_note.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

std::string utc_text(uint64_t unix_ms, const char* format) {
  const auto seconds = static_cast<std::time_t>(unix_ms / 1000);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  char text[40];
  return {text, std::strftime(text, sizeof text, format, &parts)};
}

json::object info_json(const backup::Listing& info) {
  json::object facts{{"name", info.name},
                     {"created_at", utc_text(info.created_at_ms, "%Y-%m-%dT%H:%M:%SZ")}};
  if (!info.shards.empty()) {
    facts["shards"] = json::array(info.shards.begin(), info.shards.end());
    return facts;
  }
  facts.insert({{"last_sequence", info.last_sequence},
                {"files", info.files.size()},
                {"bytes", info.bytes()}});
  if (!info.database.empty()) {
    facts.insert({{"database", info.database}, {"incarnation", info.incarnation}});
  }
  if (!info.keys.empty()) facts["keys"] = json::value_from(info.keys);
  return facts;
}

void show_info(Invocation& call, const std::string& path, const WrittenBackup& made,
               const json::object& more = {}) {
  json::object facts = info_json(made.listing);
  facts.insert(more.begin(), more.end());
  if (made.uploaded_bytes) facts["uploaded_bytes"] = *made.uploaded_bytes;
  facts["path"] = path;
  std::string text = "OK\n" + flat_text(facts);
  text.pop_back();  // print() ends the line
  call.print(text, facts);
}

// Returns nothing for a local path. Releases before 0.3.0 took every path as local.
Result<std::optional<backup::RemotePath>> remote_of(const Invocation& call,
                                                    const std::string& path) {
  auto remote = backup::parse_remote_path(path);
  if ((remote && !*remote) || !backup::may_be_local(path)) return remote;
  const std::string name = path.substr(0, path.find(':'));
  if (is_known_remote(path)) {
    std::error_code ignored;
    if (!std::filesystem::exists(path.substr(0, path.find('/')), ignored)) return remote;
    return Status(StatusCode::INVALID_ARGUMENT,
                  path + " names both rclone's remote " + name + " and a local folder; write " +
                      shell_word("./" + path) +
                      " for the folder, or rename the folder to use the remote");
  }
  call.streams.err << "kvctl: " << path << " is taken as a local path, because no remote " << name
                   << " is known; write " << shell_word("./" + path) << " to avoid this note\n";
  return std::optional<backup::RemotePath>();
}

struct NamedBackup {
  std::unique_ptr<BackupPlace> place;
  std::string name;
};

Result<NamedBackup> open_backup(const Invocation& call, std::string path) {
  KVHOST_TRY_ASSIGN(const auto remote, remote_of(call, path));
  if (remote) {
    KVHOST_TRY_ASSIGN(const auto parts, remote->split());
    KVHOST_TRY_ASSIGN(auto place, make_remote_place(call, parts.first));
    return NamedBackup{std::move(place), parts.second};
  }
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  const std::filesystem::path local = path;
  return NamedBackup{make_folder_place(local.parent_path()), local.filename()};
}

Result<WrittenBackup> back_up_node(Invocation& call, BackupPlace& place, const std::string& name,
                                   uint64_t now_ms) {
  KVHOST_TRY_ASSIGN(auto* const node, call.client());
  KVHOST_TRY_ASSIGN(const auto source, BackupSource::of_node(call, *node, name));
  KVHOST_TRY_ASSIGN(WrittenBackup made, place.write(name, now_ms, *source));
  if (source->outdated().empty()) {
    record_backup(call, *node);
  } else {
    call.streams.err << "kvctl: the copy does not count as a backup, because " << source->outdated()
                     << '\n';
  }
  if (const Result<ShardView> view = node->shards()) {
    call.streams.err << "kvctl: this backup holds only " << view->ownership.shard
                     << "; add --all-shards for a matching set of all shards\n";
  }
  return made;
}

Result<WrittenBackup> create(Invocation& call, BackupPlace& place, const std::string& name,
                             uint64_t now_ms) {
  if (const auto from = call.option("from")) {
    KVHOST_TRY_ASSIGN(const auto source, BackupSource::of_directory(call, *from));
    KVHOST_TRY(check_stored_keys(source->directory()));
    KVHOST_TRY(place.check_is_free(name));
    KVHOST_TRY_ASSIGN(WrittenBackup made, place.write(name, now_ms, *source));
    record_backup_of_checkpoint(call, *from);
    return made;
  }
  KVHOST_TRY(place.check_is_free(name));
  if (!call.has("all-shards")) return back_up_node(call, place, name, now_ms);
  KVHOST_TRY_ASSIGN(backup::Listing set, write_shard_set(call, place, name, now_ms));
  return WrittenBackup{std::move(set)};
}

// Sums up the reports of a set's backups.
Result<engine::VerifyReport> verify_set(BackupPlace& place, const std::string& name,
                                        const backup::Listing& set) {
  KVHOST_TRY_ASSIGN(const Listings entries, place.list());
  engine::VerifyReport all;
  for (const std::string& shard : set.shards) {
    const std::string member = backup::member_name(name, shard);
    const Status belongs = check_member(entries, name, set, shard);
    const Result<engine::VerifyReport> one = belongs ? place.verify(member, {}) : belongs;
    KVHOST_TRY(add_report(all, place.path_of(member), one));
  }
  return all;
}

Result<engine::VerifyReport> verify_one(Invocation& call) {
  KVHOST_TRY_ASSIGN(const NamedBackup backup, open_backup(call, call.arguments[0]));
  KVHOST_TRY_ASSIGN(const auto set, backup.place->set_named(backup.name));
  const bool existed = !backup.place->is_missing(backup.name);
  auto report = set.shards.empty() ? backup.place->verify(backup.name, {})
                                   : verify_set(*backup.place, backup.name, set);
  if (existed) KVHOST_TRY(check_were_kept(*backup.place, {backup.name}, outcome_of(report)));
  return report;
}

// The name of the backup to restore, which --shard chooses from a set.
Result<std::string> chosen_backup(Invocation& call, const NamedBackup& backup) {
  KVHOST_TRY_ASSIGN(const auto set, backup.place->set_named(backup.name));
  const std::vector<std::string>& shards = set.shards;
  const auto shard = call.option("shard");
  if (shards.empty() && !shard) return backup.name;
  const std::string path = backup.place->path_of(backup.name);
  if (shards.empty()) return call.usage("--shard: " + path + " is not a set of shards");
  if (shard && std::ranges::count(shards, *shard) != 0) {
    KVHOST_TRY_ASSIGN(const Listings entries, backup.place->list());
    KVHOST_TRY(check_member(entries, backup.name, set, *shard).with_context(path));
    return backup::member_name(backup.name, *shard);
  }
  return call.usage(path + " is a set; choose one of its shards with --shard: " +
                    boost::algorithm::join(shards, ", "));
}

Status leave_restore_note(const std::string& data_dir) {
  const std::filesystem::path note = backup::restore_note_path(data_dir);
  std::error_code ignored;  // the file then cannot be written
  std::filesystem::create_directories(note.parent_path(), ignored);
  if (std::ofstream(note)) return {};
  return {StatusCode::IO_ERROR,
          "cannot write " + note.string() + "; empty " + data_dir + " and restore again"};
}

// The names that an interrupted --all-shards may have left, as a sentence's end.
std::string possible_members(const Listings& entries, const std::string& name) {
  std::vector<std::string> found;
  for (const auto& entry : entries) {
    if (entry.first.starts_with(backup::member_name(name, ""))) found.push_back(entry.first);
  }
  if (found.empty()) return {};
  return "; if these are the rest of a set, remove each by its name: " +
         boost::algorithm::join(found, ", ");
}

// After BACKUP was not found: returns the place that it names instead, if that has a history. A key
// that is limited to a place cannot read its parent, so after an IO_ERROR any backup is enough.
std::unique_ptr<BackupPlace> place_named_instead(Invocation& call, const Status& failure) {
  const bool is_unreadable = failure.code() == StatusCode::IO_ERROR;
  if (failure.code() != StatusCode::INVALID_ARGUMENT && !is_unreadable) return nullptr;
  auto place = open_place(call, call.arguments[0]);
  if (!place) return nullptr;
  const bool is_empty = is_unreadable
                            ? (*place)->list().value_or(Listings()).empty()
                            : (*place)->history_files().value_or(backup::FileSizes()).empty();
  return is_empty ? nullptr : std::move(*place);
}

Result<backup::Listing> restore_one(Invocation& call, NamedBackup& backup,
                                    const std::string& target, uint64_t jump) {
  KVHOST_TRY_ASSIGN(backup, open_backup(call, call.arguments[0]));
  KVHOST_TRY_ASSIGN(const std::string name, chosen_backup(call, backup));
  const bool existed = !backup.place->is_missing(name);
  KVHOST_TRY(check_jump(*backup.place, name, jump));
  auto restored = backup.place->restore(name, target, {}, jump);
  if (existed) KVHOST_TRY(check_were_kept(*backup.place, {name}, restored.status().code()));
  if (restored.status().code() != StatusCode::CORRUPTION) return restored;
  return restored.error().with_message(
      restored.error().message() + "; restore another of the backups that `kvctl backup list " +
      shell_path(backup.place->path_of("").empty() ? "." : backup.place->path_of("")) + "` shows");
}

Status restore(Invocation& call, bool as_seed) {
  KVHOST_TRY_ASSIGN(const auto bump, call.integer_option("bump-version"));
  const auto jump = static_cast<uint64_t>(bump.value_or(0));
  if (bump && (jump == 0 || jump > engine::kLargestRestoreJump)) {
    return call.usage("--bump-version: expected 1 to " +
                      std::to_string(engine::kLargestRestoreJump));
  }
  KVHOST_TRY(add_configured_keys(call));
  auto& files = engine::posix_file_system();
  KVHOST_TRY_ASSIGN(const std::string place, real_path(call.arguments[1]));
  KVHOST_TRY_ASSIGN(const bool is_there, files.exists(place));
  std::string target = call.arguments[1];
  while (target.size() > 1 && target.ends_with('/')) target.pop_back();
  NamedBackup backup;
  Recovery restored;
  if (call.has("before") || call.has("latest")) {
    KVHOST_TRY_ASSIGN(backup.place, open_place(call, call.arguments[0]));
    KVHOST_TRY_ASSIGN(restored, restore_point_in_time(call, *backup.place, target, jump));
  } else {
    for (const std::string name : {"database", "incarnation"}) {
      if (call.has(name)) return call.usage("--" + name + " needs --before or --latest");
    }
    Result<backup::Listing> one = restore_one(call, backup, target, jump);
    if (place_named_instead(call, one.status())) {
      return one.error().with_message(
          call.arguments[0] +
          " holds backups and their history; add --latest or --before, or "
          "specify one of the backups that `kvctl backup list` shows");
    }
    KVHOST_TRY_ASSIGN(restored.backup, std::move(one));
  }
  if (as_seed) KVHOST_TRY(host::make_seed(target));
  if (backup.place->has_marker()) KVHOST_TRY(leave_restore_note(target));
  // A new directory gets the owner of its parent.
  const std::string like = is_there ? place : std::filesystem::path(place).parent_path().string();
  KVHOST_TRY(give_to_owner_of(like, place)
                 .with_context("the backup was restored, but its files are still owned by root"));
  show_info(call, target, {restored.backup}, restored.reached);
  if (bump) {
    call.streams.err
        << "kvctl: another restore of this backup needs a larger --bump-version, or it "
           "reuses the versions of this one\n";
  }
  if (as_seed && call.format == Format::kText) {
    call.streams.out << "This node will be the seed (first node) of a new cluster. Start the other "
                        "nodes with empty data directories.\n";
  }
  return {};
}

Status run_backup_create(Invocation& call) {
  const uint64_t now_ms = engine::system_clock().wall_ms();
  const auto given = call.option("name");
  if (const Status fits = given ? engine::check_backup_name(*given) : Status(); !fits) {
    return call.usage(fits.message());
  }
  if (call.has("from") && call.has("all-shards")) {
    return call.usage("--all-shards backs up a running cluster, so it excludes --from");
  }
  if (call.has("trust-remote")) {
    KVHOST_TRY_ASSIGN(const auto remote, remote_of(call, call.arguments[0]));
    if (!remote) return call.usage("--trust-remote needs a remote: s3://BUCKET/PATH, or NAME:PATH");
  }
  KVHOST_TRY(add_configured_keys(call));
  KVHOST_TRY_ASSIGN(const auto place, open_place(call, call.arguments[0]));
  const std::string name = given.value_or(place->default_name(utc_text(now_ms, "%Y%m%dT%H%M%SZ")));
  KVHOST_TRY_ASSIGN(const WrittenBackup made, create(call, *place, name, now_ms));
  show_info(call, place->path_of(name), made);
  return {};
}

Status run_backup_list(Invocation& call) {
  KVHOST_TRY(add_configured_keys(call));
  KVHOST_TRY_ASSIGN(const auto place, open_place(call, call.arguments[0]));
  KVHOST_TRY_ASSIGN(const PlaceContents contents, read_place(*place));
  const auto& [entries, archives] = contents;
  json::array list;
  std::vector<std::vector<std::string>> rows = {
      {"NAME", "CREATED", "SEQUENCE", "FILES", "SIZE", "DATABASE", "INCARNATION"}};
  const bool has_keys = std::ranges::any_of(
      entries, [](const auto& entry) { return entry.second && !entry.second->keys.empty(); });
  if (has_keys) rows.front().emplace_back("KEYS");
  std::string sets;
  for (const auto& [name, info] : entries) {
    if (!info) {
      list.push_back(json::object{{"name", name}, {"problem", info.error().message()}});
      rows.push_back({name, printable(info.error().message())});
      continue;
    }
    json::object& one = list.emplace_back(info_json(*info)).as_object();
    one["name"] = name;
    add_restorable_end(archives, *info, one);
    if (!info->shards.empty()) {
      sets += name + " is a matching set of " + boost::algorithm::join(info->shards, ", ");
      for (const std::string& shard : info->shards) {
        const Status belongs = check_member(entries, name, *info, shard);
        if (belongs) continue;
        one["problem"] = belongs.message();
        sets += "; " + printable(belongs.message());
      }
      sets += '\n';
      continue;
    }
    const auto shown = [](const std::string& id) { return id.empty() ? "-" : printable(id); };
    rows.push_back({name, utc_text(info->created_at_ms, "%Y-%m-%d %H:%M:%S UTC"),
                    std::to_string(info->last_sequence), std::to_string(info->files.size()),
                    rounded_size_text(info->bytes()), shown(info->database),
                    shown(info->incarnation)});
    if (has_keys) rows.back().push_back(shown(boost::algorithm::join(info->keys, ",")));
  }
  if (call.format == Format::kJson) {
    call.streams.out << json::serialize(list) << '\n';
  } else {
    call.print_table(rows);
    call.streams.out << sets << restorable_text(archives);
  }
  if (const Status hidden = check_identities_are_known(*place, entries); !hidden) {
    call.streams.err << "kvctl: " << one_line(hidden.message())
                     << ", so its database and its history are not shown. "
                     << missing_key_remedy(call) << '\n';
  }
  return {};
}

Status run_backup_verify(Invocation& call) {
  KVHOST_TRY(add_configured_keys(call));
  const auto report = verify_one(call);
  if (report) return show_report(call, *report, call.arguments[0]);
  const auto place = place_named_instead(call, report.error());
  if (!place) return report.error();
  KVHOST_TRY_ASSIGN(const engine::VerifyReport all, verify_place(*place));
  return show_report(call, all, call.arguments[0]);
}

Status run_backup_remove(Invocation& call) {
  KVHOST_TRY_ASSIGN(const NamedBackup backup, open_backup(call, call.arguments[0]));
  KVHOST_TRY_ASSIGN(const auto entries, backup.place->list());
  const auto found = entries.find(backup.name);
  if (found == entries.end()) {
    return {StatusCode::INVALID_ARGUMENT, backup.place->path_of(backup.name) + " is not a backup" +
                                              possible_members(entries, backup.name)};
  }
  // A set goes first, so that a listed set is always complete.
  KVHOST_TRY_ASSIGN(backup::Removal removal, backup.place->remove({backup.name}));
  const backup::Listing set = found->second.value_or(backup::Listing());
  std::vector<std::string> members;
  for (const std::string& shard : set.shards) {
    if (check_member(entries, backup.name, set, shard).code() == StatusCode::CONFLICT) continue;
    members.push_back(backup::member_name(backup.name, shard));
  }
  if (!members.empty()) {
    KVHOST_TRY_ASSIGN(removal, backup.place->remove(members));
  }
  json::object facts{{"removed", backup.place->path_of(backup.name)}};
  if (!removal.files) {
    facts["files_kept"] = removal.files.message();
    call.streams.err << "kvctl: the backup is removed, but its files stay: "
                     << removal.files.message() << '\n';
  }
  if (const std::string rest = possible_members(entries, backup.name);
      !found->second && !rest.empty()) {
    call.streams.err << "kvctl: " << backup.name << " was unreadable" << rest << '\n';
  }
  call.print("OK", facts);
  return {};
}

Status run_backup_restore(Invocation& call) { return restore(call, /*as_seed=*/false); }

Status run_checkpoint(Invocation& call) {
  const std::string& name = call.arguments[0];
  const std::string framed = "/" + name + "/";
  if (name.empty() || name[0] == '/' || framed.find("/../") != std::string::npos) {
    return call.usage("checkpoint: NAME must be a relative path without \"..\", found \"" + name +
                      "\"");
  }
  return order_node(call, "checkpoint", {{"name", name}});
}

}  // namespace

Status run_cluster_restore(Invocation& call) { return restore(call, /*as_seed=*/true); }

Result<std::unique_ptr<BackupPlace>> open_place(const Invocation& call, const std::string& path) {
  KVHOST_TRY_ASSIGN(const auto remote, remote_of(call, path));
  if (remote) return make_remote_place(call, *remote);
  if (path.empty()) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "expected a directory or a remote, found an empty string");
  }
  return make_folder_place(path);
}

std::vector<OptionSpec> restore_options() {
  return {{"shard", "SHARD", "the shard to restore, if BACKUP holds several"},
          {"before", "TIME|VERSION",
           "restore the state just before this time or version; BACKUP is the backup service's "
           "directory or remote"},
          {"latest", "", "like --before, but restore as far as the copied history reaches"},
          {"database", "ID", "the database for --before or --latest, if BACKUP holds several"},
          {"incarnation", "ID",
           "the incarnation for --before or --latest, if a restored copy ran beside its original"},
          {"bump-version", "N",
           "skip N versions instead of jumping to 15 digits; N must exceed the versions that were "
           "lost"},
          kConfigForKeys};
}

std::vector<CommandSpec> backup_commands() {
  constexpr std::string_view kGroup = "backups";
  return {
      {kGroup,
       "checkpoint",
       "NAME",
       "create a hard-linked copy of the data under the node's backup_dir",
       1,
       1,
       {},
       &run_checkpoint,
       "NAME is a relative path without \"..\"."},
      {kGroup,
       "backup create",
       "DIR",
       "copy the data to a directory or a remote, with checksums",
       1,
       1,
       {{"name", "NAME", "the name of the backup under DIR (default: the current UTC time)"},
        {"from", "DATA_DIR",
         "back up a stopped node's data directory or a checkpoint, without contacting a node"},
        {"all-shards", "", "back up every shard of the cluster, as one matching set"},
        {"trust-remote", "",
         "do not download the objects that the backup shares on a remote without hashes"},
        kConfigForKeys},
       &run_backup_create,
       "The node sends the data over the connection, which needs the right admin. DIR can be a "
       "remote that rclone reaches: s3://BUCKET/PATH, or NAME:PATH."},
      {kGroup,
       "backup list",
       "DIR",
       "list the backups in a directory or on a remote",
       1,
       1,
       {kConfigForKeys},
       &run_backup_list,
       "The ids of an encrypted backup's keys are shown without --config. In a directory, its "
       "database and how far it can be restored are shown only with the keys."},
      {kGroup,
       "backup verify",
       "BACKUP",
       "verify a backup's checksums and the database in it",
       1,
       1,
       {kConfigForKeys},
       &run_backup_verify,
       "Exits with code 5 if the backup is corrupt. A backup on a remote is downloaded to TMPDIR, "
       "by default /var/tmp. If BACKUP is the backup service's directory or remote and has a "
       "history, the command checks all its backups and the chain of history files."},
      {kGroup,
       "backup remove",
       "BACKUP",
       "remove a backup, or a set with its backups",
       1,
       1,
       {},
       &run_backup_remove,
       "On a remote, it also removes the files that no other backup needs. Do not run it while a "
       "backup of the same database is being uploaded there."},
      {kGroup, "backup restore", "BACKUP DATA_DIR",
       "restore a backup, or a point in time, into a data directory", 2, 2, restore_options(),
       &run_backup_restore,
       "DATA_DIR must be empty or not exist. It becomes a usable database only when the restore "
       "completes."},
  };
}

}  // namespace kvhost::kvctl
