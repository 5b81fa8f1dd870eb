// Keeps track of which session is logged in as whom: it installs the identities that authenticators
// return, and ends the logins that have expired or that a reload has revoked.
//
// Threads:   any. Its mutex is taken before that of a session.
// Lifetime:  borrows the sessions and the hooks.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>

#include "access/access_policy.hpp"
#include "request/session_client.hpp"
#include "request/session_table.hpp"

namespace kvhost::host {

inline constexpr const char* kLoginExpired = "the credentials have expired";

class Logins {
 public:
  using PolicyRef = std::shared_ptr<const AccessPolicy>;

  explicit Logins(SessionTable& sessions) : sessions_(sessions) {}

  // Before the first session opens.
  void attach(AccessHooks& hooks) { hooks_ = &hooks; }
  AccessHooks* hooks() const { return hooks_; }
  void audit(AuditEvent event, const SessionClient& client) const;

  PolicyRef policy() const;
  // Asks the new authenticators about every login. A login ends if they do not confirm it, if its
  // connection is not admitted, or if it loses a right, which may have started a stream (MONITOR).
  void set_policy(PolicyRef policy);
  void end_expired();

  // Returns false if `policy` is no longer in force, so that the login must be repeated.
  bool accept(uint64_t session, const PolicyRef& policy, const std::string& authenticator,
              const Identity& identity, bool has_shown_secret);
  // The principal that a ticket of this session stands for. See tickets.hpp.
  Result<std::shared_ptr<const Principal>> for_ticket(uint64_t session);
  // Logs in with the identity of a ticket, if its authenticator still confirms it.
  bool resume(uint64_t session, const std::string& authenticator, const Identity& identity);
  // Records a failure, and returns how long its answer is delayed.
  std::chrono::milliseconds refuse(uint64_t session, std::string_view user, const Status& why);

 private:
  using PrincipalRef = std::shared_ptr<const Principal>;
  struct Failures {
    uint32_t count = 0;
    uint64_t last_ns = 0;
  };

  // These require the mutex.
  PrincipalRef principal_for(const std::string& authenticator, const Identity& identity);
  PrincipalRef refreshed(const std::string& name, const Identity& earlier);
  void install(uint64_t session, PrincipalRef principal, bool has_shown_secret);
  void end_login(SessionClient& client, const char* why) const;

  SessionTable& sessions_;
  AccessHooks* hooks_ = nullptr;

  mutable std::mutex mutex_;
  PolicyRef policy_ = std::make_shared<const AccessPolicy>();
  std::map<std::string, std::weak_ptr<const Principal>> principals_;
  std::size_t next_purge_size_ = 0;
  uint64_t last_group_ = 0;
  uint64_t first_expiry_ms_ = UINT64_MAX;
  std::unordered_map<std::string, Failures> failures_;  // by the client's host
};

}  // namespace kvhost::host
