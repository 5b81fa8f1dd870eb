#include "compaction/lossy_cut.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "format/entry_hash.hpp"
#include "format/space_key.hpp"
#include "kvhost/engine/side_records.hpp"
#include "sstable/table_sample.hpp"

namespace kvhost::engine {
namespace {

bool is_store_space(uint32_t space) {
  return space == KVH_SERVICE_SPACE || space >= expiry_space(0);
}

// Returns the engine key of the put that a side record describes.
std::optional<std::string> described_key(uint32_t space, std::string_view key) {
  if (space - facts_space(0) < kTrackableSpaces) return space_key(space - facts_space(0), key);
  if (space - expiry_space(0) < kTrackableSpaces) {
    return space_key(space - expiry_space(0), expiring_key_of(key));
  }
  if (space == kLeaseSpace && key.starts_with(static_cast<char>(LeaseRecord::kMember))) {
    const Member member = member_of(key);
    if (!is_store_space(member.space)) return space_key(member.space, member.key);
  }
  return std::nullopt;
}

}  // namespace

std::string first_store_key() { return space_key(KVH_SERVICE_SPACE, {}); }

bool may_hold_store_records(const KeyRange& range) { return !range.ends_before(first_store_key()); }

bool LossyCut::drops(const Record& record) const {
  const uint32_t space = record.key.empty() ? 0 : space_of_key(record.key);
  if (!is_store_space(space)) return record.sequence < below;
  if (record.type != RecordType::kPut) return false;
  // A put and its side records can lie in different runs, so the put has to be looked up.
  const std::optional<std::string> key = described_key(space, user_key_of(record.key));
  const SequenceNumber put = version_in(record.value);
  return key && put < below && !survives(*key, put);
}

bool LossyCut::survives(std::string_view key, SequenceNumber sequence) const {
  return std::ranges::any_of(version.runs(), [&](const SortedRunPtr& run) {
    const TableFile* const file = run->find(key);
    if (file == nullptr || (sequence < below && inputs.contains(file->number()))) return false;
    if (sequence < file->metadata().min_sequence || sequence > file->metadata().max_sequence) {
      return false;
    }
    const Result<const TableReader*> table = tables.reader(*file);
    if (!table) return true;
    const auto hit = (*table)->get(key, sequence, key_hash(key), {.fill_cache = false});
    return !hit || (hit->has_value() && (*hit)->record.sequence == sequence);
  });
}

Result<SequenceNumber> LossyCut::bound_to_free(uint64_t bytes,
                                               std::span<const TableFilePtr> files) const {
  constexpr uint64_t kSampledBlocks = 1024;
  uint64_t total = 0;
  for (const TableFilePtr& file : files) total += file->metadata().bytes;
  std::vector<std::pair<SequenceNumber, double>> sample;
  for (const TableFilePtr& file : files) {
    const Result<const TableReader*> table = tables.reader(*file);
    const uint64_t blocks = 1 + kSampledBlocks * file->metadata().bytes / total;
    const auto take = [&](const Record& record, double share) {
      if (drops(record)) sample.emplace_back(record.sequence, share);
    };
    const Status sampled = table ? sample_records(**table, blocks, take) : table.error();
    if (sampled.code() == StatusCode::CORRUPTION) {
      // It cannot be rewritten, so all of it goes when the cut passes its oldest record.
      sample.emplace_back(file->metadata().min_sequence,
                          static_cast<double>(file->metadata().bytes));
    } else {
      KVHOST_TRY(sampled);
    }
  }
  std::ranges::sort(sample);
  double freed = 0;
  for (const auto& [sequence, share] : sample) {
    freed += share;
    if (freed >= static_cast<double>(bytes)) return sequence + 1;
  }
  return SequenceNumber{UINT64_MAX};
}

}  // namespace kvhost::engine
