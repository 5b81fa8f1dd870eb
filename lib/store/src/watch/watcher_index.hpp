// Finds the watchers whose ranges overlap a change, in logarithmic time plus the matches. It is an
// interval tree laid over a sorted vector: the middle of each span is the root of that span.
//
// Threads:   the dispatcher's.
// Lifetime:  shares its watchers.
#pragma once

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "watch/watcher.hpp"

namespace kvhost::host {

class WatcherIndex {
 public:
  using WatcherRef = std::shared_ptr<Watcher>;

  const std::vector<WatcherRef>& all() const { return watchers_; }
  void insert(const WatcherRef& watcher) {
    const auto start_of_ref = [](const WatcherRef& one) { return start_of(*one); };
    watchers_.insert(std::ranges::upper_bound(watchers_, start_of(*watcher), {}, start_of_ref),
                     watcher);
    highest_ends_.clear();
  }
  void erase_closed() {
    if (std::erase_if(watchers_, [](const WatcherRef& one) { return one->is_closed(); }) != 0) {
      highest_ends_.clear();
    }
  }

  // Calls `visit(const WatcherRef&)` for every watcher that `change` concerns. For a range delete
  // it also visits those that begin exactly at the range's end.
  template <typename Visit>
  void find(const engine::Change& change, const Visit& visit) {
    if (highest_ends_.size() != watchers_.size()) {
      highest_ends_.resize(watchers_.size());
      compute_ends(0, watchers_.size());
    }
    const Bound first{change.space, change.key};
    const bool is_range = change.type == engine::OpType::kDeleteRange;
    search(0, watchers_.size(), first,
           !is_range        ? first
           : change.has_end ? Bound{change.space, change.value}
                            : Bound{change.space + uint64_t{1}, {}},
           visit);
  }

 private:
  using Bound = std::pair<uint64_t, std::string_view>;  // a key space and a key
  static Bound start_of(const Watcher& watcher) { return {watcher.space, watcher.range.start}; }
  static Bound end_of(const Watcher& watcher) {
    return watcher.range.end ? Bound{watcher.space, *watcher.range.end}
                             : Bound{watcher.space + uint64_t{1}, {}};
  }

  Bound compute_ends(std::size_t begin, std::size_t end) {
    if (begin == end) return {};
    const std::size_t middle = (begin + end) / 2;
    return highest_ends_[middle] =
               std::max({end_of(*watchers_[middle]), compute_ends(begin, middle),
                         compute_ends(middle + 1, end)});
  }
  template <typename Visit>
  void search(std::size_t begin, std::size_t end, const Bound& first, const Bound& last,
              const Visit& visit) const {
    while (begin != end) {
      const std::size_t middle = (begin + end) / 2;
      if (highest_ends_[middle] <= first) return;
      const WatcherRef& watcher = watchers_[middle];
      if (last < start_of(*watcher)) {
        end = middle;
        continue;
      }
      search(begin, middle, first, last, visit);
      if (first < end_of(*watcher)) visit(watcher);
      begin = middle + 1;
    }
  }

  std::vector<WatcherRef> watchers_;  // by the start of their range
  std::vector<Bound> highest_ends_;   // of each subtree; empty after a change
};

}  // namespace kvhost::host
