// The authenticator `static`: tokens, passwords and certificate names from a users file.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include "kvhost/plugin.hpp"

#include <memory>
#include <vector>

#include "kvhost/read_file.hpp"
#include "user_table.hpp"

namespace kvhost::users {
namespace {

Result<std::vector<User>> load_users(const std::string& path) {
  if (path.empty()) return std::vector<User>();
  KVHOST_TRY_ASSIGN(const std::string text, read_file(path, kMaxFileBytes));
  return parse_users(text, path);
}

class StaticAuthenticator final : public Authenticator {
 public:
  static constexpr auto kOptions =
      kvhost::options(kvhost::file_path("file").required().reloadable().doc(
          "the users file, which `kvctl user add` creates"));

  static Result<std::unique_ptr<StaticAuthenticator>> create(Context& /*context*/,
                                                             const Config& config) {
    const Result<std::vector<User>> users = load_users(config.string("file"));
    if (!users) return config.fail("file", users.error().message());
    return std::make_unique<StaticAuthenticator>(*users);
  }

  explicit StaticAuthenticator(const std::vector<User>& users) : table_(users) {}

  Status start() override {
    table_.start();
    return {};
  }
  void stop(Deadline /*deadline*/) override { table_.stop(); }

  void authenticate(const Credentials& credentials, LoginDone done) override {
    table_.authenticate(credentials, [done](const Status& status, const Identity& identity) {
      if (status.is_ok()) return done.accept(identity);
      if (status.code() != StatusCode::UNAUTHENTICATED) return done.fail(status);
      done.refuse(kWrongCredentials, identity.user);
    });
  }
  std::optional<Identity> refresh(const Identity& earlier) override {
    return table_.refresh(earlier);
  }
  std::string fingerprint() const override { return table_.fingerprint(); }
  std::vector<Identity> list_users() const override { return table_.list_users(); }

 private:
  UserTable table_;
};

}  // namespace
}  // namespace kvhost::users

KVHOST_PLUGIN("org.kvhost.auth-static", KVHOST_VERSION,
              kvhost::authenticator<kvhost::users::StaticAuthenticator>(
                  "static", "checks tokens, passwords and certificate names against a users file"))
