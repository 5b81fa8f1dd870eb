#include "session/login.hpp"

#include <string>

namespace kvhost::resp {

Login::Login(LoopServices& loop, Client& client, uint64_t store_session)
    : loop_(loop), client_(client), store_(&loop.server.store), store_session_(store_session) {
  read_identity();
}

void Login::read_identity() {
  if (!loop_.server.node.requires_login) return;
  const Result<SessionUser> user = store_.user_of(store_session_);
  is_logged_in_ = user.has_value();
  group_ = user ? user->group : 0;
  client_.rename([&](Client::Names& names) { names.user = user ? user->name : "default"; });
}

Status Login::authorize(const Command& command) const {
  if (command.has(kAdmin))
    return store_.authorize(store_session_, KVH_RIGHT_ADMIN, command.full_name);
  if (command.has(kUsesScripts)) {
    KVHOST_TRY(store_.authorize(store_session_, KVH_RIGHT_SCRIPT, command.full_name));
    if (loop_.server.settings.allows_scripts) return {};
    return {StatusCode::NOT_SUPPORTED,
            "scripts are disabled on this node (enable_scripts = false)"};
  }
  if (is_logged_in_ || command.has(kNoAuth)) return {};
  KVHOST_TRY(store_.authorize(store_session_, 0, command.full_name));
  return {StatusCode::UNAUTHENTICATED, {}};
}

void Login::start(const GivenCredentials& credentials, std::function<void()> answered) {
  Call call;
  call.session = store_session_;
  // Clients that have only a token must still send a user name in HELLO.
  store_.log_in(call, credentials.user == "default" ? "" : credentials.user, credentials.secret,
                [this](Status status) {
                  answer_ = std::move(status);
                  loop_.mailbox.post(*this);
                });
  answered_ = std::move(answered);
}

void Login::run() { std::exchange(answered_, nullptr)(); }

Status Login::take_answer() {
  if (!answer_) return {StatusCode::NOT_SUPPORTED, {}};
  Status answer = *std::exchange(answer_, std::nullopt);
  if (answer.is_ok()) read_identity();
  return answer;
}

void Login::log_out() {
  if (!loop_.server.node.requires_login) return;
  store_.log_out(store_session_);
  read_identity();
}

}  // namespace kvhost::resp
