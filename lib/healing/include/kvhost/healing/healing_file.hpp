// DATA_DIR/HEALING: what a member must remember beyond its pulse.
//
// Release 0.5.0 ignores the file, and may meanwhile outdate it. The file therefore names the runs
// of the pulse that it belongs to, and is void after any other run.
//
// Threads:   one.
// Lifetime:  borrows the file system.
// Errors:    those of SlotFile. A file without an intact slot counts as missing.
// Format:    docs/formats/pulse.md
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "kvhost/healing/slot_file.hpp"

namespace kvhost::host {

inline constexpr const char* kHealingFile = "HEALING";

struct HealingNotes {
  // The log has had this index committed and synced.
  uint64_t log_index = 0;
  // The member knows that its disk was rolled back.
  bool has_stopped = false;
  // The members whose data has differed, each with the id of its directory.
  std::map<std::string, uint64_t> differing;
  // As in RejoinRequest. It alone outlasts a change of the cluster number.
  uint64_t ticket = 0;

  friend bool operator==(const HealingNotes&, const HealingNotes&) = default;
};

class HealingFile {
 public:
  // `last_run` is the latest one in the file PULSE, or 0, and `run` is the present one.
  static Result<HealingFile> open(engine::FileSystem& files, std::string data_dir,
                                  uint64_t last_run, uint64_t run);

  // As open() found them. None if the file was missing or void.
  const std::optional<HealingNotes>& found() const { return found_; }
  // Does nothing if this run has stored the same. Call it before the pulse stores a new run.
  Status store(const HealingNotes& notes);
  bool holds(const HealingNotes& notes) const { return stored_ == notes; }

 private:
  HealingFile(SlotFile file, uint64_t last_run, uint64_t run)
      : file_(std::move(file)), last_run_(last_run), run_(run) {}

  SlotFile file_;
  uint64_t last_run_;
  uint64_t run_;
  std::optional<uint64_t> count_;  // of the newer slot
  std::optional<HealingNotes> found_;
  std::optional<HealingNotes> stored_;
};

}  // namespace kvhost::host
