// Reads an issuer's public keys from PEM blocks, a JSON Web Key Set or one JSON Web Key (RFC 7517).
//
// Threads:   any; a pure function.
// Errors:    CONFIG_ERROR, which names the key by its position and never quotes key material.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"
#include "public_key.hpp"

namespace kvhost::jwt {

struct NamedKey {
  std::string id;  // the kid; may be empty
  PublicKey key;
};

struct KeyFile {
  std::vector<NamedKey> keys;
  std::vector<std::string> warnings;  // one for each unusable key
};

// Returns at least one key, and only keys that fit the algorithm. Every PEM block must fit. A key
// set may also hold keys for other algorithms and uses, and unusable ones (RFC 7517, section 5).
Result<KeyFile> read_keys(std::string_view text, const std::string& algorithm);

}  // namespace kvhost::jwt
