// The authenticator `static`: tokens, passwords and certificate names from a users file.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include "kvhost/plugin.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "kvhost/read_file.hpp"
#include "password_checker.hpp"

namespace kvhost::users {
namespace {

// The account for a password that comes without a user name, as in Redis.
constexpr std::string_view kDefaultUser = "default";

// The stamp of a login is the stored hash that it was checked against, or this.
constexpr std::string_view kCertificateStamp = "certificate";

Identity identity_of(const User& user, std::string_view stamp) {
  return {user.name, user.roles, 0, std::string(stamp)};
}

class StaticAuthenticator final : public Authenticator {
 public:
  static constexpr auto kOptions =
      kvhost::options(kvhost::file_path("file").required().reloadable().doc(
          "the users file, which `kvctl user add` creates"));

  static Result<std::unique_ptr<StaticAuthenticator>> create(Context& /*context*/,
                                                             const Config& config) {
    auto made = std::make_unique<StaticAuthenticator>();
    const std::string path = config.string("file");
    const Status loaded = path.empty() ? Status() : made->load(path);
    if (!loaded.is_ok()) return config.fail("file", loaded.message());
    return made;
  }

  Status start() override {
    passwords_.start();
    return {};
  }
  void stop(Deadline /*deadline*/) override { passwords_.stop(); }

  void authenticate(const Credentials& credentials, LoginDone done) override {
    const auto& [name, secret, certificate_name] = credentials;
    if (secret.empty()) {
      const User* const user = find(certificate_name);
      if (user == nullptr || (!name.empty() && name != user->name)) return done.pass();
      return done.accept(identity_of(*user, kCertificateStamp));
    }
    // The time of this lookup depends on the digest, which reveals nothing about a token.
    const auto owner = by_token_.find(sha256(secret));
    if (owner != by_token_.end() && (name.empty() || name == owner->second->name)) {
      return done.accept(identity_of(*owner->second, owner->first));
    }
    const User* const user = find(name.empty() ? kDefaultUser : name);
    if (user == nullptr) return done.pass();
    if (user->password_argon2id.empty()) return done.refuse(kWrongCredentials, user->name);
    passwords_.check(*user, secret, [user, done](StatusCode code) {
      if (code == StatusCode::OK) return done.accept(identity_of(*user, user->password_argon2id));
      if (code == StatusCode::UNAUTHENTICATED) return done.refuse(kWrongCredentials, user->name);
      done.fail(
          {code, code == StatusCode::OVERLOADED ? "too many passwords are being checked" : ""});
    });
  }

  std::optional<Identity> refresh(const Identity& earlier) override {
    const User* const user = find(earlier.user);
    const std::string& stamp = earlier.stamp;
    if (user == nullptr || stamp.empty() ||
        (stamp != kCertificateStamp && stamp != user->token_sha256 &&
         stamp != user->password_argon2id)) {
      return std::nullopt;
    }
    return identity_of(*user, stamp);
  }

  std::string fingerprint() const override {
    std::string text;
    for (const auto& [name, user] : by_name_) text += user_text(user);
    return sha256(text);
  }

  std::vector<Identity> list_users() const override {
    std::vector<Identity> all;
    all.reserve(by_name_.size());
    for (const auto& [name, user] : by_name_) all.push_back(identity_of(user, {}));
    return all;
  }

 private:
  Status load(const std::string& path) {
    KVHOST_TRY_ASSIGN(const std::string text, read_file(path, kMaxFileBytes));
    KVHOST_TRY_ASSIGN(const std::vector<User> users, parse_users(text, path));
    for (const User& parsed : users) {
      User& user = by_name_[parsed.name] = parsed;
      std::ranges::sort(user.roles);
      if (!user.token_sha256.empty()) by_token_[user.token_sha256] = &user;
    }
    return {};
  }
  const User* find(std::string_view name) const {
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? nullptr : &found->second;
  }

  std::map<std::string, User, std::less<>> by_name_;
  std::map<std::string, const User*> by_token_;
  PasswordChecker passwords_;
};

}  // namespace
}  // namespace kvhost::users

KVHOST_PLUGIN("org.kvhost.auth-static", KVHOST_VERSION,
              kvhost::authenticator<kvhost::users::StaticAuthenticator>(
                  "static", "checks tokens, passwords and certificate names against a users file"))
