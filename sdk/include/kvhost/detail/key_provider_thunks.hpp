// The C table of a key provider, filled for one C++ class.
//
// Threads:   as key_provider.hpp.
// Lifetime:  the table lives as long as the library.
#pragma once

#include <string>
#include <vector>

#include "kvhost/detail/thunks.hpp"
#include "kvhost/key_provider.hpp"

namespace kvhost::detail {

template <typename T>
struct KeyProviderThunks {
  static int32_t load(void* self, kvh_bytes_sink sink, kvh_error* error) noexcept {
    return guarded(error, "load", [&]() -> int32_t {
      KeyProvider& provider = Instance<T>::of(self);
      const Result<std::vector<std::string>> keys = provider.load();
      if (!keys) return write_status(error, keys.error());
      // An empty key reaches the host too, which reports its size.
      for (const std::string& key : *keys) sink.fn(sink.ctx, to_bytes(key));
      return KVH_OK;
    });
  }
  static constexpr kvh_keys kTable = {sizeof(kvh_keys), 0, &load};
};

}  // namespace kvhost::detail
