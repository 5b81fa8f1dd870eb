// Delays the disconnect of a session whose login ends, so that a command that revokes its own
// caller is still answered. The caller's access ends immediately nevertheless.
//
// Threads:   any.
// Lifetime:  on the stack, until the transport has the reply. It borrows the sessions and hooks.
// Errors:    none are reported. If the disconnect cannot be posted, the connection stays open.
#pragma once

#include <cstdint>
#include <utility>

#include "access/access_policy.hpp"
#include "kvhost/detail/boundary.hpp"
#include "request/session_table.hpp"

namespace kvhost::host {

class OwedReply {
 public:
  OwedReply(SessionTable& sessions, AccessHooks* hooks, uint64_t session)
      : sessions_(sessions), hooks_(hooks), session_(session) {
    sessions_.with_client(session_, [](SessionClient& client) { ++client.owed_replies; });
  }
  ~OwedReply() {
    detail::swallowed([this] {
      sessions_.with_client(session_, [this](SessionClient& client) {
        if (--client.owed_replies == 0 && std::exchange(client.is_disconnect_due, false)) {
          hooks_->disconnect(client.connection);
        }
      });
    });
  }
  OwedReply(const OwedReply&) = delete;
  OwedReply& operator=(const OwedReply&) = delete;

 private:
  SessionTable& sessions_;
  AccessHooks* const hooks_;
  const uint64_t session_;
};

}  // namespace kvhost::host
