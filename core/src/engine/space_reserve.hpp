// Space that is kept back on a disk that is getting full, as a file of zeros: when the disk is full
// it is given up, so that flushes and compactions can go on and make room. Writes resume only when
// it could be made again. With Options::min_free_bytes it is given up earlier, and an alarm takes
// the place of that refusal. On the operating system's file system, a ReserveFile keeps the released
// space from other programs.
//
// Threads:   alarm() any; the rest one (the maintenance thread).
// Errors:    NO_SPACE: the disk has no room for it; others of the file system.
// Files:     RESERVE in the database's directory. What it holds means nothing.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "file/reserve_file.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/engine/options.hpp"

namespace kvhost::engine {

class SpaceReserve {
 public:
  SpaceReserve(FileSystem& files, const std::string& directory, const Options& options,
               Logger& logger);

  // Takes in what an earlier process left.
  void adopt();
  // Makes the reserve when free space gets scarce and there is none yet. Raises and clears the
  // alarm.
  void keep();
  // Gives it up.
  void release();
  // Makes it again, if it was given up. NO_SPACE while there is no room, unless the alarm
  // protects the space.
  Status restore();
  // NO_SPACE while the free space is needed for deletes; otherwise OK.
  Status alarm() const;

  bool is_held() const { return is_held_; }

 private:
  Status make();
  // Whether `free` leaves `margin` bytes beside the reserve.
  bool leaves(uint64_t free, uint64_t margin) const;
  void raise_alarm();

  FileSystem& files_;
  const std::string directory_;
  const std::string path_;
  const uint64_t bytes_;
  const uint64_t min_free_bytes_;
  // Less free space counts as getting full.
  const uint64_t scarce_bytes_;
  Logger& logger_;
  std::optional<ReserveFile> file_;
  std::atomic<bool> is_alarmed_{false};
  bool is_held_ = false;
  bool was_released_ = false;
  bool has_told_ = false;
};

}  // namespace kvhost::engine
