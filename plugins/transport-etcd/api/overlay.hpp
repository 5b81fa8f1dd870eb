// The writes that a transaction has made so far, which its later reads must see.
//
// Threads:   one.
// Lifetime:  it borrows the keys and values of the request.
#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "api/keys.hpp"

namespace kvhost::etcd {

class Overlay {
 public:
  bool empty() const { return puts_.empty() && deleted_keys_.empty() && deleted_ranges_.empty(); }
  // Whether the preceding state's entry for this key is outdated.
  bool hides(std::string_view key) const {
    return puts_.contains(key) || deleted_keys_.contains(key) ||
           std::ranges::any_of(deleted_ranges_,
                               [&](const KeyRange& range) { return range.contains(key); });
  }
  template <typename Visit>
  void visit_puts(const KeyRange& range, Visit visit) const {
    for (auto at = puts_.lower_bound(range.key); at != puts_.end() && range.contains(at->first);
         ++at) {
      visit(at->second);
    }
  }

  void put(const EntryView& entry) { puts_[entry.key] = entry; }
  void erase(const KeyRange& range) {
    auto at = puts_.lower_bound(range.key);
    while (at != puts_.end() && range.contains(at->first)) at = puts_.erase(at);
    if (range.is_single()) {
      deleted_keys_.insert(range.key);
    } else {
      deleted_ranges_.push_back(range);
    }
  }

 private:
  std::map<std::string_view, EntryView> puts_;
  std::set<std::string_view> deleted_keys_;
  std::vector<KeyRange> deleted_ranges_;
};

}  // namespace kvhost::etcd
