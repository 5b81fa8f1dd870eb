// The key of every encrypted file in tests/data.
#pragma once

#include <cstdlib>
#include <string_view>

#include "kvhost/engine/encryption.hpp"

namespace kvhost::engine::testing {

inline constexpr std::string_view kFixtureKey = "kvhost fixture key, not a secret";

// Adds the key to this process, and returns its id.
inline KeyId fixture_key() {
  static const Result<KeyId> id = add_key(kFixtureKey);
  if (!id) std::abort();
  return *id;
}

}  // namespace kvhost::engine::testing
