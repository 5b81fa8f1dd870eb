#include "remote/remote_path.hpp"

#include <algorithm>
#include <cctype>
#include <filesystem>

#include "kvhost/detail/path_checks.hpp"

namespace kvhost::backup {
namespace {

// rclone itself decides about characters outside ASCII, which its versions treat differently.
bool is_remote_name(std::string_view name) {
  return !name.empty() && name.front() != '-' && std::ranges::all_of(name, [](unsigned char c) {
    return std::isalnum(c) != 0 || c >= 0x80 ||
           std::string_view("_-.+@ ").find(static_cast<char>(c)) != std::string_view::npos;
  });
}

Status check_url(const std::string& text, std::size_t colon) {
  if (!text.starts_with("s3://")) {
    return {StatusCode::INVALID_ARGUMENT,
            text.substr(0, colon) +
                ":// is not supported; use s3://BUCKET/PATH, or define a remote with `rclone "
                "config` and use NAME:PATH"};
  }
  const std::string bucket = text.substr(5, text.find('/', 5) - 5);
  if (bucket.find_first_of("@:") != std::string::npos || text.find('?') != std::string::npos) {
    return {StatusCode::INVALID_ARGUMENT,
            "expected s3://BUCKET/PATH without credentials, a port or a query; set "
            "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL instead"};
  }
  if ((text + "/").find("/./") != std::string::npos ||
      (text + "/").find("/../") != std::string::npos) {
    return {StatusCode::INVALID_ARGUMENT, "expected s3://BUCKET/PATH without the parts . and .."};
  }
  if (!bucket.empty()) return {};
  return {StatusCode::INVALID_ARGUMENT, "expected s3://BUCKET/PATH, but the bucket is missing"};
}

}  // namespace

Result<std::pair<RemotePath, std::string>> RemotePath::split() const {
  const std::size_t root =
      is_s3_url() ? std::min(text.find('/', 5), text.size()) : text.find(':', 1);
  const std::size_t cut = text.find_last_of("/:");
  if (cut < root || cut + 1 == text.size()) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  text + " does not name a backup; append a name that `kvctl backup list` shows");
  }
  const bool keeps_separator = text[cut] == ':' || text[cut - 1] == ':';
  return std::pair(RemotePath{text.substr(0, cut + (keeps_separator ? 1 : 0))},
                   text.substr(cut + 1));
}

Result<std::optional<RemotePath>> parse_remote_path(const std::string& text) {
  const std::optional<RemotePath> local;
  const std::size_t colon = text.find(':', 1);
  if (colon == std::string::npos) return local;
  const std::size_t begin = text.starts_with(':') ? 1 : 0;
  const std::size_t end = std::min(colon, text.find(','));
  if (text.find('/') < colon && text.find('/') < text.find('=', end)) return local;
  if (!is_remote_name(std::string_view(text).substr(begin, end - begin))) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the text before the colon is not a valid name of a remote; define one with "
                  "`rclone config`, or begin a local path with ./");
  }
  if (begin == 0 && end == colon && text.compare(colon, 3, "://") == 0) {
    KVHOST_TRY(check_url(text, colon));
  } else if (end != colon) {
    return Status(
        StatusCode::INVALID_ARGUMENT,
        "a remote with parameters is not supported, because they would show in the list "
        "of processes; define the remote with `rclone config` or RCLONE_CONFIG_* variables");
  }
  RemotePath path{text};
  // rclone keeps an empty part in some commands and drops it in others.
  for (std::size_t at = 0; (at = path.text.find("//", colon + 2)) != std::string::npos;) {
    path.text.erase(at, 1);
  }
  while (path.text.ends_with('/') && !path.text.ends_with(":/")) path.text.pop_back();
  return std::optional(path);
}

bool may_be_local(const std::string& text) {
  const std::size_t colon = text.find(':');
  if (colon == 0 || colon >= text.find('/') || text.compare(colon, 3, "://") == 0) return false;
  std::error_code ignored;
  return detail::is_colon_of_time(text, colon) ||
         std::filesystem::exists(text.substr(0, text.find('/')), ignored);
}

}  // namespace kvhost::backup
