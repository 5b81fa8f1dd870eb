// The bytes and names of history files.
#include <catch2/catch.hpp>
#include <string>

#include "file/whole_file.hpp"
#include "history/history_page.hpp"
#include "history/history_reader.hpp"
#include "support/crash_file_system.hpp"
#include "support/places.hpp"

namespace kvhost::engine::testing {
namespace {

struct Fixture {
  std::string directory = kvhost::testing::test_data() + "/history/v1";
  std::string name = posix_file_system().list(directory)->front();
  HistoryFile file = *HistoryFile::parse(name);
};

Result<std::string> changes_in(FileSystem& files, const std::string& path,
                               const HistoryFile& file) {
  std::string text;
  const auto take = [&](std::string_view batch) {
    std::string page;
    append_fixed32(page, static_cast<uint32_t>(batch.size()));
    page += batch;
    ChangeHistory::Page decoded;
    decode_changes(page, decoded);
    for (const Change& change : decoded.changes) {
      (text += std::to_string(change.version) + " ").append(change.key).append(change.value) += '|';
    }
    return Status();
  };
  KVHOST_TRY(read_history_file(files, path, file, take).status());
  return text;
}

}  // namespace

TEST_CASE("history format: a file of format 1 is read") {
  const Fixture fixture;
  CHECK(changes_in(posix_file_system(), fixture.directory + "/" + fixture.name, fixture.file)
            .value_or("") == "1 a1|2 b2|3 a|4 bc|");
}

TEST_CASE("history format: no changed bit and no truncation yields other changes") {
  const Fixture fixture;
  const std::string path = fixture.directory + "/" + fixture.name;
  const std::string bytes = *read_whole_file(posix_file_system(), path, 1 << 20);
  const std::string whole = *changes_in(posix_file_system(), path, fixture.file);
  for (std::size_t at = 0; at < bytes.size(); at += at < 100 || at > 4000 ? 1 : 100) {
    INFO("offset " << at);
    CrashFileSystem disk;
    REQUIRE((*disk.create("whole"))->append(bytes).is_ok());
    REQUIRE((*disk.create("short"))->append(bytes.substr(0, at)).is_ok());
    disk.flip_bits("whole", at, 0x10);
    // The padding of a record has no checksum.
    CHECK(changes_in(disk, "whole", fixture.file).value_or(whole) == whole);
    CHECK_FALSE(changes_in(disk, "short", fixture.file).has_value());
  }
}

TEST_CASE("history format: a page with a malformed effect is invalid") {
  const auto is_valid = [](std::string_view start, std::string_view end, std::size_t cut = 0) {
    std::string batch;
    LogBatchEncoder encoder(batch);
    encoder.begin();
    encoder.erase_range(start, end);
    encoder.finish(1, 1000);
    batch.resize(batch.size() - cut);
    std::string page;
    append_fixed32(page, static_cast<uint32_t>(batch.size()));
    return is_valid_page(page + batch, 0);
  };
  CHECK(is_valid("\x01", "\x02"));
  CHECK(is_valid("\xf8\xff\xff\xff\xff", "\xf9"));
  CHECK_FALSE(is_valid("\x01", "\x02", 1));
  for (const char* key : {"", "\xf8\x01", "\xf9"}) {
    CHECK_FALSE(is_valid(key, "\x02"));
    CHECK_FALSE(is_valid("\x01", key));
  }
}

TEST_CASE("history format: only the canonical name of a possible file is accepted") {
  const HistoryFile file{0xab, 5, 9, 12, 1000, 2000, 0};
  CHECK(file.name() == "00000000000000ab-5-9-12-1000-2000.log");
  CHECK(HistoryFile::parse(file.name()) == file);
  for (const char* name :
       {"", "open.log", "ab-5-9-12-1000-2000.log", "00000000000000ab-5-9-12-1000.log",
        "00000000000000ab-5-9-12-1000-2000.log.part", "00000000000000ab-9-5-12-1000-2000.log",
        "00000000000000ab-5-9-7-1000-2000.log", "00000000000000ab-05-9-12-1000-2000.log"}) {
    CHECK_FALSE(HistoryFile::parse(name).has_value());
  }
}

}  // namespace kvhost::engine::testing
