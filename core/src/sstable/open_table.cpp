#include "sstable/open_table.hpp"

#include <algorithm>
#include <utility>

#include "encryption/table_cipher.hpp"
#include "sstable/block_upgrade.hpp"
#include "sstable/data_block.hpp"
#include "sstable/shared_prefix.hpp"
#include "sstable/small_blocks.hpp"

namespace kvhost::engine {

Result<std::unique_ptr<const OpenTable>> OpenTable::open(std::shared_ptr<RandomAccessFile> file,
                                                         std::string path, BlockCache* cache,
                                                         MemoryBudget* budget,
                                                         std::optional<FileIdentity> identity,
                                                         uint64_t max_resident_bytes) {
  auto table = std::make_unique<OpenTable>(std::move(file), std::move(path));
  KVHOST_TRY(table->read_frame(identity));
  KVHOST_TRY(table->load_residents(max_resident_bytes));
  table->account(cache, budget);
  return std::unique_ptr<const OpenTable>(std::move(table));
}

Status OpenTable::read_frame(std::optional<FileIdentity> identity) {
  KVHOST_TRY_ASSIGN(const uint64_t size, file_->size());
  if (size < kTableHeaderBytes + kTableFooterBytes) {
    return table_corruption(path_, 0,
                            "file is shorter than a table's header and footer: " +
                                expected_found(kTableHeaderBytes + kTableFooterBytes, size));
  }
  KVHOST_TRY_ASSIGN(const BlockBuffer footer, read({size - kTableFooterBytes, kTableFooterBytes}));
  KVHOST_TRY_ASSIGN(footer_, TableFooter::decode(footer.view(), size, path_));
  KVHOST_TRY_ASSIGN(const BlockBuffer header, read({0, kTableHeaderBytes}));
  KVHOST_TRY_ASSIGN(const TableHeader head, decode_table_header(header.view(), path_));
  const FileIdentity& stated = head.identity;
  for (const FileIdentity& expected : {footer_.identity, identity.value_or(stated)}) {
    if (expected == stated) continue;
    return table_corruption(path_, 0,
                            "file has the wrong unique id: expected " + expected.to_string() +
                                ", found " + stated.to_string());
  }
  if (head.key != footer_.key) {
    return table_corruption(path_, 32, "the header and the footer have different key ids");
  }
  KVHOST_TRY_ASSIGN(const Cipher* const cipher, cipher_of_file(head.key, path_));
  if (cipher != nullptr) {
    file_ = decrypting_file(std::move(file_),
                            {*cipher, stated, kTableHeaderBytes, size - kTableFooterBytes});
  }
  return Status::ok();
}

Result<OpenedBlock> OpenTable::read_payload(const BlockHandle& handle, BlockKind kind) const {
  if (handle.size == 0) return OpenedBlock();
  KVHOST_TRY_ASSIGN(BlockBuffer stored, read(handle));
  KVHOST_TRY_ASSIGN(OpenedBlock block,
                    open_block(stored.view(), kind, handle.offset, footer_.identity, path_));
  if (block.owned.size() == 0) block.owned = std::move(stored);
  return block;
}

Result<OpenedBlock> OpenTable::read_filter() const {
  KVHOST_TRY_ASSIGN(OpenedBlock block, read_payload(footer_.filter, BlockKind::kFilter));
  if (footer_.filter.size == 0) return block;
  if (std::string wrong = Filter::check(block.payload); !wrong.empty()) {
    return table_corruption(path_, footer_.filter.offset, wrong);
  }
  return block;
}

Result<std::string> OpenTable::derive_directory(std::size_t common_bytes) const {
  KVHOST_TRY_ASSIGN(const OpenedBlock fences, read_payload(footer_.fences, BlockKind::kFences));
  KVHOST_TRY_ASSIGN(const OpenedBlock filter, read_filter());
  return PageDirectory::encode(fences.payload, filter.payload, footer_, path_, common_bytes);
}

// A stored directory gives long keys large pages, because it expects each page to keep a whole key
// in memory. A prefix of all keys is kept only once, so such a table can afford ordinary pages.
Status OpenTable::load_directory(std::string_view stored) {
  constexpr std::size_t kLongPrefixBytes = 64;
  constexpr std::size_t kLargePageBlocks = 10 * PageDirectory::kBlocksPerFencePage;
  PageDirectory directory;
  if (!stored.empty()) {
    KVHOST_TRY_ASSIGN(directory, PageDirectory::decode(stored, footer_, path_));
  }
  const std::size_t common_bytes = shared_prefix(properties_.smallest_key, properties_.largest_key);
  if (common_bytes >= kLongPrefixBytes && directory.most_blocks_in_a_page() > kLargePageBlocks) {
    omitted_prefix_ = std::string_view(properties_.smallest_key).substr(0, common_bytes);
  }
  if (stored.empty() || !omitted_prefix_.empty()) {
    KVHOST_TRY_ASSIGN(const std::string derived, derive_directory(omitted_prefix_.size()));
    KVHOST_TRY_ASSIGN(directory, PageDirectory::decode(derived, footer_, path_));
  }
  directory_ = std::make_unique<const PageDirectory>(std::move(directory));
  blocks_ = directory_->blocks();
  return Status::ok();
}

Status OpenTable::check_directory() const {
  KVHOST_TRY_ASSIGN(const OpenedBlock properties,
                    read_payload(footer_.properties, BlockKind::kProperties));
  const std::string_view stored = page_directory_in(properties.payload);
  if (stored.empty() && !is_paged()) return Status::ok();
  KVHOST_TRY_ASSIGN(const std::string derived, derive_directory());
  if (stored.empty() || stored == derived) return Status::ok();
  return table_corruption(path_, footer_.properties.offset,
                          "the page directory does not match the filter and the index");
}

Result<bool> OpenTable::load_filter_and_fences(uint64_t max_bytes) {
  // Fences that are longer than this on average could take as much memory as the data. Pages keep
  // them about as small as they are in the file.
  constexpr uint64_t kLongestResidentFence = 256;
  constexpr uint64_t kAlwaysResidentBytes = 256 << 10;
  const uint64_t max_key_bytes = std::min(
      max_bytes, std::max(kAlwaysResidentBytes, properties_.data_blocks * kLongestResidentFence));
  // Loading holds the fences as they are stored and as an index, which is at least twice as large.
  if (footer_.filter.size + 3 * footer_.fences.size > max_bytes) return false;
  if (footer_.fences.size > max_key_bytes) return false;
  KVHOST_TRY_ASSIGN(const OpenedBlock stored, read_payload(footer_.fences, BlockKind::kFences));
  Result<Fences> loaded =
      Fences::load(stored.payload, footer_.data_end, footer_.fences.offset, path_, max_key_bytes);
  if (loaded.status().code() == StatusCode::TOO_LARGE) return false;
  KVHOST_TRY_ASSIGN(Fences fences, std::move(loaded));
  if (footer_.filter.size + fences.memory_bytes() + fences.blocks() * sizeof(CacheSlot) >
      max_bytes) {
    return false;
  }
  KVHOST_TRY_ASSIGN(OpenedBlock filter, read_filter());
  if (!filter.payload.empty()) filter_ = Filter(filter.payload);
  filter_bytes_ = std::move(filter.owned);
  fences_ = std::move(fences);
  blocks_ = fences_.blocks();
  return true;
}

Status OpenTable::load_residents(uint64_t max_resident_bytes) {
  KVHOST_TRY_ASSIGN(const OpenedBlock properties,
                    read_payload(footer_.properties, BlockKind::kProperties));
  KVHOST_TRY_ASSIGN(properties_,
                    decode_properties(properties.payload, footer_.properties.offset, path_));
  properties_.file_bytes = footer_.file_size;
  properties_.format_version = footer_.version;
  properties_.key = footer_.key;
  KVHOST_TRY_ASSIGN(const bool fits, load_filter_and_fences(max_resident_bytes));
  if (!fits) KVHOST_TRY(load_directory(page_directory_in(properties.payload)));
  if (footer_.range_tombstones.size == 0) {
    range_tombstones_ = std::make_shared<const FragmentedRangeTombstones>();
    return Status::ok();
  }
  KVHOST_TRY_ASSIGN(const OpenedBlock ranges,
                    read_payload(footer_.range_tombstones, BlockKind::kRangeTombstones));
  KVHOST_TRY_ASSIGN(range_tombstones_, decode_range_tombstones(
                                           ranges.payload, footer_.range_tombstones.offset, path_));
  return Status::ok();
}

void OpenTable::account(BlockCache* cache, MemoryBudget* budget) {
  const std::size_t index_bytes = is_paged() ? directory_->memory_bytes() : fences_.memory_bytes();
  filter_charge_ = BudgetCharge(budget, MemoryCategory::kFilters, filter_bytes_.size());
  fences_charge_ = BudgetCharge(budget, MemoryCategory::kFences,
                                index_bytes + range_tombstones_->memory_bytes());
  if (cache == nullptr) return;
  cache_ = is_paged() ? cache->attach_shared(filter_slot(directory_->filter_pages()))
                      : cache->attach(blocks_);
}

std::size_t OpenTable::resident_bytes() const {
  return static_cast<std::size_t>(filter_charge_.bytes() + fences_charge_.bytes());
}

Result<BlockBuffer> OpenTable::read(const BlockHandle& handle) const {
  BlockBuffer bytes(handle.size);
  auto got = file_->read_at(handle.offset, {bytes.data(), bytes.size()});
  if (!got) return got.error().with_context(path_);
  if (*got != handle.size) {
    return table_corruption(
        path_, handle.offset,
        "file ends in the middle of a block: " + expected_found(handle.size, *got) + " bytes");
  }
  return bytes;
}

Result<OpenedBlock> OpenTable::open_data_block(std::string_view stored, uint64_t offset) const {
  KVHOST_TRY_ASSIGN(OpenedBlock block,
                    open_block(stored, BlockKind::kData, offset, footer_.identity, path_));
  if (std::string wrong = check_and_upgrade(block); !wrong.empty()) {
    return table_corruption(path_, offset, wrong);
  }
  return block;
}

Result<PinnedBlock> OpenTable::keep_block(BlockBuffer stored, std::size_t index, uint64_t offset,
                                          bool fill_cache) const {
  KVHOST_TRY_ASSIGN(OpenedBlock opened, open_data_block(stored.view(), offset));
  BlockBuffer& bytes = opened.owned.size() == 0 ? stored : opened.owned;
  return fill_cache ? keep(index, std::move(bytes)) : PinnedBlock(std::move(bytes));
}

}  // namespace kvhost::engine
