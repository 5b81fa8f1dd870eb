#include "sstable/table_sample.hpp"

#include <map>
#include <string>

#include "base/random.hpp"
#include "sstable/data_block.hpp"
#include "sstable/index_cursor.hpp"

namespace kvhost::engine {
namespace {

constexpr uint64_t kRecordsPerDraw = 8;

// Returns a random position in the `part`th of `parts` equal stretches of `total` bytes. Fixed
// positions could meet the same kind of record in every stretch.
uint64_t position_in(Random& random, uint64_t part, uint64_t parts, uint64_t total) {
  return (part * total + random.below(total)) / parts;
}

void sample_block(const DataBlock& block, uint64_t count, Random& random,
                  const std::function<void(const Record&)>& visit) {
  const auto bytes_of = [&block](const BlockPosition& at) {
    constexpr uint64_t kColumnBytes = 6;
    return kColumnBytes + block.rest(at).size() + block.value(at).size();
  };
  uint64_t total = 0;
  for (BlockPosition at; at.entry < block.entries(); at = block.after(at)) total += bytes_of(at);
  BlockPosition at;
  uint64_t passed = 0;
  for (uint64_t i = 0; i < count; ++i) {
    const uint64_t wanted = position_in(random, i, count, total);
    for (; passed + bytes_of(at) <= wanted; at = block.after(at)) passed += bytes_of(at);
    const std::string key = block.key(at.entry);
    visit({key, block.value(at), block.sequence(at.entry), block.type(at.entry),
           block.expires_at_ms(at.entry)});
  }
}

}  // namespace

Status sample_records(const TableReader& table, uint64_t blocks,
                      const std::function<void(const Record&, double bytes)>& visit) {
  const TableProperties& properties = table.properties();
  if (table.blocks() == 0 || properties.data_bytes == 0) return {};
  Random random(properties.entries_hash);
  IndexCursor index = table.index();
  std::map<std::size_t, uint64_t> draws;
  for (uint64_t i = 0; i < blocks; ++i) {
    const uint64_t offset = position_in(random, i, blocks, properties.data_bytes);
    KVHOST_TRY_ASSIGN(const std::size_t block, index.block_at(kTableHeaderBytes + offset));
    ++draws[block];
  }
  const double bytes =
      static_cast<double>(properties.file_bytes) / static_cast<double>(blocks * kRecordsPerDraw);
  for (const auto& [block, times] : draws) {
    KVHOST_TRY_ASSIGN(const PinnedBlock pin, index.read_block(block, /*fill_cache=*/false));
    sample_block(DataBlock(pin.view()), times * kRecordsPerDraw, random,
                 [&](const Record& record) { visit(record, bytes); });
  }
  return {};
}

}  // namespace kvhost::engine
