#include "admin/backup_command.hpp"

#include <filesystem>
#include <mutex>

#include "admin/command_arguments.hpp"
#include "kvhost/engine/backup.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {

Result<boost::json::object> run_backup_command(CommandScope scope, std::string_view text) {
  if (!is_service_session(scope.call.facts().session)) {
    return Status(StatusCode::FORBIDDEN,
                  "backup: only a service can run this command; use `kvctl backup create`, or "
                  "configure the service backup and run `kvctl service backup now`");
  }
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("backup", text, {"directory", "name"}));
  KVHOST_TRY_ASSIGN(const std::string directory, arguments.required_text("directory"));
  KVHOST_TRY_ASSIGN(const std::string name, arguments.required_text("name"));
  KVHOST_TRY(engine::check_backup_name(name));
  if (!directory.starts_with('/')) {
    return Status(StatusCode::INVALID_ARGUMENT, "backup: the directory must be an absolute path");
  }
  const std::lock_guard one_at_a_time(scope.core.backup_mutex);
  // It is on the file system of the tables, so it consists of hard links.
  const std::string checkpoint = scope.core.settings.data_dir + "/" + kBackupCheckpoint;
  std::error_code ignored;
  std::filesystem::remove_all(checkpoint, ignored);
  KVHOST_TRY(scope.engine.checkpoint(checkpoint));
  const auto made = engine::create_incremental_backup(
      engine::posix_file_system(), checkpoint, directory, name, engine::system_clock().wall_ms(),
      [&] { return scope.call.is_taken(); });
  std::filesystem::remove_all(checkpoint, ignored);
  if (!made) return made.error();
  // The backup is good even if the time cannot be recorded.
  if (scope.core.node != nullptr) static_cast<void>(scope.core.node->note_backup());
  return boost::json::object{{"path", directory + "/" + name},
                             {"version", made->info.last_sequence},
                             {"bytes", made->info.bytes()},
                             {"copied_bytes", made->info.bytes() - made->linked_bytes}};
}

}  // namespace kvhost::host
