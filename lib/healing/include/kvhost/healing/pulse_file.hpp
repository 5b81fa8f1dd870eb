// DATA_DIR/PULSE: a counter that only rises, and what this node has seen of its peers' counters.
//
// The file has two slots, which are written in turn. Only the older one is reported to the peers.
// No crash, and no corruption of one slot, can take the file back behind a reported count, so a
// lower count proves that the disk was rolled back.
//
// Threads:   one.
// Lifetime:  borrows the file system.
// Errors:    FORMAT_UNSUPPORTED, CORRUPTION if the count cannot rise, and those of the file system.
//            A file without an intact slot counts as missing.
// Format:    docs/formats/pulse.md
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "kvhost/healing/health_report.hpp"
#include "kvhost/healing/slot_file.hpp"

namespace kvhost::host {

inline constexpr const char* kPulseFile = "PULSE";

// The latest state in which a peer was seen.
struct Witnessed {
  PulseMark mark;
  bool is_refused = false;

  friend bool operator==(const Witnessed&, const Witnessed&) = default;
};
using WitnessedPeers = std::map<std::string, Witnessed, std::less<>>;

// What holds for as long as the directory stays in one cluster.
struct PulseMemory {
  uint64_t cluster = 0;
  uint64_t joined_at = 0;
  bool is_withdrawn = false;
  bool may_be_lossy = false;
  WitnessedPeers peers;

  friend bool operator==(const PulseMemory&, const PulseMemory&) = default;
};

class PulseFile {
 public:
  // Begins a new run, which only beat() stores.
  static Result<PulseFile> open(engine::FileSystem& files, std::string data_dir,
                                const std::function<uint64_t()>& random_id = random_health_id);

  // As open() found it. None if the file was missing.
  const std::optional<PulseMemory>& found() const { return found_; }
  // The ids of the latest run that open() has found, or 0, and of this one.
  uint64_t last_run() const { return runs_.size() < 2 ? 0 : runs_[runs_.size() - 2].id; }
  uint64_t run() const { return runs_.back().id; }
  // Raises the count durably. After a failure, it may be called again.
  Status beat(const PulseMemory& memory);
  // None while the file does not exist.
  const std::optional<PulseMark>& reportable() const { return older_; }
  // Whether the reportable mark lacks this run or this place in the cluster.
  bool lags(const PulseMemory& memory) const {
    return !older_ || older_->runs != runs_ || older_->joined_at != memory.joined_at;
  }

 private:
  explicit PulseFile(SlotFile file) : file_(std::move(file)) {}

  SlotFile file_;
  std::optional<PulseMemory> found_;
  uint64_t directory_ = 0;
  std::vector<PulseRun> runs_;
  std::optional<PulseMark> newer_;
  std::optional<PulseMark> older_;
};

}  // namespace kvhost::host
