// Decides whether a session may do something. Every call of the store passes through here, so no
// transport needs to understand roles or grants.
//
// Threads:   any. Without authentication, a check reads one constant.
// Lifetime:  borrows its arguments.
// Errors:    UNAUTHENTICATED without a valid login, and FORBIDDEN outside the user's permissions.
//            Both go to the audit log. The arguments must have passed request_checks.hpp.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/logins.hpp"
#include "request/request_checks.hpp"
#include "request/store_settings.hpp"

namespace kvhost::host {

class Authorizer {
 public:
  Authorizer(const StoreSettings& settings, SessionTable& sessions, const Logins& logins)
      : settings_(settings), sessions_(sessions), logins_(logins) {}

  // Protected mode. `is_exposed` says whether the client's transport listens beyond loopback.
  Status check_peer(const SessionClient& client, bool is_exposed) const;
  // For requests that come without a session.
  Status check_anonymous(bool is_exposed) const;

  Status check_read(const kvh_call& call, const kvh_bytes* keys, uint64_t count) const;
  // Sets `user`, which stays empty without authentication, if the call has a request id.
  Status check_write(const kvh_call& call, const WriteInput& input, std::string& user) const;
  // For a key of a lease. The error does not name the key, which the user may not know.
  Status check_leased_key(uint64_t session, uint32_t space, std::string_view key,
                          bool is_write) const;
  // For a write that has been admitted, with or without authentication.
  void audit_range_deletes(const kvh_call& call, const WriteInput& input) const;
  Status check_ranges(uint64_t session, uint32_t space, std::span<const KeyInterval> ranges,
                      std::string_view action = "scan") const;
  // The parts of `range` that the session may read.
  Result<std::vector<KeyInterval>> granted_parts(uint64_t session, uint32_t space,
                                                 const KeyInterval& range) const;
  // With `rights` 0, any login suffices.
  Status check_rights(uint64_t session, uint32_t rights, std::string_view action) const;
  // Also records the use of the right `admin` in the audit log.
  Status use_rights(uint64_t session, uint32_t rights, std::string_view action,
                    std::string_view detail = {}) const;
  // Null without authentication. A failure is not audited.
  Result<std::shared_ptr<const Principal>> principal(uint64_t session) const;

 private:
  // `rule(principal)` returns what the user lacks, or an empty string.
  template <typename Rule>
  Status check(uint64_t session, std::string_view action, bool is_audited, Rule rule) const;

  const StoreSettings& settings_;
  SessionTable& sessions_;
  const Logins& logins_;
};

}  // namespace kvhost::host
