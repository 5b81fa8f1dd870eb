// etcd's ranges of keys, and its form of a key with its facts.
//
// Threads:   values. A KeyRange borrows its keys.
#pragma once

#include <string>
#include <string_view>

#include "kvhost/store.hpp"
#include "rpc/messages.hpp"

namespace kvhost::etcd {

// As a key it is the first one, and as an end it is the end of the space.
inline constexpr std::string_view kZeroByte("\0", 1);

// Without an end, it is one key.
struct KeyRange {
  template <typename Request>
  static KeyRange of(const Request& request) {
    return {request.key(), request.range_end()};
  }

  bool is_single() const { return end.empty(); }
  bool is_unbounded() const { return end == kZeroByte; }
  bool is_empty() const { return !is_single() && !is_unbounded() && end <= key; }
  bool contains(std::string_view other) const {
    return is_single() ? other == key : other >= key && (is_unbounded() || other < end);
  }
  // The result may point into `storage`.
  RangeRequest to_store(std::string& storage) const {
    if (is_unbounded()) return {key, std::nullopt};
    if (!is_single()) return {key, end};
    storage.assign(key).push_back('\0');
    return {key, storage};
  }

  std::string_view key;
  std::string_view end;
};

inline void set_key_value(KeyValue& out, std::string_view key, std::string_view value,
                          const kvh_key_facts& facts) {
  out.set_key(key.data(), key.size());
  if (!value.empty()) out.set_value(value.data(), value.size());
  out.set_create_revision(static_cast<int64_t>(facts.created));
  out.set_mod_revision(static_cast<int64_t>(facts.revision));
  out.set_version(static_cast<int64_t>(facts.changes));
  out.set_lease(facts.lease);
}

}  // namespace kvhost::etcd
