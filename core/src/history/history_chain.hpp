// The list of a history's files, and the way from a version or a time to a place in one of them.
//
// 1. The files are in the order of their versions, and the last one is open.
// 2. The chain is the longest sequence of newest files in which each continues the one before it.
//    Files before a gap stay in the list for backups, but nothing is read from them.
// 3. The floor is the beginning of the chain.
//
// Threads:   one at a time.
// Errors:    COMPACTED, with the floor in its details.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "history/history_reader.hpp"
#include "kvhost/engine/history_files.hpp"
#include "kvhost/moment.hpp"

namespace kvhost::engine {

class HistoryChain {
 public:
  struct Entry {
    HistoryFile file;
    // About one for each page's worth of bytes. A file of an earlier run gets them when it is read.
    std::vector<HistoryMark> marks;
  };

  // Replaces the list.
  void assign(const std::vector<HistoryFile>& closed, const HistoryFile& open);
  // Adds a new open file. The one that was open stays as a closed file, or is dropped.
  void begin(const HistoryFile& next, bool keeps_open_file);
  // Requires a closed file.
  void erase(const HistoryFile& file);

  Entry& open() { return entries_.back(); }
  const HistoryFile& first() const { return entries_[first_].file; }
  // The oldest closed file, or null.
  const HistoryFile* oldest() const { return entries_.size() > 1 ? &entries_[0].file : nullptr; }
  std::vector<HistoryFile> closed() const;
  std::size_t size() const { return entries_.size(); }
  uint64_t bytes() const { return closed_bytes_ + entries_.back().file.bytes; }

  // The file in which the state at `moment` ends.
  Result<Entry*> find(Moment moment);
  // The file with the first write after `version`, or the open file if there is none yet.
  Result<Entry*> find_next_write(uint64_t version);

 private:
  Result<std::size_t> index_of(Moment moment) const;
  void find_first();

  std::deque<Entry> entries_;
  std::size_t first_ = 0;
  uint64_t closed_bytes_ = 0;
};

// The error for a moment below the floor.
Status below_floor_error(Moment moment, uint64_t floor_version, uint64_t floor_ms);

}  // namespace kvhost::engine
