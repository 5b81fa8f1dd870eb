#include "request/permissions.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/detail/boundary.hpp"

namespace kvhost::host {
namespace {

constexpr std::array<std::pair<std::string_view, uint32_t>, 4> kRights = {
    {{"monitor", KVH_RIGHT_MONITOR},
     {"admin", KVH_RIGHT_ADMIN},
     {"script", KVH_RIGHT_SCRIPT},
     {"shard", KVH_RIGHT_SHARD}}};

// The first key after all those that begin with `prefix`, if there is one.
std::optional<std::string> end_of_prefix(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (prefix.empty()) return std::nullopt;
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

}  // namespace

KeySet::KeySet(std::vector<std::string> prefixes) {
  std::ranges::sort(prefixes);
  for (std::string& prefix : prefixes) {
    // In sorted order, a prefix lies either wholly inside the last interval or wholly after it.
    if (contains(prefix)) continue;
    std::optional<std::string> end = end_of_prefix(prefix);
    if (!intervals_.empty() && intervals_.back().end == prefix) {
      intervals_.back().end = std::move(end);
    } else {
      intervals_.push_back({std::move(prefix), std::move(end)});
    }
  }
}

const KeyInterval* KeySet::interval_of(std::string_view key) const {
  const auto after = std::ranges::upper_bound(
      intervals_, key, {}, [](const KeyInterval& one) -> std::string_view { return one.start; });
  if (after == intervals_.begin()) return nullptr;
  const KeyInterval& candidate = *std::prev(after);
  return !candidate.end || key < *candidate.end ? &candidate : nullptr;
}

const kvh_bytes* KeySet::first_missing(std::span<const kvh_bytes> keys) const {
  // The keys of one request usually share a prefix, which saves most searches.
  const KeyInterval* last = nullptr;
  for (const kvh_bytes& bytes : keys) {
    const std::string_view key = detail::to_view(bytes);
    if (last != nullptr && key >= last->start && (!last->end || key < *last->end)) continue;
    last = interval_of(key);
    if (last == nullptr) return &bytes;
  }
  return nullptr;
}

bool KeySet::covers(std::string_view start, std::optional<std::string_view> end) const {
  const KeyInterval* const found = interval_of(start);
  return found != nullptr && (!found->end || (end && *end <= *found->end));
}

std::vector<KeyInterval> KeySet::clip(const KeyInterval& range) const {
  std::vector<KeyInterval> parts;
  for (const KeyInterval& one : intervals_) {
    const std::string& start = std::max(one.start, range.start);
    const auto& end = !one.end || (range.end && *range.end < *one.end) ? range.end : one.end;
    if (!end || start < *end) parts.push_back({start, end});
  }
  return parts;
}

Permissions::Permissions(const std::vector<const Role*>& roles) {
  std::array<std::vector<std::string>, kClientSpaces> readable;
  std::array<std::vector<std::string>, kClientSpaces> writable;
  for (const Role* const role : roles) {
    rights_ |= role->rights;
    for (const Grant& grant : role->grants) {
      grants_.push_back(grant);
      readable.at(grant.space).push_back(grant.prefix);
      if (grant.may_write) writable.at(grant.space).push_back(grant.prefix);
    }
  }
  if ((rights_ & KVH_RIGHT_ADMIN) != 0) rights_ |= KVH_RIGHT_MONITOR;
  for (uint32_t space = 0; space < kClientSpaces; ++space) {
    readable_[space] = KeySet(std::move(readable[space]));
    writable_[space] = KeySet(std::move(writable[space]));
  }
}

const Role& Permissions::root() {
  static const Role kRoot = [] {
    Role role{std::string(kRootRole), {}, UINT32_MAX};
    for (uint32_t space = 0; space < kClientSpaces; ++space)
      role.grants.push_back({space, "", true});
    return role;
  }();
  return kRoot;
}

Permissions Permissions::of_service(const std::string& name) {
  Permissions all({&root()});
  all.private_keys_ = KeySet({name + "/"});
  return all;
}

uint32_t right_named(std::string_view name) {
  for (const auto& [known, bit] : kRights) {
    if (known == name) return bit;
  }
  return 0;
}

std::string_view name_of_right(uint32_t rights) {
  for (const auto& [name, bit] : kRights) {
    if ((rights & bit) != 0) return name;
  }
  return "unknown";
}

}  // namespace kvhost::host
