// What a node's replication strategy knows about its cluster. All code outside a strategy decides
// by this view. Its members are those of kvh_view, except that an older strategy may leave some
// out.
//
// Threads:   values.
// Lifetime:  they own their strings.
// Errors:    none. A status that does not parse reports nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvhost::support {

struct ViewPeer {
  std::string id;
  std::string address;
  std::string instance;
  std::string problem;
  std::string vote = "counts";  // or "joining" or "never"
  std::optional<bool> connected;
  uint64_t match_index = 0;
  std::optional<uint64_t> lag;

  bool is_voter() const { return vote == "counts"; }
};

struct ClusterView {
  std::string membership = "member";  // or "waiting", "removed" or "refused"
  std::string cluster;
  std::optional<std::string> leader;  // absent if the strategy names no leaders
  std::string address;
  std::string instance;
  std::optional<uint64_t> term;
  std::optional<std::string> term_text;  // of an older strategy whose terms are not numbers
  std::optional<uint64_t> last_index;
  std::optional<uint64_t> last_term;  // absent before ABI 1.5
  uint64_t erased_through = 0;        // only for the host; the status section omits it
  uint64_t last_batch_index = 0;
  std::optional<uint64_t> commit_index;
  std::optional<uint64_t> leader_commit_index;
  uint64_t write_quorum = 0;
  bool lacks_quorum = false;
  std::string obstacle;
  bool serves_reads = false;
  std::string corruption;
  std::optional<bool> has_failed;  // an older strategy has stopped working for good
  // An older strategy may have peers without listing them.
  bool is_alone = false;
  std::vector<ViewPeer> peers;

  bool describes_log() const { return membership == "member" || membership == "removed"; }
  bool is_expelled() const { return membership == "removed" || membership == "refused"; }
  // A follower may still name a leader to which it has lost its connection.
  bool is_cut_off_from_leader() const;
};

// Derives the view of a strategy, or of a node, that predates ABI 1.3 from the strategy's JSON.
ClusterView view_from_status(std::string_view status, std::string_view node_id);

// The names of KVH_TRAIT_… in the status section.
std::vector<std::string> trait_names(uint64_t traits);

}  // namespace kvhost::support
