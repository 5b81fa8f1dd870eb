// The base class of a provider of keys for encryption at rest. abi/keys.h has the full contract.
//
// Threads:   the host's control thread, or kvctl's main thread.
// Lifetime:  create → load → destruction, at startup and again at every reload.
// Errors:    a failure or an exception in load() rejects the reload, or ends the start.
#pragma once

#include <string>
#include <vector>

#include "kvhost/abi/keys.h"
#include "kvhost/detail/options_probe.hpp"
#include "kvhost/result.hpp"

namespace kvhost {

class KeyProvider {
 public:
  KVHOST_OPTIONS_PROBE(kOptions);

  virtual ~KeyProvider() = default;
  // Returns at least one key of KVH_ENCRYPTION_KEY_BYTES raw bytes, the preferred key first. It may
  // block, but must give up after about 30 s.
  virtual Result<std::vector<std::string>> load() = 0;
};

}  // namespace kvhost
