// Keeps DATA_DIR/PULSE beating, and that file and DATA_DIR/HEALING in step with the report board.
//
// Threads:   step() on one, which may hang on the disk; the other methods on any.
// Lifetime:  borrows its parts.
// Errors:    start() fails if a file cannot be read. A write that fails is logged and repeated.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "kvhost/detail/mutex.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/monitored_node.hpp"
#include "kvhost/healing/report_board.hpp"

namespace kvhost::host {

class Pulse {
 public:
  struct Parts {
    ReportBoard& board;
    engine::Logger& log;
    MonitoredNode& node;
    bool is_lossy = false;
  };
  // When it returns, the board has the file's memory and, unless a write has failed, this run.
  static Result<std::unique_ptr<Pulse>> start(engine::FileSystem& files,
                                              const std::string& data_dir, Parts parts);

  // Beats if that is due. Call it four times a second.
  void step();
  // Stores the board's memory a last time.
  void close();

  // The board learns of it after the next beat, so a crash cannot bring a withdrawn member back.
  void withdraw() { must_withdraw_ = true; }
  // From now on the applied index is recorded. Returns the index that the log must reach.
  uint64_t watch_log();
  // The ticket of a replacement, once it is durable.
  uint64_t stored_ticket() const { return stored_ticket_; }
  // Empty if the last write has succeeded.
  std::string failure() const;

 private:
  Pulse(PulseFile file, HealingFile notes, Parts parts)
      : with_(parts), file_(std::move(file)), notes_file_(std::move(notes)) {}
  void beat(const kvh_position& applied);
  Status store_notes(const kvh_position& applied, bool has_moved);

  const Parts with_;
  PulseFile file_;
  HealingFile notes_file_;
  PulseMemory stored_;
  HealingNotes noted_;  // what the last beat has tried to store
  int64_t beaten_ms_ = with_.node.steady_ms();
  int64_t written_ms_ = beaten_ms_;  // when the applied index last rose
  uint64_t index_ = 0;
  std::atomic<bool> must_withdraw_{false};
  std::atomic<bool> watches_log_{false};
  std::atomic<uint64_t> stored_ticket_{0};
  mutable detail::Mutex mutex_;
  std::string failure_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::host
