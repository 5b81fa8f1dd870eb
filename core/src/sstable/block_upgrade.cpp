#include "sstable/block_upgrade.hpp"

#include <utility>

#include "sstable/data_block_builder.hpp"
#include "sstable/data_block_v1.hpp"

namespace kvhost::engine {

std::string check_and_upgrade(OpenedBlock& block) {
  if (block.payload.size() > DataBlockHeader::kMarkerOffset &&
      block.payload[DataBlockHeader::kMarkerOffset] == DataBlockHeader::kMarker) {
    return DataBlock::check(block.payload);
  }
  if (std::string wrong = DataBlockV1::check(block.payload); !wrong.empty()) return wrong;
  const DataBlockV1 old(block.payload);
  DataBlockBuilder builder;
  builder.reserve(old.entries(), block.payload.size());
  std::string key(old.prefix());
  for (std::size_t entry = 0; entry < old.entries(); ++entry) {
    const std::size_t size = old.key_size(entry);
    if (key.size() < size + kHeadBytes) key.resize(size + kHeadBytes);
    old.store_suffix(entry, key.data());
    const Record record{{key.data(), size},
                        old.value(entry),
                        old.sequence(entry),
                        old.type(entry),
                        old.expires_at_ms(entry)};
    builder.add(record, old.tag(entry));
  }
  BlockBuffer converted(builder.block_bytes());
  builder.finish_into(converted.data());
  block.owned = std::move(converted);
  block.payload = block.owned.view();
  return {};
}

}  // namespace kvhost::engine
