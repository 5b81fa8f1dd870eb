// Feeds arbitrary bytes to the reader of HEALING, as the file and as the payload of intact slots.
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/property.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/healing/healing_file.hpp"
#include "support/crash_file_system.hpp"

namespace kvhost::host {
namespace {

void check_notes(engine::FileSystem& files) {
  Result<HealingFile> file = HealingFile::open(files, "/d", 22, 23);
  if (!file) {
    return fuzz::require(file.error().code() == StatusCode::FORMAT_UNSUPPORTED, "the error code");
  }
  HealingNotes notes = file->found().value_or(HealingNotes());
  notes.has_stopped = true;
  fuzz::require(file->store(notes).is_ok(), "the notes are stored");
  const Result<HealingFile> again = HealingFile::open(files, "/d", 23, 24);
  fuzz::require(again && again->found().value_or(HealingNotes()).has_stopped, "a stop lasts");
}

}  // namespace
}  // namespace kvhost::host

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace kvhost;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  engine::testing::CrashFileSystem files;
  fuzz::require(
      files.create_directories("/d") && host::replace_file(files, "/d", host::kHealingFile, bytes),
      "setup");
  host::check_notes(files);
  host::SlotFile slots(files, "/d", host::kHealingFile, "KVHHEALS");
  fuzz::require(slots.create(std::string_view(bytes).substr(0, 8000)).is_ok(), "setup");
  host::check_notes(files);
  return 0;
}
