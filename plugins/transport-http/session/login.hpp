// A store session, and the Authorization header that it belongs to. Each request names its own
// credentials, so a connection opens another session whenever the header changes. The requests in
// flight keep the earlier one.
//
// Threads:   the loop's.
// Lifetime:  shared by the HTTP session and its exchanges. The destructor closes the store session.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "kvhost/store.hpp"

namespace kvhost::http {

class StoreSession {
 public:
  StoreSession(Store store, uint64_t id, std::string authorization)
      : store_(store), id_(id), authorization_(std::move(authorization)) {}
  ~StoreSession() { store_.close_session(id_); }
  StoreSession(const StoreSession&) = delete;
  StoreSession& operator=(const StoreSession&) = delete;

  uint64_t id() const { return id_; }
  // Whether a request with this header may use the session without logging in again.
  bool serves(std::string_view authorization) const;

 private:
  const Store store_;
  const uint64_t id_;
  const std::string authorization_;
};

struct HeaderCredentials {
  std::string user;
  std::string secret;
};

// Reads "Bearer TOKEN" or "Basic BASE64". UNAUTHENTICATED, without the value, for anything else.
Result<HeaderCredentials> parse_authorization(std::string_view value);

}  // namespace kvhost::http
