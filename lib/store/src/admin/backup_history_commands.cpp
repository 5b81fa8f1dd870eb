#include "admin/backup_history_commands.hpp"

#include <algorithm>

#include "admin/admin_parts.hpp"
#include "admin/backup_command.hpp"
#include "admin/command_arguments.hpp"
#include "admin/current_data.hpp"
#include "kvhost/engine/archive.hpp"

namespace kvhost::host {

Result<boost::json::object> run_backup_history(CommandScope scope, std::string_view text) {
  KVHOST_TRY(check_is_backup_service(scope, "backup-history"));
  KVHOST_TRY(CommandArguments::parse("backup-history", text, {}).status());
  if (!scope.engine.history_statistics().is_enabled) {
    return scope.engine.closed_history(false).error();
  }
  // Every write that was acknowledged by this time is applied when the barrier has passed.
  const uint64_t now_ms = scope.engine.now_ms();
  const Status current = check_is_current(scope, std::chrono::seconds(1));
  const engine::DatabaseIdentity identity = scope.engine.identity();
  KVHOST_TRY_ASSIGN(engine::ClosedHistory history, scope.engine.closed_history(true));
  if (identity.id == 0 || identity != scope.engine.identity()) {
    return Status(StatusCode::STARTING, "the node has not joined its cluster yet");
  }
  boost::json::object answer = backup_identity_json(identity);
  answer["directory"] = history.directory;
  answer["interval_ms"] = history.close_interval.count();
  boost::json::array& names = answer["files"].emplace_array();
  for (const engine::HistoryFile& file : history.files) {
    if (!file.is_empty()) names.emplace_back(file.name());
  }
  if (current) {
    history.open.last_ms = std::max(now_ms, history.open.after_ms);
    answer["mark"] = history.open.name();
  } else {
    answer["outdated"] = current.message();
  }
  if (scope.admin.router.is_enabled()) {
    KVHOST_TRY_ASSIGN(const ShardView view, scope.admin.router.view(scope.engine));
    answer["shard"] = view.ownership.shard;
  }
  return answer;
}

Result<boost::json::object> run_backup_history_check(CommandScope scope, std::string_view text) {
  KVHOST_TRY(check_is_backup_service(scope, "backup-history-check"));
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("backup-history-check", text, {"path"}));
  KVHOST_TRY_ASSIGN(const std::string path, arguments.required_text("path"));
  const auto file = engine::HistoryFile::parse(path.substr(path.rfind('/') + 1));
  if (!file) return Status(StatusCode::INVALID_ARGUMENT, path + " is not a closed history file");
  KVHOST_TRY(engine::verify_history_file(engine::posix_file_system(), {*file, path},
                                         scope.engine.identity().id));
  return boost::json::object{};
}

}  // namespace kvhost::host
