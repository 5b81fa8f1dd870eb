// The reply to a lease request: a sequence of leases.
//
// Threads:   pure functions.
// Errors:    PROTOCOL_ERROR names the field and its offset.
// Format:    docs/protocols/tcp.md
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "kvhost/lease.hpp"

namespace kvhost::tcp {

inline void append_lease(std::string& payload, const kvh_lease& lease) {
  ByteWriter writer(payload);
  writer.i64(lease.id);
  writer.u64(lease.ttl_ms);
  writer.u64(lease.remaining_ms);
  writer.u32(static_cast<uint32_t>(lease.key_count));
  for (const kvh_lease_key& one : std::span(lease.keys, lease.key_count)) {
    writer.u32(one.space);
    writer.counted32(detail::to_view(one.key));
  }
}

inline Result<std::vector<LeaseInfo>> decode_leases(std::string_view payload) {
  constexpr uint64_t kShortestKeyBytes = 8;
  std::vector<LeaseInfo> leases;
  ByteReader reader(payload);
  while (reader.ok() && reader.left() != 0) {
    leases.push_back({reader.i64("lease"), reader.u64("ttl"), reader.u64("remaining time")});
    for (uint32_t left = reader.count("key count", kShortestKeyBytes); left > 0 && reader.ok();
         --left) {
      leases.back().keys.push_back({reader.u32("space"), std::string(reader.counted32("key"))});
    }
  }
  KVHOST_TRY(reader.finish("lease reply"));
  return leases;
}

}  // namespace kvhost::tcp
