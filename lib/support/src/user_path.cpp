#include "support/user_path.hpp"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <string_view>

namespace kvhost::support {
namespace {

constexpr std::string_view kVariableBytes =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";

std::string variable_value(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? "" : value;
}

// Empty if the user is unknown. An empty `user` is the current one.
std::string home_of(const std::string& user) {
  if (user.empty() && !variable_value("HOME").empty()) return variable_value("HOME");
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  if (user.empty()) {
    ::getpwuid_r(::geteuid(), &entry, buffer.data(), buffer.size(), &found);
  } else {
    ::getpwnam_r(user.c_str(), &entry, buffer.data(), buffer.size(), &found);
  }
  return found == nullptr ? "" : found->pw_dir;
}

// Shells set HOSTNAME without exporting it, and systemd does not set it.
std::string braced_value(const std::string& name) {
  std::string value = variable_value(name);
  if (!value.empty() || name != "HOSTNAME") return value;
  std::array<char, 256> host{};
  return ::gethostname(host.data(), host.size() - 1) == 0 ? host.data() : "";
}

Result<std::string> expanded(const std::string& written, bool is_path) {
  std::string path;
  std::size_t at = 0;
  if (is_path && written.starts_with('~')) {
    const std::size_t slash = std::min(written.find('/'), written.size());
    path = home_of(written.substr(1, slash - 1));
    if (path.empty() && slash == 1) {
      return Status(StatusCode::INVALID_ARGUMENT, "the environment variable HOME is not set");
    }
    if (!path.empty()) at = slash;
  }
  while (at < written.size()) {
    const bool has_braces = written.compare(at, 2, "${") == 0;
    if (!has_braces && !(is_path && written[at] == '$')) {
      path += written[at++];
      continue;
    }
    const std::size_t begin = at + (has_braces ? 2 : 1);
    const std::size_t end =
        std::min(written.find_first_not_of(kVariableBytes, begin), written.size());
    const std::string name = written.substr(begin, end - begin);
    const std::string value = has_braces ? braced_value(name) : variable_value(name);
    if (has_braces && (name.empty() || written[end] != '}')) {
      return Status(StatusCode::INVALID_ARGUMENT, "write an environment variable as ${NAME}");
    }
    if (has_braces && value.empty()) {
      return Status(StatusCode::INVALID_ARGUMENT,
                    "the environment variable " + name + " is not set or is empty");
    }
    path += value.empty() ? "$" + name : value;
    at = end + (has_braces ? 1 : 0);
  }
  return path;
}

}  // namespace

Result<std::string> expand_variables(const std::string& written) {
  return expanded(written, false);
}

Result<UserPath> expand_path(const std::string& written, const std::string& base) {
  const Result<std::string> meant = expanded(written, true);
  if (meant && *meant == written) {
    const bool is_suspect = written.starts_with('$') && !written.starts_with("$/");
    return UserPath{
        written, is_suspect ? "\"" + written +
                                  "\" was not expanded, because the environment variable is not set"
                            : ""};
  }
  namespace fs = std::filesystem;
  const fs::path literal = (fs::path(base) / written).lexically_normal();
  std::error_code failure;
  if (fs::is_regular_file(literal, failure) ||
      (fs::is_directory(literal, failure) && !fs::is_empty(literal, failure))) {
    return UserPath{written, "\"" + written + "\" was not expanded, because " + literal.string() +
                                 " exists and holds data" +
                                 (meant ? "; to use " + *meant + ", move the data there" : "")};
  }
  if (!meant) return meant.error();
  return UserPath{*meant};
}

}  // namespace kvhost::support
