#include "admin/backup_source_commands.hpp"

#include <algorithm>
#include <chrono>

#include "admin/admin_parts.hpp"
#include "admin/backup_command.hpp"
#include "admin/command_arguments.hpp"
#include "admin/current_data.hpp"
#include "kvhost/base64.hpp"
#include "kvhost/engine/backup.hpp"
#include "runtime/interruptible_files.hpp"

namespace kvhost::host {

Result<boost::json::object> run_backup_open(CommandScope scope, std::string_view text) {
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("backup-open", text, {"name", "wait_ms"}));
  KVHOST_TRY_ASSIGN(const std::string name, arguments.required_text("name"));
  KVHOST_TRY(engine::check_backup_name(name));
  KVHOST_TRY(scope.core.check_has_joined(scope.call.facts().session));
  const auto longest =
      std::chrono::ceil<std::chrono::milliseconds>(scope.core.settings.request_timeout);
  KVHOST_TRY_ASSIGN(const uint64_t wait_ms, arguments.number("wait_ms", INT64_MAX, INT64_MAX));
  const Status current =
      check_is_current(scope, std::min(longest, std::chrono::milliseconds(wait_ms)));
  const std::shared_ptr<BackupSource> source = scope.admin.backup_sources.make();
  KVHOST_TRY(scope.engine.checkpoint(source->directory));
  InterruptibleFiles files(engine::posix_file_system(), [&] { return scope.call.is_taken(); });
  KVHOST_TRY_ASSIGN(
      const engine::BackupInfo info,
      engine::describe_backup(files, source->directory, name, engine::system_clock().wall_ms()));
  KVHOST_TRY_ASSIGN(const auto identity, engine::stored_identity(files, source->directory));
  boost::json::object answer = backup_identity_json(identity);
  answer["name"] = name;
  answer["created_at_ms"] = info.created_at_ms;
  answer["last_sequence"] = info.last_sequence;
  answer["path"] = source->directory;
  KVHOST_TRY_ASSIGN(boost::json::array keys, backup_keys_json(source->directory));
  if (!keys.empty()) answer["keys"] = std::move(keys);
  if (!current) answer["outdated"] = current.message();
  boost::json::array list;
  for (const engine::BackupFile& file : info.files) {
    source->files.insert(file.name);
    list.push_back(boost::json::object{
        {"name", file.name}, {"bytes", file.bytes}, {"checksum", std::to_string(file.checksum)}});
  }
  answer["files"] = std::move(list);

  const uint64_t session = scope.call.facts().session;
  scope.admin.backup_sources.exchange(session, source);
  // Nothing else would remove the source of a session that has ended meanwhile.
  if (!scope.core.sessions.check(session)) scope.admin.backup_sources.exchange(session, nullptr);
  return answer;
}

Result<boost::json::object> run_backup_read(CommandScope scope, std::string_view text) {
  constexpr std::size_t kPieceBytes = std::size_t{1} << 20;
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse(kBackupReadCommand, text, {"file", "offset"}));
  KVHOST_TRY_ASSIGN(const std::string name, arguments.required_text("file"));
  KVHOST_TRY_ASSIGN(const uint64_t offset, arguments.number("offset", 0, INT64_MAX - kPieceBytes));
  const BackupSources::Ref source = scope.admin.backup_sources.find(scope.call.facts().session);
  if (source == nullptr) {
    return Status(StatusCode::CONFLICT,
                  "backup-read: no backup is open on this connection; if the connection was lost, "
                  "start the backup again");
  }
  if (!source->files.contains(name)) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "backup-read: the file is not among those that backup-open has listed");
  }
  KVHOST_TRY_ASSIGN(const auto file,
                    engine::posix_file_system().open_for_reading(source->directory + "/" + name));
  std::string piece(kPieceBytes, '\0');
  KVHOST_TRY_ASSIGN(const std::size_t count, file->read_at(offset, piece));
  return boost::json::object{{"data_base64", encode_base64({piece.data(), count})}};
}

Result<boost::json::object> run_backup_close(CommandScope scope, std::string_view text) {
  KVHOST_TRY(CommandArguments::parse("backup-close", text, {}).status());
  scope.admin.backup_sources.exchange(scope.call.facts().session, nullptr);
  return boost::json::object{};
}

}  // namespace kvhost::host
