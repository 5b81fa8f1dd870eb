#include "log/newest_segment.hpp"

#include <algorithm>
#include <string_view>

#include "log/log_format.hpp"
#include "log/segment_chain.hpp"

namespace kvhost::engine {
namespace {

constexpr std::string_view kMarkerPrefix = "newest-";
constexpr std::string_view kMarkedSuffix = ".log";

std::string marker_name(uint64_t number) {
  const std::string segment = segment_file_name(number);
  return std::string(kMarkerPrefix) + segment.substr(0, segment.size() - kMarkedSuffix.size());
}

// Returns 0 if there is no marker.
uint64_t marked_segment(const std::vector<std::string>& names) {
  uint64_t newest = 0;
  for (const std::string& name : names) {
    if (!name.starts_with(kMarkerPrefix)) continue;
    const std::string segment = name.substr(kMarkerPrefix.size()).append(kMarkedSuffix);
    newest = std::max(newest, parse_segment_file_name(segment).value_or(0));
  }
  return newest;
}

}  // namespace

// A rename is atomic, and needs neither disk space nor an inode.
Status record_newest_segment(FileSystem& files, const std::string& directory, uint64_t number) {
  KVHOST_TRY_ASSIGN(const auto names, files.list(directory));
  const std::string path = directory + "/" + marker_name(number);
  if (const uint64_t old = marked_segment(names); old != 0) {
    KVHOST_TRY(files.rename(directory + "/" + marker_name(old), path));
  } else {
    KVHOST_TRY_ASSIGN(const auto file, files.create(path));
    KVHOST_TRY(file->close());
  }
  return files.sync_directory(directory);
}

Status check_newest_segment(const std::string& directory, const std::vector<std::string>& names) {
  const uint64_t marked = marked_segment(names);
  const std::vector<uint64_t> segments = segment_numbers(names);
  if (marked <= (segments.empty() ? 0 : segments.back())) return Status::ok();
  return {StatusCode::CORRUPTION, directory + ": expected the newest segment " +
                                      segment_file_name(marked) + " (according to " +
                                      marker_name(marked) + "), but the file is missing"};
}

}  // namespace kvhost::engine
