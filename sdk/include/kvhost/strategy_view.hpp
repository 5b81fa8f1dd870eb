// What a replication strategy knows about its cluster. kvh_view in abi/replication.h explains how
// the host uses each member.
//
// Threads:   values.
// Lifetime:  they own their strings.
// Errors:    none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/abi/replication.h"
#include "kvhost/detail/boundary.hpp"

namespace kvhost {

struct StrategyView {
  struct Peer {
    std::string id = {};
    std::string address = {};
    bool is_connected = false;
    uint32_t vote = KVH_VOTE_COUNTS;
    uint64_t match_index = 0;
    std::string instance = {};
    std::string problem = {};
  };

  uint32_t membership = KVH_MEMBERSHIP_MEMBER;
  std::string cluster = {};
  std::string leader = {};
  std::string address = {};
  std::string instance = {};
  uint64_t term = 0;
  uint64_t last_index = 0;
  uint64_t last_batch_index = 0;
  uint64_t commit_index = 0;
  std::optional<uint64_t> leader_commit_index = {};
  uint64_t write_quorum = 0;
  bool lacks_quorum = false;
  std::string obstacle = {};
  bool serves_reads = false;
  std::string corruption = {};
  std::vector<Peer> peers = {};
  uint64_t last_term = 0;
  uint64_t erased_through = 0;
};

namespace detail {

inline void send_view(kvh_view_sink sink, const StrategyView& view) {
  std::vector<kvh_view_peer> peers;
  peers.reserve(view.peers.size());
  for (const StrategyView::Peer& peer : view.peers) {
    peers.push_back({.id = to_bytes(peer.id),
                     .address = to_bytes(peer.address),
                     .instance = to_bytes(peer.instance),
                     .problem = to_bytes(peer.problem),
                     .vote = peer.vote,
                     .is_connected = peer.is_connected ? 1U : 0U,
                     .match_index = peer.match_index});
  }
  const kvh_view raw{.size = sizeof(kvh_view),
                     .membership = view.membership,
                     .flags = (view.lacks_quorum ? KVH_VIEW_LACKS_QUORUM : 0U) |
                              (view.serves_reads ? KVH_VIEW_SERVES_READS : 0U) |
                              (view.leader_commit_index ? KVH_VIEW_TRACKS_LEADER_COMMIT : 0U),
                     .cluster = to_bytes(view.cluster),
                     .leader = to_bytes(view.leader),
                     .address = to_bytes(view.address),
                     .instance = to_bytes(view.instance),
                     .term = view.term,
                     .last_index = view.last_index,
                     .last_batch_index = view.last_batch_index,
                     .commit_index = view.commit_index,
                     .leader_commit_index = view.leader_commit_index.value_or(0),
                     .write_quorum = view.write_quorum,
                     .obstacle = to_bytes(view.obstacle),
                     .corruption = to_bytes(view.corruption),
                     .peers = peers.data(),
                     .peer_count = peers.size(),
                     .peer_stride = sizeof(kvh_view_peer),
                     .last_term = view.last_term,
                     .erased_through = view.erased_through};
  sink.fn(sink.ctx, &raw);
}

// Returns nothing if the sizes in `raw` are invalid.
inline std::optional<StrategyView> copy_view(const kvh_view& raw) {
  if (!KVH_COVERS(&raw, kvh_view, peer_stride)) return std::nullopt;
  if (raw.peer_count != 0 &&
      (raw.peers == nullptr || raw.peer_stride < KVH_SIZE_TO(kvh_view_peer, match_index))) {
    return std::nullopt;
  }
  const auto text = [](kvh_bytes bytes) { return std::string(to_view(bytes)); };
  StrategyView view{.membership = raw.membership,
                    .cluster = text(raw.cluster),
                    .leader = text(raw.leader),
                    .address = text(raw.address),
                    .instance = text(raw.instance),
                    .term = raw.term,
                    .last_index = raw.last_index,
                    .last_batch_index = raw.last_batch_index,
                    .commit_index = raw.commit_index,
                    .write_quorum = raw.write_quorum,
                    .lacks_quorum = (raw.flags & KVH_VIEW_LACKS_QUORUM) != 0,
                    .obstacle = text(raw.obstacle),
                    .serves_reads = (raw.flags & KVH_VIEW_SERVES_READS) != 0,
                    .corruption = text(raw.corruption)};
  if ((raw.flags & KVH_VIEW_TRACKS_LEADER_COMMIT) != 0) {
    view.leader_commit_index = raw.leader_commit_index;
  }
  if (KVH_COVERS(&raw, kvh_view, last_term)) view.last_term = raw.last_term;
  if (KVH_COVERS(&raw, kvh_view, erased_through)) view.erased_through = raw.erased_through;
  for (uint64_t i = 0; i < raw.peer_count; ++i) {
    const kvh_view_peer peer = strided(raw.peers, raw.peer_stride, i);
    view.peers.push_back({.id = text(peer.id),
                          .address = text(peer.address),
                          .is_connected = peer.is_connected != 0,
                          .vote = peer.vote,
                          .match_index = peer.match_index,
                          .instance = text(peer.instance),
                          .problem = text(peer.problem)});
  }
  return view;
}

// Fails with NOT_SUPPORTED if the strategy has no view, and otherwise with PLUGIN_ERROR.
inline Result<StrategyView> ask_for_view(const kvh_replication* table, void* self) {
  std::optional<StrategyView> view;
  const auto keep = [](void* ctx, const kvh_view* raw) noexcept {
    if (raw == nullptr) return;
    swallowed([&] { *static_cast<std::optional<StrategyView>*>(ctx) = copy_view(*raw); });
  };
  const int32_t code =
      KVH_HAS(table, kvh_replication, view) ? table->view(self, {keep, &view}) : KVH_NOT_SUPPORTED;
  if (code == KVH_NOT_SUPPORTED) return Status(StatusCode::NOT_SUPPORTED, "it has no view");
  if (code != KVH_OK || !view) return Status(StatusCode::PLUGIN_ERROR, "it returned no valid view");
  return std::move(*view);
}

}  // namespace detail
}  // namespace kvhost
