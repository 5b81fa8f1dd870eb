#include "admin/track_command.hpp"

#include "admin/admin_parts.hpp"
#include "admin/command_arguments.hpp"
#include "request/waiting_write.hpp"

namespace kvhost::host {

Result<boost::json::object> run_track_command(CommandScope scope, std::string_view text) {
  KVHOST_TRY_ASSIGN(const auto arguments,
                    CommandArguments::parse("track", text, {"space", "action"}));
  KVHOST_TRY_ASSIGN(const uint64_t space, arguments.number("space", 0, kClientSpaces - 1));
  KVHOST_TRY_ASSIGN(const auto action, arguments.text("action"));
  const bool is_on = action.value_or("on") == "on";
  if (!is_on && action != "off") {
    return Status(StatusCode::INVALID_ARGUMENT, R"(track: "action" must be "on" or "off")");
  }
  if (is_on) KVHOST_TRY(scope.admin.router.check_unsharded("tracked key spaces"));
  engine::WriteBatch batch;
  batch.track(static_cast<uint32_t>(space), is_on ? 0 : engine::kUntrack);
  KVHOST_TRY(WaitingWrite().run(scope.core, batch).status);
  return boost::json::object{{"space", space}, {"tracked", is_on}};
}

}  // namespace kvhost::host
