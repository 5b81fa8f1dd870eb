// The authenticator `jwt`: JSON Web Tokens that an identity provider has signed.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include "kvhost/plugin.hpp"

#include <chrono>
#include <memory>

#include "kvhost/read_file.hpp"
#include "verifier.hpp"

namespace kvhost::jwt {
namespace {

constexpr uint64_t kMaxKeyFileBytes = 1 << 20;

class JwtAuthenticator final : public Authenticator {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::file_path("key_file")
          .required()
          .reloadable()
          .doc("the issuer's public keys, as a JSON Web Key Set or as PEM keys or certificates"),
      kvhost::choice("algorithm", "RS256", "RS256", "RS384", "RS512", "ES256", "ES384", "ES512",
                     "PS256", "PS384", "PS512", "EdDSA")
          .reloadable()
          .doc("the only signature algorithm that is accepted"),
      kvhost::string("issuer").required().reloadable().doc(
          "the value that the claim iss must have"),
      kvhost::string("audience")
          .required()
          .reloadable()
          .doc("a value that the claim aud must contain"),
      kvhost::string("user_claim", "sub")
          .reloadable()
          .doc("the claim that holds the user's name; a dot can lead into a nested object"),
      kvhost::string("roles_claim", "roles")
          .reloadable()
          .doc("the claim that lists the user's roles; a dot can lead into a nested object, as "
               "in realm_access.roles"),
      kvhost::duration("leeway", "0s")
          .max("10m")
          .reloadable()
          .doc("the tolerated difference between the issuer's clock and this node's"));

  static Result<std::unique_ptr<JwtAuthenticator>> create(Context& context, const Config& config) {
    Verifier verifier(
        {config.string("algorithm"), config.string("issuer"), config.string("audience"),
         config.string("user_claim"), config.string("roles_claim"),
         std::chrono::duration_cast<std::chrono::milliseconds>(config.duration("leeway"))});
    if (const std::string path = config.string("key_file"); !path.empty()) {
      const auto text = read_file(path, kMaxKeyFileBytes);
      const Status added = text ? verifier.add_keys(*text).with_context(path) : text.error();
      if (!added.is_ok()) return config.fail("key_file", added.message());
      for (const std::string& warning : verifier.warnings())
        context.log().warning((path + ": ").append(warning));
    }
    return std::make_unique<JwtAuthenticator>(std::move(verifier));
  }
  explicit JwtAuthenticator(Verifier verifier) : verifier_(std::move(verifier)) {}

  void authenticate(const Credentials& credentials, LoginDone done) override {
    const auto now_ms = static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() /
                                              std::chrono::milliseconds(1));
    const Result<Identity> identity = verifier_.verify(credentials.secret, now_ms);
    if (!identity) return done.fail(identity.error());
    if (!credentials.user.empty() && credentials.user != identity->user) {
      return done.refuse("the token was issued to another user", identity->user);
    }
    done.accept(*identity);
  }
  std::optional<Identity> refresh(const Identity& earlier) override {
    return verifier_.knows(earlier.stamp) ? std::optional(earlier) : std::nullopt;
  }
  std::string fingerprint() const override { return verifier_.fingerprint(); }

 private:
  const Verifier verifier_;
};

}  // namespace
}  // namespace kvhost::jwt

KVHOST_PLUGIN("org.kvhost.auth-jwt", KVHOST_VERSION,
              kvhost::authenticator<kvhost::jwt::JwtAuthenticator>(
                  "jwt", "accepts JSON Web Tokens that are signed with RSA, ECDSA or Ed25519"))
