// Plays the host for an authenticator: it logs in through the C table and waits for the result.
//
//   AuthenticatorUnderTest users(std::move(*Component::create(*descriptor, host, options)));
//   const auto identity = users.log_in({.user = "alice", .secret = "..."});
//
// Threads:   as Component; log_in() on any thread.
// Errors:    the authenticator's own, or DEADLINE_EXCEEDED if it does not answer.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/authenticator.hpp"
#include "kvhost/testing/component.hpp"

namespace kvhost::testing {

struct PendingLogin {
  CallEnd end;
  std::optional<Identity> identity;
};

class AuthenticatorUnderTest {
 public:
  explicit AuthenticatorUnderTest(Component component) : component_(std::move(component)) {}
  Component& component() { return component_; }

  // The result lives as long as this object.
  PendingLogin& begin(const Credentials& credentials) {
    PendingLogin& login = add_login();
    const kvh_credentials raw = credentials.to_abi();
    kvh_error error = detail::make_error();
    const int32_t code = table()->authenticate(
        component_.self(), &raw, Identity::sink_into(login.identity), login.end.done(), &error);
    if (code != KVH_PENDING) login.end.finish(code, &error);
    return login;
  }
  // NOT_SUPPORTED if the authenticator does not know the credentials.
  Result<Identity> log_in(const Credentials& credentials,
                          std::chrono::milliseconds limit = std::chrono::seconds(20)) {
    PendingLogin& login = begin(credentials);
    if (!login.end.wait(limit)) {
      return Status(StatusCode::DEADLINE_EXCEEDED, "authenticate did not call done");
    }
    KVHOST_TRY(login.end.status());
    if (login.identity) return *login.identity;
    return Status(StatusCode::PLUGIN_ERROR, "authenticate succeeded without an identity");
  }
  // Empty if a reload would end this login.
  std::optional<Identity> refresh(const Identity& earlier) {
    std::optional<Identity> current;
    if (!KVH_HAS(table(), kvh_authenticator, refresh)) return current;
    earlier.lend([&](const kvh_identity& raw) {
      if (table()->refresh(component_.self(), &raw, Identity::sink_into(current)) != KVH_OK) {
        current.reset();
      }
    });
    return current;
  }
  std::string fingerprint() {
    std::string digest;
    if (KVH_HAS(table(), kvh_authenticator, fingerprint)) {
      table()->fingerprint(component_.self(), detail::string_sink(digest));
    }
    return digest;
  }

 private:
  const kvh_authenticator* table() const { return component_.table<kvh_authenticator>(); }
  PendingLogin& add_login() {
    const std::lock_guard lock(mutex_);
    return *logins_.emplace_back(std::make_unique<PendingLogin>());
  }

  std::mutex mutex_;
  // A faulty authenticator may call back late, so these outlive the component.
  std::vector<std::unique_ptr<PendingLogin>> logins_;
  Component component_;
};

}  // namespace kvhost::testing
