// Calls a key provider and validates its answer, for the host and for the test kit alike.
//
// Threads:   as the slot `load` in abi/keys.h.
// Errors:    the provider's own, or PLUGIN_ERROR if it sent no key or one of the wrong size.
#pragma once

#include <string>
#include <vector>

#include "kvhost/abi/keys.h"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/result.hpp"

namespace kvhost::detail {

inline Result<std::vector<std::string>> load_keys(const kvh_keys* table, void* self) {
  std::vector<std::string> keys;
  const auto keep = [](void* ctx, kvh_bytes key) noexcept -> int32_t {
    return guarded(nullptr, "load", [&]() -> int32_t {
      static_cast<std::vector<std::string>*>(ctx)->emplace_back(to_view(key));
      return KVH_OK;
    });
  };
  kvh_error error = make_error();
  const int32_t code = table->load(self, {keep, &keys}, &error);
  if (code != KVH_OK) return read_status(code, &error);
  if (keys.empty()) return Status(StatusCode::PLUGIN_ERROR, "load returned no key");
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (keys[i].size() == KVH_ENCRYPTION_KEY_BYTES) continue;
    return Status(StatusCode::PLUGIN_ERROR,
                  "key " + std::to_string(i + 1) + " has " + std::to_string(keys[i].size()) +
                      " bytes; load must return 32 raw bytes for each key, not their encoding");
  }
  return keys;
}

}  // namespace kvhost::detail
