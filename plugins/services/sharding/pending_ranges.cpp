#include "pending_ranges.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>

namespace kvhost::sharding {
namespace {

constexpr uint64_t kMostListedRanges = 1000;
// Each range takes a step, so more than these become one.
constexpr std::size_t kMostSeparateRanges = 32;
// The deletes of one step stay about as small as its rows.
constexpr std::size_t kMostPurgedRows = 10'000;

using PendingList = std::map<std::string, CopyRange>;

bool is_first_pass(const std::string& key) { return key == "keys" || key == "requests"; }

Result<PendingList> load_pending(const Group& group) {
  PendingList list;
  // The ranges from clients sort first, and there can be any number of them.
  for (const std::string_view prefix : {"", "keys", "re"}) {
    KVHOST_TRY_ASSIGN(
        const std::vector<Row> rows,
        group.list(std::string(shard_keys::kToCopy).append(prefix), kMostListedRanges));
    for (const Row& row : rows) {
      KVHOST_TRY_ASSIGN(list[row.key.substr(shard_keys::kToCopy.size())],
                        decode_shard_record<CopyRange>(row.value, row.key));
    }
    if (list.size() < kMostListedRanges) break;
  }
  return list;
}

PendingList::iterator first_of(PendingList& list) {
  return std::ranges::min_element(list, {}, [](const auto& entry) {
    return std::pair(!is_first_pass(entry.first), !entry.first.starts_with(kRecopyPrefix));
  });
}

void write_pending(Batch& batch, const std::string& name, const std::optional<CopyRange>& range) {
  const std::string key = std::string(shard_keys::kToCopy) + name;
  range ? batch.put(key, *range) : batch.erase(key);
}

// Deletes a page of the keys that the range has on the target.
Status purge(const Group& group, const SlotSet& slots, CopyRange& range, Batch& batch) {
  KVHOST_TRY_ASSIGN(Page page, group.deletes_for(slots, *range.purge_from, range.end));
  std::ranges::move(page.rows, std::back_inserter(batch.rows));
  range.purge_from = std::move(page.next);
  return {};
}

void merge_deleted_ranges(PendingList& list) {
  std::vector<CopyRange> ranges;
  std::erase_if(list, [&](const auto& entry) {
    if (is_first_pass(entry.first) || entry.second.purge_from) return false;
    ranges.push_back(entry.second);
    return true;
  });
  std::ranges::sort(ranges, {}, &CopyRange::start);
  const auto merge = [&](bool bridges_gaps) {
    std::vector<CopyRange> merged;
    for (CopyRange& range : ranges) {
      CopyRange* const last = merged.empty() ? nullptr : &merged.back();
      if (last == nullptr || (!bridges_gaps && last->end && *last->end < range.start)) {
        merged.push_back(std::move(range));
      } else if (last->end && (!range.end || *last->end < *range.end)) {
        last->end = std::move(range.end);
      }
    }
    ranges = std::move(merged);
  };
  merge(false);
  if (ranges.size() > kMostSeparateRanges) merge(true);
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    list[std::string(kRecopyPrefix) + std::to_string(i)] = std::move(ranges[i]);
  }
}

}  // namespace

Result<std::optional<PendingRange>> first_pending(const Group& group) {
  KVHOST_TRY_ASSIGN(PendingList list, load_pending(group));
  if (list.empty()) return std::optional<PendingRange>();
  const auto first = first_of(list);
  return std::optional(PendingRange{first->first, std::move(first->second)});
}

void copy_everything(Batch& batch, bool purges) {
  write_pending(batch, "keys",
                CopyRange{0, {}, {}, purges ? std::optional<std::string>("") : std::nullopt});
  write_pending(batch, "requests", CopyRange{KVH_REQUEST_SPACE, {}, {}});
}

Status update_pending(const Group& group, const SlotSet& slots,
                      const std::vector<PendingRange>& updates, Batch& batch) {
  KVHOST_TRY_ASSIGN(const PendingList before, load_pending(group));
  PendingList list = before;
  if (const auto first = first_of(list); first != list.end() && first->second.purge_from) {
    KVHOST_TRY(purge(group, slots, first->second, batch));
  }
  for (PendingRange update : updates) {
    if (update.range && update.range->purge_from && batch.rows.size() < kMostPurgedRows) {
      KVHOST_TRY(purge(group, slots, *update.range, batch));
      // The source's later writes to the range arrive as changes.
      if (!update.range->purge_from) continue;
    }
    if (update.range) {
      list[update.key] = std::move(*update.range);
    } else {
      list.erase(update.key);
      write_pending(batch, update.key, std::nullopt);
    }
  }
  merge_deleted_ranges(list);
  for (const auto& [name, range] : before) {
    if (!list.contains(name)) write_pending(batch, name, std::nullopt);
  }
  for (const auto& [name, range] : list) {
    const auto old = before.find(name);
    if (old != before.end() && encode_shard_record(old->second) == encode_shard_record(range)) {
      continue;
    }
    write_pending(batch, name, range);
  }
  return {};
}

}  // namespace kvhost::sharding
