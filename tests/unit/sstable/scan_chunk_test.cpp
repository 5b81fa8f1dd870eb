// A scan reads several uncached blocks with one call if the kernel has them in memory.
#include <catch2/catch.hpp>
#include <string>

#include "unit/sstable/table_fixture.hpp"

namespace kvhost::engine::test {
namespace {

class ResidentFile final : public RandomAccessFile {
 public:
  explicit ResidentFile(std::string bytes) : file(std::move(bytes)) {}
  Result<std::size_t> read_at(uint64_t offset, std::span<char> out) const override {
    ++calls;
    return file.read_at(offset, out);
  }
  bool read_at_once(uint64_t offset, std::span<char> out) const override {
    return offset + out.size() <= resident_bytes && read_at(offset, out).value() == out.size();
  }
  Result<uint64_t> size() const override { return file.size(); }
  void will_need(uint64_t /*offset*/, uint64_t /*length*/) const override { ++calls; }

  StringFile file;
  uint64_t resident_bytes = UINT64_MAX;
  mutable std::size_t calls = 0;
};

// One value is larger than a chunk.
RecordModel scanned_records() {
  RecordModel model;
  for (uint64_t i = 0; i < 400; ++i) {
    const std::string key = std::to_string(1000 + i);
    model.add({key, "value" + key + std::string(i == 300 ? 40'000 : 900, 'v'), i + 1});
  }
  return model;
}

TEST_CASE("a scan shares its reads among blocks, and returns the same records") {
  const bool fills_cache = GENERATE(false, true);
  const bool is_resident = GENERATE(false, true);
  TableOptions options = options_for_test();
  options.codec = GENERATE(Codec::kNone, Codec::kLz4);
  const RecordModel model = scanned_records();
  auto owned = std::make_unique<ResidentFile>(build_table(options, model).bytes);
  ResidentFile& file = *owned;
  if (!is_resident) file.resident_bytes = file.size().value() / 2;
  BlockCache cache(1 << 20, nullptr);
  const auto reader = TableReader::open(std::move(owned), "test.sst", {&cache, nullptr}).value();

  file.calls = 0;
  const auto records = reader->iterator({.fill_cache = fills_cache});
  records->prepare_seek("1000");
  records->prefetch_seek();
  records->finish_seek("1000", kMaxSequence);
  CHECK(file.calls == 1);
  for (const auto& [place, record] : model.records()) {
    REQUIRE(records->valid());
    REQUIRE(records->record().value == record.value);
    records->next();
  }
  CHECK_FALSE(records->valid());
  CHECK(records->status().is_ok());
  // The table has about 100 blocks.
  if (is_resident) CHECK(file.calls <= 50);
}

TEST_CASE("a corrupt block in a chunk fails only the scan that reaches it") {
  // A block has four records, so these keys cover each place in a chunk.
  const int corrupt = GENERATE(1040, 1044, 1048);
  std::string bytes = build_table(options_for_test(), scanned_records()).bytes;
  bytes.at(bytes.find("value" + std::to_string(corrupt))) ^= 1;
  const auto reader =
      TableReader::open(std::make_unique<ResidentFile>(bytes), "test.sst", {}).value();
  const auto records = reader->iterator({});
  int next = 1000;
  for (records->seek_to_first(); records->valid(); records->next()) ++next;
  CHECK(next == corrupt);
  CHECK(records->status().code() == StatusCode::CORRUPTION);
}

}  // namespace
}  // namespace kvhost::engine::test
