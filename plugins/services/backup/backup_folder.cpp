#include "backup_folder.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <utility>

namespace kvhost::backup {
namespace {

namespace fs = std::filesystem;

constexpr const char* kTimeFormat = "%Y%m%dT%H%M%S.";
// The store also uses this suffix for a backup that is not complete.
constexpr const char* kPartial = ".tmp";

}  // namespace

BackupFolder::BackupFolder(std::string directory, std::string node_id)
    : directory_(std::move(directory)), node_id_(std::move(node_id)) {
  std::ranges::replace_if(
      node_id_, [](unsigned char c) { return std::isalnum(c) == 0 && c != '-'; }, '_');
}

Status BackupFolder::prepare() const {
  std::error_code error;
  fs::create_directories(directory_, error);
  if (!error && ::access(directory_.c_str(), W_OK | X_OK) != 0)
    error = {errno, std::generic_category()};
  if (!error) return {};
  return {StatusCode::IO_ERROR, "cannot write backups to " + directory_ + ": " + error.message()};
}

std::string BackupFolder::name_at(uint64_t time_ms) const {
  const auto seconds = static_cast<std::time_t>(time_ms / 1000);
  std::tm time{};
  std::array<char, 32> text{};
  std::strftime(text.data(), text.size(), kTimeFormat, ::gmtime_r(&seconds, &time));
  return text.data() + std::to_string(1000 + time_ms % 1000).substr(1) + "Z-" + node_id_;
}

std::vector<uint64_t> BackupFolder::times_of(std::string_view suffix) const {
  std::vector<uint64_t> times;
  std::error_code error;
  for (fs::directory_iterator entry(directory_, error); !error && entry != fs::end(entry);
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    std::tm time{};
    const char* const rest = ::strptime(name.c_str(), kTimeFormat, &time);
    if (rest == nullptr) continue;
    const uint64_t time_ms =
        static_cast<uint64_t>(::timegm(&time)) * 1000 + std::strtoull(rest, nullptr, 10);
    if (name == name_at(time_ms).append(suffix)) times.push_back(time_ms);
  }
  std::ranges::sort(times);
  return times;
}

Status BackupFolder::prune(std::size_t keep) const {
  const std::vector<uint64_t> times = list();
  const auto path_at = [this](uint64_t time_ms) { return directory_ + "/" + name_at(time_ms); };
  std::error_code error;
  // A crash must not leave half a backup under the name of a complete one.
  for (std::size_t i = 0; i + keep < times.size() && !error; ++i) {
    fs::rename(path_at(times[i]), path_at(times[i]) + kPartial, error);
  }
  for (const uint64_t time_ms : times_of(kPartial)) {
    // A newer one may still be in progress.
    if (error || times.empty() || time_ms > times.back()) break;
    fs::remove_all(path_at(time_ms) + kPartial, error);
  }
  if (!error) return {};
  return {StatusCode::IO_ERROR,
          "cannot remove old backups from " + directory_ + ": " + error.message()};
}

}  // namespace kvhost::backup
