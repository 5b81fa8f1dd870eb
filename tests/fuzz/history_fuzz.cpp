// Feeds arbitrary bytes to the readers of a history file, of its pages and of its name.
#include <cstdint>
#include <string_view>

#include "history/history_page.hpp"
#include "history/history_reader.hpp"
#include "support/crash_file_system.hpp"
#include "unit/encryption/fixture_key.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace engine = kvhost::engine;
  engine::testing::fixture_key();
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  static_cast<void>(engine::HistoryFile::parse(input));
  static_cast<void>(engine::HistoryHead::decode(input));
  if (engine::is_valid_page(input, 0)) {
    engine::ChangeHistory::Page page;
    engine::decode_changes(input, page);
  }
  engine::testing::CrashFileSystem files;
  static_cast<void>((*files.create("file"))->append(input));
  static_cast<void>(engine::read_history_file(files, "file", {},
                                              [](std::string_view) { return kvhost::Status(); }));
  return 0;
}
