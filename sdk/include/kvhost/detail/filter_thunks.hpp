// The C table of a filter, filled for one C++ class.
//
// Threads:   as filter.hpp.
// Lifetime:  the table lives as long as the library.
#pragma once

#include "kvhost/detail/thunks.hpp"
#include "kvhost/filter.hpp"

namespace kvhost::detail {

template <typename T>
struct FilterThunks {
  static WriteFilter& filter_of(void* self) { return Instance<T>::of(self); }
  static int32_t check_write(void* self, const kvh_filtered_write* write,
                             kvh_error* error) noexcept {
    return guarded(error, "check_write", [&] {
      return write_status(error, filter_of(self).check_write(FilteredWrite(*write)));
    });
  }
  static int32_t list_limits(void* self, kvh_limit_sink sink) noexcept {
    return guarded(nullptr, "limits", [&]() -> int32_t {
      for (const FilterLimit& one : filter_of(self).limits()) {
        const kvh_limit raw{.size = sizeof(kvh_limit),
                            .reserved = 0,
                            .scope = to_bytes(one.scope),
                            .name = to_bytes(one.name),
                            .unit = to_bytes(one.unit),
                            .used = one.used.value_or(KVH_LIMIT_USE_UNKNOWN),
                            .limit = one.limit};
        sink.fn(sink.ctx, &raw);
      }
      return KVH_OK;
    });
  }
  static constexpr kvh_filter kTable = {sizeof(kvh_filter), 0, &check_write, &list_limits};
};

}  // namespace kvhost::detail
