// A member's own part in its replacement. rejoin_desk.hpp explains the protocol.
//
// Threads:   look() on one, which may wait for the disk; the rest on any.
// Lifetime:  borrows its parts.
// Errors:    if the member cannot replace itself, the node is stopped with a CORRUPTION.
#pragma once

#include <optional>
#include <string>

#include "kvhost/detail/mutex.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/monitored_node.hpp"
#include "kvhost/healing/rejoin_files.hpp"
#include "kvhost/healing/report_board.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

// What the start of a node has found.
struct RejoinStart {
  // Not empty: the data is corrupt for this reason, and the node runs on a scratch directory.
  std::string corruption;
  uint64_t cluster = 0;  // of the corrupt data, if its pulse is readable
  // The node has moved its files aside, and has yet to join.
  std::optional<RejoinMarker> marker;
};

// How a node ends that has stopped itself.
struct RejoinEnd {
  bool restarts = false;
  Status failure;
};

// What the configuration says about a node whose start has failed with a CORRUPTION.
struct CorruptStart {
  std::string data_dir;
  std::string strategy;
  std::string cause;
  std::string obstacle;  // as in Rejoiner::Parts
  bool has_peers = false;
};
// How that node starts on its scratch directory, or the error with which it exits instead.
Result<RejoinStart> start_on_scratch(engine::FileSystem& files, const CorruptStart& start);

class Rejoiner {
 public:
  struct Parts {
    engine::FileSystem& files;
    std::string data_dir;  // never the scratch directory
    std::string strategy;
    ReportBoard& board;
    engine::Logger& log;
    // Why the configuration or the strategy rules a replacement out, or nothing.
    std::string obstacle;
    MonitoredNode& node;
  };
  Rejoiner(Parts parts, RejoinStart start);

  // Takes the node out of its cluster, and asks the leader.
  void ask(const std::string& cause);
  // `ticket` is the one that the file HEALING holds. Unless `may_ask`, a rollback begins no
  // replacement.
  void look(const Ordering& ordering, const PeerReports& peers, uint64_t ticket, bool may_ask);

  // Whether the node's data is not to be used.
  bool asks() const;
  // Whether it began this run empty, in the place of a member.
  bool starts_empty() const { return starts_empty_; }
  // Why the node replaces itself and what it waits for, or nothing.
  std::string state() const;
  RejoinEnd end() const;

 private:
  void look_while_asking(const std::string& cause, const RejoinAnswer* answer);
  void look_while_joining(const Ordering& ordering, const RejoinAnswer* answer, uint64_t ticket);
  void stop(RejoinEnd end);
  uint64_t cluster() const {
    return old_cluster_ != 0 ? old_cluster_ : with_.board.memory().cluster;
  }

  const Parts with_;
  const bool starts_empty_;
  const uint64_t old_cluster_;
  bool is_stopping_ = false;
  bool has_checked_files_ = false;
  mutable detail::Mutex mutex_;
  std::optional<RejoinMarker> marker_ KVHOST_GUARDED_BY(mutex_);
  std::string cause_ KVHOST_GUARDED_BY(mutex_);
  std::string awaited_ KVHOST_GUARDED_BY(mutex_);
  RejoinEnd end_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::host
