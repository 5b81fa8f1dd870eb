// What a session does about logins and rights before it executes a command.
#include <string>
#include <utility>

#include "session/session.hpp"

namespace kvhost::resp {

bool Session::authorize(const Command& command, Arguments words) {
  // A command that has to wait comes here again, but is audited only once.
  if (std::exchange(is_authorized_, true)) return true;
  if (transaction_.is_open() && server().node.requires_login && credentials_in(command, words)) {
    refuse_command("ERR Command not allowed inside a transaction", &command);
    return false;
  }
  const Status allowed = login_.authorize(command);
  if (allowed.is_ok()) return true;
  refuse_command(allowed.code() == StatusCode::UNAUTHENTICATED
                     ? "NOAUTH Authentication required."
                     : std::string(allowed.info().resp_prefix) + " " + allowed.message(),
                 &command);
  return false;
}

bool Session::waits_for_login(const Command& command, Arguments words) {
  if (login_.is_pending()) return true;
  if (login_.has_answer() || !server().node.requires_login) return false;
  const auto credentials = credentials_in(command, words);
  if (!credentials && command.name != "reset") return false;
  // Earlier commands must finish as the earlier user.
  gets_.read();
  if (in_flight_ != 0) return true;
  if (!credentials) return false;
  login_.start(*credentials, [this] { resume(); });
  suspend();
  return true;
}

void Session::note_new_user() {
  parser_.limits().is_authenticated = login_.is_logged_in();
  // The new user may lack the right to see other clients' commands.
  stop_monitor();
}

}  // namespace kvhost::resp
