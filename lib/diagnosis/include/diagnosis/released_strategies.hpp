// What the strategies of the releases before ABI 1.3 cannot say about themselves. Their plugin
// files and their nodes keep working, so this table is the only code that knows a strategy by its
// name.
//
// Threads:   any.
// Lifetime:  values.
// Errors:    none.
#pragma once

#include <cstdint>
#include <string_view>

#include "kvhost/abi/replication.h"

namespace kvhost::support {

struct ReleasedStrategy {
  uint64_t traits = 0;      // in addition to those that it declares
  bool tls_is_go = false;   // it verifies its peers by Go's rules instead of OpenSSL's
  bool has_folder = false;  // its log is in DATA_DIR/NAME
};

// All members are 0 for any other name.
constexpr ReleasedStrategy released_strategy(std::string_view name) {
  if (name == "raft") {
    return {.traits = KVH_TRAIT_PEERS | KVH_TRAIT_ELECTS, .tls_is_go = true, .has_folder = true};
  }
  return {.traits = name == "leader-follower" ? KVH_TRAIT_PEERS : 0};
}

}  // namespace kvhost::support
