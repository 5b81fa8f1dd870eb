// The login of one Redis client. The store decides who the client is and what it may do; this class
// asks it without blocking the loop.
//
// Threads:   the loop's. The store's answer arrives through the mailbox.
// Lifetime:  the owner must stay alive while is_pending().
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "command/command.hpp"
#include "session/loop_services.hpp"

namespace kvhost::resp {

// Whether one key may have caused the failure of a combined call.
inline bool concerns_one_key(const Status& status) {
  return status.code() == StatusCode::FORBIDDEN || status.code() == StatusCode::UNAUTHENTICATED ||
         status.code() == StatusCode::WRONG_SHARD;
}

struct GivenCredentials {
  std::string_view user;
  std::string_view secret;
};

// The credentials of a well-formed AUTH or HELLO.
std::optional<GivenCredentials> credentials_in(const Command& command, Arguments words);

class Login final : private Task {
 public:
  Login(LoopServices& loop, Client& client, uint64_t store_session);

  // Always true on a node without authentication.
  bool is_logged_in() const { return is_logged_in_; }
  // Clients with the same group have the same permissions.
  uint64_t group() const { return group_; }
  // Whether the client may run the command. The store checks the command's keys later.
  Status authorize(const Command& command) const;

  // Calls `answered` on the loop when take_answer() has the result.
  void start(const GivenCredentials& credentials, std::function<void()> answered);
  bool is_pending() const { return answered_ != nullptr; }
  bool has_answer() const { return !is_pending() && answer_.has_value(); }
  // NOT_SUPPORTED if no login was started.
  Status take_answer();
  void log_out();

 private:
  void run() override;
  void read_identity();

  LoopServices& loop_;
  Client& client_;
  const Store store_;
  const uint64_t store_session_;
  bool is_logged_in_ = true;
  uint64_t group_ = 0;
  std::function<void()> answered_;
  std::optional<Status> answer_;
};

}  // namespace kvhost::resp
