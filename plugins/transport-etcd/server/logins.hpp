// The store sessions of one connection. Each call carries its own token, and a proxy may send the
// calls of several users over one connection, so there is a session for each recent token.
//
// Threads:   the connection's loop.
// Lifetime:  calls share their session. All sessions close before the connection is released.
// Errors:    etcd's errors for a missing or an invalid token.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kvhost/net_connection.hpp"
#include "kvhost/store.hpp"
#include "kvhost/task.hpp"

namespace kvhost::etcd {

class Rpc;

class StoreSession {
 public:
  explicit StoreSession(Store store) : store_(store) {}
  ~StoreSession() {
    if (id_ != 0) store_.close_session(id_);
  }
  StoreSession(const StoreSession&) = delete;
  StoreSession& operator=(const StoreSession&) = delete;

  uint64_t id() const { return id_; }

 private:
  friend class Logins;

  const Store store_;
  uint64_t id_ = 0;
  std::string token_;
  Status login_;
  bool is_logging_in_ = false;
  std::vector<Rpc*> waiters_;
};

class Logins {
 public:
  explicit Logins(const NetPeer& peer) : peer_(peer.address), connection_(peer.connection) {}

  // Gives the call a session that is logged in with its token, or else with the client's
  // certificate. After a failure, the call must not use its session.
  Task attach(Rpc& rpc);
  // Gives the call a session of its own.
  Status open(Rpc& rpc) const;
  bool is_first_pending() const { return pending_ != 0 && !has_succeeded_; }

 private:
  Task log_in(Rpc& rpc);

  const std::string peer_;
  kvh_net_connection* const connection_;
  std::vector<std::shared_ptr<StoreSession>> recent_;
  int pending_ = 0;
  bool has_succeeded_ = false;
};

}  // namespace kvhost::etcd
