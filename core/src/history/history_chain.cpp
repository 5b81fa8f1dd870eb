#include "history/history_chain.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "kvhost/time_text.hpp"

namespace kvhost::engine {
namespace {

Status compacted(const std::string& message, uint64_t floor_version, uint64_t floor_ms) {
  return Status(StatusCode::COMPACTED, message)
      .with(KVH_DETAIL_FLOOR_VERSION, std::to_string(floor_version))
      .with(KVH_DETAIL_FLOOR_MS, std::to_string(floor_ms));
}

Status lost_write_error(uint64_t version, const HistoryFile& jump) {
  return compacted("version " + std::to_string(version) +
                       " may belong to a write that was lost in a crash or a restore; the versions "
                       "jump from " +
                       std::to_string(jump.after) + " to " + std::to_string(jump.start),
                   jump.start, jump.after_ms);
}

bool continues(const HistoryFile& earlier, const HistoryFile& later) {
  return earlier.last == later.after && earlier.end() <= later.start;
}

}  // namespace

Status below_floor_error(Moment moment, uint64_t floor_version, uint64_t floor_ms) {
  const std::string asked =
      moment.is_time() ? utc_time_text(moment.value) : "version " + std::to_string(moment.value);
  return compacted(asked + " is older than this node's history, which begins at version " +
                       std::to_string(floor_version) + " (" + utc_time_text(floor_ms) + ")",
                   floor_version, floor_ms);
}

void HistoryChain::assign(const std::vector<HistoryFile>& closed, const HistoryFile& open) {
  entries_.clear();
  closed_bytes_ = 0;
  for (const HistoryFile& file : closed) {
    entries_.push_back({file, {}});
    closed_bytes_ += file.bytes;
  }
  entries_.push_back({open, {}});
  find_first();
}

void HistoryChain::begin(const HistoryFile& next, bool keeps_open_file) {
  if (keeps_open_file) {
    const uint64_t bytes = open().file.bytes;
    entries_.push_back({next, {}});
    closed_bytes_ += bytes;
  } else {
    open() = {next, {}};
  }
  find_first();
}

void HistoryChain::erase(const HistoryFile& file) {
  const auto found = std::ranges::find(entries_, file, &Entry::file);
  KVHOST_ASSERT(found < entries_.end() - 1, "a history file that is not closed is erased");
  closed_bytes_ -= found->file.bytes;
  entries_.erase(found);
  find_first();
}

void HistoryChain::find_first() {
  first_ = entries_.size() - 1;
  while (first_ > 0 && continues(entries_[first_ - 1].file, entries_[first_].file)) --first_;
}

std::vector<HistoryFile> HistoryChain::closed() const {
  std::vector<HistoryFile> files;
  for (std::size_t i = 0; i + 1 < entries_.size(); ++i) files.push_back(entries_[i].file);
  return files;
}

Result<std::size_t> HistoryChain::index_of(Moment moment) const {
  const uint64_t value = moment.value;
  if (value < (moment.is_time() ? first().after_ms : first().after)) {
    return below_floor_error(moment, first().start, first().after_ms);
  }
  const auto begins_before = [&](const Entry& entry) {
    return (moment.is_time() ? entry.file.after_ms : entry.file.start) <= value;
  };
  const auto second = entries_.begin() + static_cast<std::ptrdiff_t>(first_) + 1;
  const auto next = std::partition_point(second, entries_.end(), begins_before);
  const HistoryFile& file = std::prev(next)->file;
  if (!moment.is_time()) {
    if (value > file.after && value < file.start) return lost_write_error(value, file);
    if (value > file.end() && next != entries_.end()) return lost_write_error(value, next->file);
  }
  return static_cast<std::size_t>(next - entries_.begin()) - 1;
}

Result<HistoryChain::Entry*> HistoryChain::find(Moment moment) {
  KVHOST_TRY_ASSIGN(const std::size_t index, index_of(moment));
  return &entries_[index];
}

Result<HistoryChain::Entry*> HistoryChain::find_next_write(uint64_t version) {
  KVHOST_TRY_ASSIGN(std::size_t index, index_of(Moment::of_version(version)));
  while (index + 1 < entries_.size() && entries_[index].file.last <= version) ++index;
  return &entries_[index];
}

}  // namespace kvhost::engine
