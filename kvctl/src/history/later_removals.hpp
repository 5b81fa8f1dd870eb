// Finds the keys that were removed again after an interval. Comparing states cannot show that,
// because such a key is absent both at the interval's end and now.
//
// Threads:   one.
// Memory:    it keeps the lowest removals that fit, and reads the changes again for the rest.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "history/interval.hpp"

namespace kvhost::kvctl {

class LaterRemovals {
 public:
  LaterRemovals(const Interval& interval, client::Range range,
                std::size_t most_bytes = std::size_t{32} << 20);

  // Whether `key` was deleted, or written with a TTL, after the interval. Keys must ascend.
  Result<bool> contains(const std::string& key);

 private:
  using End = std::optional<std::string>;  // exclusive; none is the end of the key space

  Status load(const std::string& first_key);

  Interval later_;
  client::Range range_;
  const std::size_t most_bytes_;
  std::map<std::string, End> removals_;  // by their starts, which are below known_end_
  End known_end_ = "";
  End covered_end_ = "";  // the highest end of the removals that start at or before the last key
};

}  // namespace kvhost::kvctl
