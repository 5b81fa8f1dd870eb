// The users of a FakeStore, and which session is logged in as whom. Without users, everything is
// allowed.
//
// Threads:   one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/authenticator.hpp"
#include "kvhost/store.hpp"

namespace kvhost::testing {

class FakeLogins {
 public:
  void add_user(const std::string& name, const std::string& secret, uint32_t rights) {
    users_.push_back({name, secret, rights});
  }
  Status log_in(uint64_t session, std::string_view name, std::string_view secret) {
    if (users_.empty()) return {StatusCode::NOT_SUPPORTED, "this store has no users"};
    for (std::size_t i = 0; i < users_.size(); ++i) {
      if (secret != users_[i].secret || (!name.empty() && name != users_[i].name)) continue;
      sessions_[session] = i;
      return {};
    }
    return Status(StatusCode::UNAUTHENTICATED, std::string(kWrongCredentials))
        .with_reason(KVH_REASON_WRONG_CREDENTIALS);
  }
  void log_out(uint64_t session) { sessions_.erase(session); }
  SessionUser user_of(uint64_t session) const {
    const auto found = sessions_.find(session);
    if (found == sessions_.end()) return {};
    return {users_[found->second].name, found->second + 1};
  }
  Status authorize(uint64_t session, uint32_t rights) const {
    if (users_.empty()) return {};
    const auto found = sessions_.find(session);
    if (found == sessions_.end()) return {StatusCode::UNAUTHENTICATED, {}};
    if ((rights & ~users_[found->second].rights) != 0) return {StatusCode::FORBIDDEN, {}};
    return {};
  }

 private:
  struct User {
    std::string name;
    std::string secret;
    uint32_t rights;
  };
  std::vector<User> users_;
  std::map<uint64_t, std::size_t> sessions_;
};

}  // namespace kvhost::testing
