#include "size_limits.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::quota {
namespace {

using Position = std::pair<uint32_t, std::string_view>;

Position position_of(const PrefixSize& limit) { return {limit.space, limit.prefix}; }

std::string in_space(uint32_t space) {
  return space == 0 ? "" : " in space " + std::to_string(space);
}

}  // namespace

std::string PrefixSize::describe() const {
  return "the prefix \"" + prefix + "\"" + in_space(space);
}

SizeLimits::SizeLimits(std::vector<PrefixSize> prefixes)
    : prefixes_(std::move(prefixes)), uses_(prefixes_.size()) {
  std::ranges::sort(prefixes_, {}, position_of);
  for (std::size_t i = 1; i < prefixes_.size(); ++i) {
    KVHOST_INVARIANT(!prefixes_[i - 1].contains(prefixes_[i].space, prefixes_[i].prefix),
                     "one limited prefix contains another");
  }
}

Status SizeLimits::admit(const FilteredWrite& write) const {
  if (full_prefixes_.load(std::memory_order_relaxed) == 0) return {};
  for (const FilteredOp op : write) {
    if (!op.is_put() && op.type != KVH_OP_INCREMENT) continue;
    // Since no prefix contains another, only the last one that is not above the key can match.
    const auto after =
        std::ranges::upper_bound(prefixes_, Position(op.space, op.key), {}, position_of);
    if (after == prefixes_.begin()) continue;
    const auto index = static_cast<std::size_t>(after - prefixes_.begin()) - 1;
    const PrefixSize& limit = prefixes_[index];
    const uint64_t bytes = uses_[index].bytes;
    if (bytes < limit.max_bytes || !limit.contains(op.space, op.key)) continue;
    return {StatusCode::NO_SPACE, limit.describe() + " held " + rounded_size_text(bytes) +
                                      " when it was last measured, and its limit is " +
                                      exact_size_text(limit.max_bytes) +
                                      " (max_size); delete keys, or raise the limit and reload"};
  }
  return {};
}

void SizeLimits::record(std::size_t index, std::optional<uint64_t> bytes) {
  if (bytes) {
    const bool was_full = is_full(index);
    uses_[index].bytes = *bytes;
    if (is_full(index) && !was_full) ++full_prefixes_;
    if (!is_full(index) && was_full) --full_prefixes_;
  }
  uses_[index].is_current = bytes.has_value();
}

void SizeLimits::report(std::vector<FilterLimit>& out) const {
  for (std::size_t i = 0; i < prefixes_.size(); ++i) {
    const PrefixSize& limit = prefixes_[i];
    std::optional<uint64_t> used;
    if (uses_[i].is_current) used = uses_[i].bytes;
    out.push_back({"prefix" + in_space(limit.space), limit.prefix, KVH_LIMIT_UNIT_BYTES, used,
                   limit.max_bytes});
  }
}

}  // namespace kvhost::quota
