// A node numbers the snapshots of each connection by itself, so the id that the client hands out
// also names the connection. An old id then cannot read or close a later connection's snapshot.
//
// Threads:   any.
// Errors:    INVALID_ARGUMENT for a snapshot of another connection.
#pragma once

#include <cstdint>

#include "channel.hpp"

namespace kvhost::client {

inline constexpr int kNodeSnapshotBits = 40;

inline uint64_t snapshot_at_node(uint64_t id) {
  return id & ((uint64_t{1} << kNodeSnapshotBits) - 1);
}

inline uint64_t snapshot_id(const Channel& channel, uint64_t at_node) {
  return channel.serial() << kNodeSnapshotBits | at_node;
}

// The id 0 means no snapshot.
inline Status check_snapshot(const Channel& channel, uint64_t id) {
  if (id == 0 || id == snapshot_id(channel, snapshot_at_node(id))) return {};
  return {StatusCode::INVALID_ARGUMENT,
          "the snapshot is unknown, or was lost when the client changed its connection"};
}

}  // namespace kvhost::client
