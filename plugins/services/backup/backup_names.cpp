#include "backup_names.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdlib>
#include <ctime>
#include <utility>

namespace kvhost::backup {
namespace {

constexpr const char* kTimeFormat = "%Y%m%dT%H%M%S.";

}  // namespace

BackupNames::BackupNames(std::string node_id) : node_(std::move(node_id)) {
  std::ranges::replace_if(
      node_, [](unsigned char c) { return std::isalnum(c) == 0 && c != '-'; }, '_');
}

std::string BackupNames::at(uint64_t time_ms) const {
  const auto seconds = static_cast<std::time_t>(time_ms / 1000);
  std::tm time{};
  std::array<char, 32> text{};
  std::strftime(text.data(), text.size(), kTimeFormat, ::gmtime_r(&seconds, &time));
  return text.data() + std::to_string(1000 + time_ms % 1000).substr(1) + "Z-" + node_;
}

std::optional<uint64_t> BackupNames::time_of(const std::string& name,
                                             const std::string& suffix) const {
  std::tm time{};
  const char* const rest = ::strptime(name.c_str(), kTimeFormat, &time);
  if (rest == nullptr) return std::nullopt;
  const uint64_t time_ms =
      static_cast<uint64_t>(::timegm(&time)) * 1000 + std::strtoull(rest, nullptr, 10);
  return name == at(time_ms) + suffix ? std::optional(time_ms) : std::nullopt;
}

bool BackupNames::is_scheduled(const std::string& name) {
  const std::size_t end = name.find("Z-");
  return end != std::string::npos && BackupNames(name.substr(end + 2)).time_of(name);
}

}  // namespace kvhost::backup
