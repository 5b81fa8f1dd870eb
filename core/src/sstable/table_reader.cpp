#include "sstable/table_reader.hpp"

#include <utility>

#include "sstable/open_table.hpp"
#include "sstable/table_iterator.hpp"
#include "sstable/verify_table.hpp"

namespace kvhost::engine {
namespace {

std::optional<TableHit> needs_disk() {
  TableHit elsewhere;
  elsewhere.needs_disk = true;
  return elsewhere;
}

}  // namespace

TableReader::TableReader(std::unique_ptr<const OpenTable> file) : file_(std::move(file)) {}
TableReader::~TableReader() = default;

Result<std::shared_ptr<TableReader>> TableReader::open(std::unique_ptr<RandomAccessFile> file,
                                                       std::string path, Dependencies dependencies,
                                                       std::optional<FileIdentity> identity) {
  KVHOST_TRY_ASSIGN(auto table, OpenTable::open(std::move(file), std::move(path),
                                                dependencies.cache, dependencies.budget, identity));
  return std::make_shared<TableReader>(std::move(table));
}

Result<std::optional<TableHit>> TableReader::get(std::string_view key, SequenceNumber max_sequence,
                                                 uint64_t hash,
                                                 const TableReadOptions& options) const {
  if (!may_contain(hash)) return std::optional<TableHit>();
  return get_past_filter(key, max_sequence, hash, options);
}

LocatedBlock TableReader::locate(std::string_view key) const {
  if (blocks() == 0) return {};
  const std::size_t index = file_->fences().find(key);
  file_->prefetch_slot(index);
  return {index, {}};
}

void TableReader::prefetch_block(const LocatedBlock& block) const {
  file_->prefetch_block(block.index);
}

void TableReader::prefetch_tags(LocatedBlock& block) const {
  // A miss is counted where the block is loaded.
  if (!file_->seems_cached(block.index)) return;
  block.pin = file_->cached_block(block.index);
  if (block.pin) DataBlock(block.pin.view()).prefetch_tags();
}

void TableReader::prefetch_entry(const LocatedBlock& block, uint64_t hash) {
  if (block.pin) DataBlock(block.pin.view()).prefetch_tagged(key_tag(hash));
}

Result<std::optional<TableHit>> TableReader::get_at(LocatedBlock&& located, std::string_view key,
                                                    SequenceNumber max_sequence, uint64_t hash,
                                                    const TableReadOptions& options) const {
  const Fences& fences = file_->fences();
  if (fences.blocks() == 0) return std::optional<TableHit>();
  for (std::size_t index = located.index;; ++index) {
    Result<PinnedBlock> pin = located.pin ? Result<PinnedBlock>(std::move(located.pin))
                              : options.cache_only
                                  ? file_->load_block_at_once(index, options.fill_cache)
                                  : file_->load_block(index, options.fill_cache);
    if (!pin) return pin.error();
    if (!*pin) return needs_disk();
    const DataBlock block(pin->view());
    const DataBlock::Match match = block.find(key, key_tag(hash), max_sequence);
    if (match.position) {
      const std::size_t entry = match.position->entry;
      return std::optional<TableHit>(TableHit{{block.value(*match.position), block.sequence(entry),
                                               block.expires_at_ms(entry), block.type(entry)},
                                              std::move(*pin)});
    }
    if (!match.at_end || index + 1 == fences.blocks() || !fences.continues(index + 1)) {
      return std::optional<TableHit>();
    }
    if (index != located.index) continue;
    if (options.cache_only && fences.find_last(key) > index + 1) return needs_disk();
    KVHOST_TRY_ASSIGN(const std::size_t next,
                      file_->skip_newer_versions(index + 1, key, max_sequence, options.fill_cache));
    index = next - 1;
  }
}

void TableReader::prefetch_filter(uint64_t hash) const { file_->filter().prefetch(hash); }

bool TableReader::may_contain(uint64_t hash) const {
  return properties().entries > 0 && file_->filter().may_contain(hash);
}

std::size_t TableReader::blocks() const { return file_->fences().blocks(); }
CachedBlocks TableReader::cached_blocks() const { return file_->cached_blocks(); }
bool TableReader::keep_in_cache(std::size_t block) const { return file_->keep_in_cache(block); }

std::unique_ptr<RecordIterator> TableReader::iterator(const TableReadOptions& options) const {
  return std::make_unique<TableIterator>(*file_, options);
}

const std::shared_ptr<const FragmentedRangeTombstones>& TableReader::range_tombstones() const {
  return file_->range_tombstones();
}

const TableProperties& TableReader::properties() const { return file_->properties(); }
const std::string& TableReader::path() const { return file_->path(); }

std::string TableReader::key_at(uint64_t offset) const {
  const Fences& fences = file_->fences();
  return fences.blocks() == 0 ? std::string() : fences.fence(fences.block_at(offset));
}

std::string TableReader::fence(std::size_t block) const { return file_->fences().fence(block); }

bool TableReader::continues_key(std::size_t block) const {
  return file_->fences().continues(block);
}
uint64_t TableReader::offset_of(std::size_t block) const { return file_->fences().offset(block); }
std::size_t TableReader::block_at(uint64_t offset) const {
  return file_->fences().block_at(offset);
}

std::size_t TableReader::resident_bytes() const { return file_->resident_bytes(); }
Status TableReader::verify_all() const { return verify_table(*file_); }

}  // namespace kvhost::engine
