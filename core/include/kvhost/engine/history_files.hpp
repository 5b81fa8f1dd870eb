// Describes the files in which an engine with Options::history_retention records its changes. A
// closed file never changes, and its name holds everything that links it to its neighbours.
//
// Threads:   values.
// Format:    docs/formats/history.md
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvhost::engine {

struct HistoryFile {
  uint64_t incarnation = 0;  // of the database; see DatabaseIdentity
  // The version of the last write before the file. The file continues one whose `last` is the same.
  uint64_t after = 0;
  // The file's batches have the versions that follow this one. It is above `after` if the versions
  // have jumped. Both then name the same state, and the versions between them belong to lost
  // writes.
  uint64_t start = 0;
  uint64_t last = 0;  // the version of the file's last write, or `after` if it has none
  // No write up to `after` is later than this time, in Unix milliseconds.
  uint64_t after_ms = 0;
  // The time of the last write. In a file without writes, it is the time at which the file closed.
  uint64_t last_ms = 0;
  uint64_t bytes = 0;  // not a part of the name

  bool is_empty() const { return last == after; }
  // The highest version whose state the file describes.
  uint64_t end() const { return is_empty() ? start : last; }

  std::string name() const;
  // Returns nothing unless `name` is that of a closed history file.
  static std::optional<HistoryFile> parse(std::string_view name);

  friend bool operator==(const HistoryFile&, const HistoryFile&) = default;
};

struct ClosedHistory {
  std::string directory;
  // Oldest first. There may be gaps between them, and the engine may delete any of them at any
  // time.
  std::vector<HistoryFile> files;
  // The file that takes the next write. It is empty after a call that has closed its predecessor.
  HistoryFile open;
  // A file closes this long after its first write.
  std::chrono::milliseconds close_interval{0};
};

}  // namespace kvhost::engine
