// An issuer's public key, for one signature algorithm of RFC 7518 or RFC 8037.
//
// Threads:   any; immutable.
// Lifetime:  a value; copies share the key.
// Errors:    a signature that cannot be checked does not match.
#pragma once

#include <memory>
#include <string>
#include <string_view>

struct evp_pkey_st;

namespace kvhost::jwt {

class PublicKey {
 public:
  // Takes ownership of `key`, which must not be null. `algorithm` is RS256, PS256, EdDSA, …
  PublicKey(evp_pkey_st* key, std::string algorithm);

  // Whether the key has the type and the size that the algorithm requires.
  bool fits_algorithm() const;
  // For example "2048-bit RSA key".
  std::string description() const;
  // The same text for equal keys, whichever file format they came from.
  std::string to_pem() const;
  // Requires fits_algorithm().
  bool has_signed(std::string_view message, std::string_view signature) const;

 private:
  std::shared_ptr<evp_pkey_st> key_;
  std::string algorithm_;
};

}  // namespace kvhost::jwt
