#include "history/later_removals.hpp"

#include <utility>

#include "history/change_reader.hpp"

namespace kvhost::kvctl {
namespace {

void raise_end(std::optional<std::string>& end, const std::optional<std::string>& other) {
  if (end && (!other || other > end)) end = other;
}

}  // namespace

LaterRemovals::LaterRemovals(const Interval& interval, client::Range range, std::size_t most_bytes)
    : later_(interval), range_(std::move(range)), most_bytes_(most_bytes) {
  later_.since = interval.until;
  later_.until = interval.present.version;
  if (later_.since == later_.until) known_end_.reset();
}

Result<bool> LaterRemovals::contains(const std::string& key) {
  if (known_end_ && key >= *known_end_) KVHOST_TRY(load(key));
  for (auto first = removals_.begin(); first != removals_.end() && first->first <= key;) {
    raise_end(covered_end_, first->second);
    first = removals_.erase(first);
  }
  return !covered_end_ || key < *covered_end_;
}

Status LaterRemovals::load(const std::string& first_key) {
  const auto bytes_of = [](const std::string& start) { return 2 * start.size() + 160; };
  range_.start = first_key;
  removals_.clear();
  known_end_.reset();
  KVHOST_TRY_ASSIGN(ChangeReader changes, ChangeReader::open(later_, range_, false));
  for (std::size_t bytes = 0;; changes.skip()) {
    KVHOST_TRY(changes.fill());
    const client::Event* const event = changes.next();
    if (event == nullptr) return {};
    if (event->type == EventType::kPut && event->expires_at_ms == 0) continue;
    if (known_end_ && event->key >= *known_end_) continue;
    const auto [removal, is_new] = removals_.try_emplace(event->key, event->key + '\0');
    if (event->type == EventType::kDeleteRange) raise_end(removal->second, event->end);
    if (is_new) bytes += bytes_of(event->key);
    while (bytes > most_bytes_ && removals_.size() > 1) {
      known_end_ = removals_.extract(std::prev(removals_.end())).key();
      bytes -= bytes_of(*known_end_);
    }
  }
}

}  // namespace kvhost::kvctl
