// An authenticator with one user and one token. Replace authenticate() with your own check.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include <kvhost/plugin.hpp>
#include <memory>
#include <string>

namespace {

class @CLASS@ final : public kvhost::Authenticator {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::string("token").required().secret().doc("the token that clients must present"),
      kvhost::string("user", "shared").doc("the name of the user"),
      kvhost::strings("roles").doc("the roles of the user"));

  // The host calls this at start and at every reload, so this is the place to read files.
  static kvhost::Result<std::unique_ptr<@CLASS@>> create(kvhost::Context& /*context*/,
                                                         const kvhost::Config& config) {
    auto made = std::make_unique<@CLASS@>();
    made->token_ = config.string("token");
    if (made->token_.empty()) return config.fail("token", "must not be empty");
    made->identity_ = {config.string("user"), config.strings("roles")};
    return made;
  }

  // This runs on an I/O thread. For a slow check, copy the credentials and `done` to a thread of
  // your own, and answer from there.
  void authenticate(const kvhost::Credentials& credentials, kvhost::LoginDone done) override {
    if (!credentials.user.empty() && credentials.user != identity_.user) return done.pass();
    if (!kvhost::equal_secrets(credentials.secret, token_)) {
      return done.refuse(kvhost::kWrongCredentials, identity_.user);
    }
    done.accept(identity_);
  }

  // Without refresh(), every reload disconnects the clients that have logged in here.

 private:
  std::string token_;
  kvhost::Identity identity_;
};

}  // namespace

KVHOST_PLUGIN("org.example.@NAME@", "0.1.0",
              kvhost::authenticator<@CLASS@>("@NAME@", "accepts one shared token"));
