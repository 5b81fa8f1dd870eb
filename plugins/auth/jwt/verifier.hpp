// Verifies JSON Web Tokens against public keys, with one fixed algorithm.
//
// Threads:   any; immutable.
// Errors:    no message quotes the token.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "key_file.hpp"
#include "kvhost/authenticator.hpp"

namespace kvhost::jwt {

struct Rules {
  std::string algorithm;  // RS256, ES256, …
  std::string issuer;
  std::string audience;
  std::string user_claim = "sub";
  std::string roles_claim = "roles";
  std::chrono::milliseconds leeway{0};
};

class Verifier {
 public:
  explicit Verifier(Rules rules) : rules_(std::move(rules)) {}

  // Adds the keys in the content of a key file, as read_keys() finds them.
  Status add_keys(std::string_view text);
  // About the unusable keys that add_keys() has ignored.
  const std::vector<std::string>& warnings() const { return warnings_; }
  // NOT_SUPPORTED if the text is not a JWT, and UNAUTHENTICATED if the JWT is not acceptable.
  Result<Identity> verify(std::string_view token, uint64_t now_ms) const;
  // Whether the key and the rules that produced an identity's stamp are still in force.
  bool knows(const std::string& stamp) const;
  std::string fingerprint() const;

 private:
  struct Key {
    NamedKey named;
    std::string stamp;
  };

  Rules rules_;
  std::vector<Key> keys_;
  std::vector<std::string> warnings_;
};

}  // namespace kvhost::jwt
