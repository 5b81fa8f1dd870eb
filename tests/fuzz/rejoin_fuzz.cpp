// Starts a member whose file REJOIN has arbitrary bytes. It either refuses the marker and changes
// nothing, or it completes the steps without losing a file.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

#include "fuzz/property.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/healing/rejoin_files.hpp"
#include "kvhost/utf8.hpp"
#include "support/crash_file_system.hpp"

namespace kvhost::host {
namespace {

using fuzz::require;

constexpr std::array kOldFiles = {"PULSE", "LEVEL", "raft"};

std::string content_of(engine::FileSystem& files, const std::string& name) {
  return read_small_file(files, "/d/" + name).value_or("");
}

// The marker without its step.
std::string member_in(const std::string& marker) {
  return marker.substr(marker.find(' ', marker.find('\n')));
}

void check_resumed(engine::FileSystem& files, const std::string& bytes,
                   const RejoinMarker& marker) {
  for (const std::string name : kOldFiles) {
    require(content_of(files, name) == name || content_of(files, "damaged/" + name) == name,
            "no old file is lost");
  }
  require(read_strategy_record(files, "/d").has_value(), "the node can read its strategy");
  require(is_utf8(marker.address), "a report can carry the address");
  const std::string joining = "kvhost-rejoin 1\njoining" + member_in(bytes);
  require(content_of(files, kRejoinFile) == joining, "only the step of the marker changes");
  require(resume_rejoin(files, "/d") && content_of(files, kRejoinFile) == joining,
          "the next start accepts the marker");
  require(begin_rejoin(files, "/d", marker) &&
              member_in(content_of(files, kRejoinFile)) == member_in(bytes),
          "a marker encodes to the bytes from which it was read");
}

void check_marker(const std::string& bytes) {
  engine::testing::CrashFileSystem files;
  require(files.create_directories("/d") && replace_file(files, "/d", kRejoinFile, bytes), "setup");
  for (const char* const name : kOldFiles) {
    require(replace_file(files, "/d", name, name).is_ok(), "setup");
  }
  const auto marker = resume_rejoin(files, "/d");
  if (marker) {
    require(marker->has_value(), "a marker is never ignored");
    return check_resumed(files, bytes, marker->value_or(RejoinMarker()));
  }
  const StatusCode code = marker.error().code();
  require(code == StatusCode::CORRUPTION || code == StatusCode::FORMAT_UNSUPPORTED,
          "the error code");
  const auto is_intact = [&](const char* name) { return content_of(files, name) == name; };
  require(std::ranges::all_of(kOldFiles, is_intact) && content_of(files, kRejoinFile) == bytes,
          "a refused marker changes nothing");
}

}  // namespace
}  // namespace kvhost::host

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kvhost::host::check_marker({reinterpret_cast<const char*>(data), size});
  return 0;
}
