// Copies the node's closed history files to one target, and removes those that no backup needs. It
// has a thread of its own, so that a long backup does not hold up the history.
//
// 1. Nothing is written unless the target has this node's marker, and nothing is removed unless the
//    node's data is current. A node changes only its own folder.
// 2. A mark is written after the files that lead to it, and the marks before it are removed last.
// 3. Each round starts from what the target holds, so it repairs whatever a kill has left.
// 4. While the target has writes that a rollback undid, no mark is written and every file is kept,
//    so that a restore can find the contradiction.
//
// Threads:   start() and stop() on the control thread; the others on any thread.
// Lifetime:  borrows the schedule of the same place.
// Errors:    a failed round is logged and counted, and also returned.
#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "schedule.hpp"

namespace kvhost::backup {

class Archiver {
 public:
  // `kind` is the name of the target's option, and the label of `reach`.
  Archiver(Schedule& schedule, std::string kind, Family reach, std::unique_ptr<NodeLink> link,
           std::unique_ptr<Target> target, TargetState state)
      : schedule_(schedule),
        kind_(std::move(kind)),
        reach_family_(reach),
        link_(std::move(link)),
        target_(std::move(target)),
        state_(std::move(state)) {}
  Archiver(const Archiver&) = delete;
  Archiver& operator=(const Archiver&) = delete;
  ~Archiver() { reach_.retire(); }

  Status start();
  void stop();
  NodeLink& link() { return *link_; }

  // Succeeds only if the target can then restore every write that was acknowledged before.
  Status copy_now();
  // How far the target can restore. It is empty on a node without a retention.
  boost::json::object progress() const;
  // Why the latest round failed, or an empty string.
  std::string problem() const;

 private:
  struct Round;

  void follow_history();
  Status copy();
  Status find_abandoned(Round& round, const ScheduledBackups& backups);
  Status copy_files(Round& round);
  Status write_mark(Round& round, const std::string& name);
  Status prune(const Round& round);

  Schedule& schedule_;
  const std::string kind_;
  const Family reach_family_;
  const std::unique_ptr<NodeLink> link_;
  const std::unique_ptr<Target> target_;
  const TargetState state_;
  std::mutex round_mutex_;

  mutable std::mutex mutex_;
  std::optional<std::chrono::milliseconds> interval_;  // once the node has reported a history
  Series reach_;
  HistoryName mark_;
  std::string problem_;
  std::thread thread_;
};

}  // namespace kvhost::backup
