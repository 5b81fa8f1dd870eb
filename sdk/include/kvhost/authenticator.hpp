// The base class of an authenticator, which turns credentials into a user and its roles.
// abi/authenticator.h has the full contract.
//
// Threads:   authenticate() on any thread, concurrently, and it must not block. The rest on the
//            control thread.
// Lifetime:  each reload creates a new instance, so read files in create().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/abi/authenticator.h"
#include "kvhost/compaction.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/detail/options_probe.hpp"

namespace kvhost {

// Borrowed until authenticate() returns. Each member may be empty.
struct Credentials {
  std::string_view user{};
  std::string_view secret{};
  std::string_view certificate_name{};

  kvh_credentials to_abi() const {
    return {sizeof(kvh_credentials), 0, detail::to_bytes(user), detail::to_bytes(secret),
            detail::to_bytes(certificate_name)};
  }
};

struct Identity {
  std::string user{};
  std::vector<std::string> roles{};
  uint64_t expires_at_ms = 0;  // Unix time; 0 = never
  std::string stamp{};         // lets refresh() recognize the credentials; never a secret

  static Identity from(const kvh_identity& raw) {
    Identity identity{std::string(detail::to_view(raw.user)),
                      {},
                      raw.expires_at_ms,
                      std::string(detail::to_view(raw.stamp))};
    for (uint64_t i = 0; i < raw.role_count; ++i) {
      identity.roles.emplace_back(detail::to_view(raw.roles[i]));
    }
    return identity;
  }
  // Calls `use(const kvh_identity&)`.
  template <typename Use>
  void lend(Use use) const {
    std::vector<kvh_bytes> names;
    names.reserve(roles.size());
    for (const std::string& role : roles) names.push_back(detail::to_bytes(role));
    use(kvh_identity{sizeof(kvh_identity), 0, detail::to_bytes(user), names.data(), names.size(),
                     expires_at_ms, detail::to_bytes(stamp)});
  }
  void send(kvh_identity_sink sink) const {
    lend([sink](const kvh_identity& raw) { sink.fn(sink.ctx, &raw); });
  }
  // Stores what it receives in `identity`, which must outlive the sink.
  static kvh_identity_sink sink_into(std::optional<Identity>& identity) {
    return {[](void* ctx, const kvh_identity* raw) noexcept {
              detail::swallowed([&] { *static_cast<std::optional<Identity>*>(ctx) = from(*raw); });
            },
            &identity};
  }
};

// Ends one login. Call exactly one of its functions, once, on any thread.
class LoginDone {
 public:
  LoginDone(kvh_identity_sink sink, kvh_done done) : sink_(sink), done_(done) {}

  void accept(const Identity& identity) const {
    identity.send(sink_);
    done_.fn(done_.ctx, KVH_OK, nullptr);
  }
  // The credentials are not for this authenticator.
  void pass() const { fail({StatusCode::NOT_SUPPORTED, {}}); }
  // The client sees `why`. `user` names the account in the audit log; give it only if it exists.
  void refuse(std::string_view why = kWrongCredentials, std::string_view user = {}) const {
    if (!user.empty()) Identity{std::string(user)}.send(sink_);
    const Status refusal(StatusCode::UNAUTHENTICATED, std::string(why));
    fail(why == kWrongCredentials ? refusal.with_reason(KVH_REASON_WRONG_CREDENTIALS) : refusal);
  }
  // The credentials cannot be checked now.
  void fail(const Status& status) const {
    kvh_error error = detail::make_error();
    done_.fn(done_.ctx, detail::write_status(&error, status), &error);
  }

 private:
  kvh_identity_sink sink_;
  kvh_done done_;
};

class Authenticator {
 public:
  KVHOST_OPTIONS_PROBE(kOptions);

  virtual ~Authenticator() = default;
  virtual Status start() { return {}; }
  // Returns after every login has ended.
  virtual void stop(Deadline /*deadline*/) {}

  virtual void authenticate(const Credentials& credentials, LoginDone done) = 0;
  // Returns the current identity if a login that an earlier instance accepted is still valid.
  virtual std::optional<Identity> refresh(const Identity& /*earlier*/) { return std::nullopt; }
  // A digest of the users, which the nodes of a cluster compare.
  virtual std::string fingerprint() const { return {}; }
  // The users that are known in advance, with their roles. The host warns about undefined roles.
  virtual std::vector<Identity> list_users() const { return {}; }
};

// Compares two secrets in a time that depends only on their lengths.
inline bool equal_secrets(std::string_view first, std::string_view second) {
  if (first.size() != second.size()) return false;
  volatile unsigned char difference = 0;
  for (std::size_t i = 0; i < first.size(); ++i) {
    difference = difference | static_cast<unsigned char>(first[i] ^ second[i]);
  }
  return difference == 0;
}

}  // namespace kvhost
