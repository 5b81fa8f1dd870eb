// Roles, and what a set of roles permits. Everything that no role grants is denied.
//
// Threads:   values.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "request/request_checks.hpp"

namespace kvhost::host {

// The built-in role that permits everything.
inline constexpr std::string_view kRootRole = "root";

struct Grant {
  uint32_t space = 0;
  std::string prefix;
  bool may_write = false;  // writing includes reading
};

struct Role {
  std::string name;
  std::vector<Grant> grants;
  uint32_t rights = 0;  // KVH_RIGHT_…
};

// The keys from `start` up to but excluding `end`. Without an end, up to the end of the space.
struct KeyInterval {
  std::string start;
  std::optional<std::string> end;
};

// All keys that begin with one of several prefixes.
class KeySet {
 public:
  KeySet() = default;
  explicit KeySet(std::vector<std::string> prefixes);

  bool contains(std::string_view key) const { return interval_of(key) != nullptr; }
  // The first of the keys that is not in the set, or null.
  const kvh_bytes* first_missing(std::span<const kvh_bytes> keys) const;
  // An empty range is covered if its start is.
  bool covers(std::string_view start, std::optional<std::string_view> end) const;
  // The parts of the range that are in the set, in ascending order.
  std::vector<KeyInterval> clip(const KeyInterval& range) const;

 private:
  const KeyInterval* interval_of(std::string_view key) const;

  std::vector<KeyInterval> intervals_;  // sorted, with a gap between any two
};

class Permissions {
 public:
  explicit Permissions(const std::vector<const Role*>& roles);
  static const Role& root();
  // Everything, and the keys under the service's name in KVH_SERVICE_SPACE.
  static Permissions of_service(const std::string& name);

  // `space` must be below kClientSpaces, or KVH_SERVICE_SPACE.
  const KeySet& readable(uint32_t space) const {
    return space == KVH_SERVICE_SPACE ? private_keys_ : readable_[space];
  }
  const KeySet& writable(uint32_t space) const {
    return space == KVH_SERVICE_SPACE ? private_keys_ : writable_[space];
  }
  uint32_t rights() const { return rights_; }
  const std::vector<Grant>& grants() const { return grants_; }

 private:
  std::array<KeySet, kClientSpaces> readable_;
  std::array<KeySet, kClientSpaces> writable_;
  KeySet private_keys_;
  std::vector<Grant> grants_;
  uint32_t rights_ = 0;
};

// The KVH_RIGHT_… bit with this name, or 0.
uint32_t right_named(std::string_view name);
// The name of the lowest bit in `rights`.
std::string_view name_of_right(uint32_t rights);

}  // namespace kvhost::host
