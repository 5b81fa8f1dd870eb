#include "compaction/newer_data.hpp"

#include <algorithm>

#include "format/entry_hash.hpp"
#include "sstable/table_reader.hpp"

namespace kvhost::engine {

SequenceNumber oldest_reader_of(CompactionHost& host) {
  const SequenceNumber floor = host.history_floor();
  const std::vector<SequenceNumber> snapshots = host.live_snapshots();
  return snapshots.empty() ? floor : std::min(floor, snapshots.front());
}

bool NewerData::hides(const Record& record) const {
  if (record.sequence >= oldest_reader) return false;
  const uint64_t hash = key_hash(record.key);
  for (const SortedRunPtr& run : version.runs()) {
    const TableFile* const file = run->find(record.key);
    if (file == nullptr || file->metadata().max_sequence <= record.sequence) continue;
    const Result<const TableReader*> table = tables.reader(*file);
    if (!table) continue;
    const FragmentedRangeTombstones& deletes = *(*table)->range_tombstones();
    if (deletes.covering_sequence(record.key, oldest_reader) > record.sequence) return true;
    const auto hit = (*table)->get(record.key, oldest_reader, hash);
    if (hit && hit->has_value()) return (*hit)->record.sequence > record.sequence;
  }
  return false;
}

}  // namespace kvhost::engine
