// The kvh_shard of FakeStore. A service can enable routing, but the store stays unsharded, and
// every operation that moves slots fails with NOT_SUPPORTED.
//
// Threads:   any.
#pragma once

#include "kvhost/abi/shard.h"
#include "kvhost/detail/boundary.hpp"

namespace kvhost::testing {

inline const kvh_shard* fake_shard_table() {
  static constexpr auto kRefuse = [](kvh_error* error) noexcept {
    return detail::write_error(error, KVH_NOT_SUPPORTED, "the test store cannot move slots");
  };
  static constexpr kvh_shard kTable{
      sizeof(kvh_shard),
      0,
      nullptr,
      [](void*, kvh_bytes, uint32_t, kvh_error*) noexcept -> int32_t { return KVH_OK; },
      [](void*, kvh_bytes) noexcept {},
      [](void*, const kvh_slots*, uint32_t, const kvh_range*, uint64_t, kvh_op_sink, kvh_bytes_sink,
         uint32_t*, kvh_error* error) noexcept { return kRefuse(error); },
      [](void*, const kvh_slots*, uint64_t*, uint64_t, kvh_op_sink, uint64_t*,
         kvh_error* error) noexcept { return kRefuse(error); },
      [](void*, const kvh_op*, uint64_t, uint64_t, const kvh_condition*, uint64_t, uint64_t,
         uint64_t, kvh_result_sink, kvh_error* error) noexcept { return kRefuse(error); },
      [](void*, kvh_bytes) noexcept {}};
  return &kTable;
}

}  // namespace kvhost::testing
