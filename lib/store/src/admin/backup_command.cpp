#include "admin/backup_command.hpp"

#include <filesystem>
#include <mutex>
#include <set>

#include "admin/admin_parts.hpp"
#include "admin/command_arguments.hpp"
#include "admin/current_data.hpp"
#include "kvhost/engine/backup.hpp"
#include "kvhost/engine/encryption.hpp"
#include "runtime/interruptible_files.hpp"
#include "support/backup_paths.hpp"

namespace kvhost::host {
namespace {

Result<std::string> backup_directory_of(const CommandArguments& arguments) {
  KVHOST_TRY_ASSIGN(std::string directory, arguments.required_text("directory"));
  if (support::has_url_part(directory)) {
    return Status(StatusCode::INVALID_ARGUMENT, "backup: expected a local directory, found a URL");
  }
  if (directory.starts_with('/')) return directory;
  return Status(StatusCode::INVALID_ARGUMENT, "backup: the directory must be an absolute path");
}

}  // namespace

Status check_is_backup_service(CommandScope scope, const std::string& command) {
  if (is_service_session(scope.call.facts().session)) return {};
  return {StatusCode::FORBIDDEN,
          command +
              ": only a service can run this command; use `kvctl backup create`, or "
              "configure the service backup and run `kvctl service backup now`"};
}

boost::json::object backup_identity_json(const engine::DatabaseIdentity& identity) {
  const auto text = [](uint64_t id) { return id == 0 ? "" : engine::identity_text(id); };
  return {{"database", text(identity.id)}, {"incarnation", text(identity.incarnation())}};
}

Result<boost::json::array> backup_keys_json(const std::string& directory) {
  KVHOST_TRY_ASSIGN(const auto usage,
                    engine::stored_key_usage(engine::posix_file_system(), directory));
  const std::set<engine::KeyId> keys = usage.keys();
  boost::json::array ids;
  if (keys == std::set{engine::kPlaintext}) return ids;
  for (const engine::KeyId key : keys) ids.emplace_back(engine::key_id_text(key));
  return ids;
}

Result<boost::json::object> run_backup_command(CommandScope scope, std::string_view text) {
  KVHOST_TRY(check_is_backup_service(scope, "backup"));
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("backup", text, {"directory", "name"}));
  KVHOST_TRY_ASSIGN(const std::string directory, backup_directory_of(arguments));
  KVHOST_TRY_ASSIGN(const std::string name, arguments.required_text("name"));
  KVHOST_TRY(engine::check_backup_name(name));
  const std::lock_guard one_at_a_time(scope.admin.backup_mutex);
  KVHOST_TRY(check_is_current(scope));
  const std::shared_ptr<BackupSource> source = scope.admin.backup_sources.make();
  KVHOST_TRY(scope.engine.checkpoint(source->directory));
  const auto is_cancelled = [&] { return scope.call.is_taken(); };
  InterruptibleFiles files(engine::posix_file_system(), is_cancelled);
  const auto made = engine::create_incremental_backup(
      files, source->directory, directory, name, engine::system_clock().wall_ms(), is_cancelled);
  if (!made) return made.error();
  // The backup is good even if the time cannot be recorded.
  if (scope.core.node != nullptr) static_cast<void>(scope.core.node->storage.note_backup());
  return boost::json::object{{"path", directory + "/" + name},
                             {"version", made->info.last_sequence},
                             {"bytes", made->info.bytes()},
                             {"copied_bytes", made->info.bytes() - made->linked_bytes}};
}

Result<boost::json::object> run_backup_list(CommandScope scope, std::string_view text) {
  KVHOST_TRY(check_is_backup_service(scope, "backup-list"));
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("backup-list", text, {"directory", "keys"}));
  KVHOST_TRY_ASSIGN(const uint64_t wants_keys, arguments.number("keys", 0, 1));
  KVHOST_TRY_ASSIGN(const std::string directory, backup_directory_of(arguments));
  auto& files = engine::posix_file_system();
  KVHOST_TRY_ASSIGN(const auto names, files.list(directory));
  boost::json::object backups;
  boost::json::object missing_keys;
  for (const std::string& name : names) {
    if (!engine::check_backup_name(name)) continue;
    const auto identity = engine::stored_identity(files, std::filesystem::path(directory) / name);
    if (identity) backups[name] = backup_identity_json(*identity);
    if (!identity && identity.error().code() == StatusCode::ENCRYPTION_KEY_MISSING) {
      missing_keys[name] = identity.error().detail(KVH_DETAIL_KEY_ID).value_or("");
    }
  }
  KVHOST_TRY_ASSIGN(const auto entries, engine::list_backups(files, directory));
  for (const engine::BackupEntry& entry : entries) {
    if (!entry.status || !backups.contains(entry.name)) continue;
    backups[entry.name].as_object()["version"] = entry.info.last_sequence;
  }
  boost::json::object answer{{"backups", std::move(backups)}};
  if (!missing_keys.empty()) answer["missing_keys"] = std::move(missing_keys);
  if (wants_keys == 0) return answer;
  boost::json::object& keys = answer["keys"].emplace_object();
  for (const engine::BackupEntry& entry : entries) {
    const auto ids = backup_keys_json(directory + "/" + entry.name);
    keys[entry.name] = ids ? boost::json::value(*ids) : boost::json::value(ids.error().message());
  }
  return answer;
}

Result<boost::json::object> run_backup_check(CommandScope scope, std::string_view text) {
  KVHOST_TRY(CommandArguments::parse("backup-check", text, {}).status());
  KVHOST_TRY(check_is_current(scope));
  const engine::DatabaseIdentity identity = scope.engine.identity();
  boost::json::object answer = backup_identity_json(identity);
  if (identity.predates_ids && !identity.incarnations.empty()) {
    answer["incarnation_without_id"] = engine::identity_text(identity.incarnations.front());
  }
  return answer;
}

Result<boost::json::object> run_backup_done(CommandScope scope, std::string_view text) {
  KVHOST_TRY(CommandArguments::parse("backup-done", text, {}).status());
  // Released versions of kvctl do not ask whether the data is current.
  KVHOST_TRY(check_is_current(scope));
  if (scope.core.node != nullptr) KVHOST_TRY(scope.core.node->storage.note_backup());
  return boost::json::object{};
}

}  // namespace kvhost::host
