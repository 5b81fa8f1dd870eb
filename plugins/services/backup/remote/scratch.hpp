// A private folder for the files that are exchanged with rclone, which is removed with the object.
//
// Threads:   one.
// Errors:    std::filesystem::filesystem_error, which with_file_errors() turns into a Status.
#pragma once

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

#include "kvhost/result.hpp"

namespace kvhost::backup {

class Scratch {
 public:
  static constexpr const char* kPrefix = ".kvhost-transfer-";

  explicit Scratch(const std::filesystem::path& parent, const char* prefix = kPrefix)
      : path_((parent / prefix).string() + "XXXXXX") {
    if (::mkdtemp(path_.data()) == nullptr) fail("cannot create a temporary folder", parent);
    path_ = std::filesystem::absolute(path_);
  }
  Scratch(const Scratch&) = delete;
  Scratch& operator=(const Scratch&) = delete;
  ~Scratch() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }

  const std::string& path() const { return path_; }
  // Returns the path of the new file.
  std::string write(const std::string& name, std::string_view text) const {
    std::string path = path_ + "/" + name;
    if (!(std::ofstream(path, std::ios::binary) << text).flush()) fail("cannot write", path);
    return path;
  }

 private:
  [[noreturn]] static void fail(const char* what, const std::filesystem::path& path) {
    throw std::filesystem::filesystem_error(what, path, {errno, std::generic_category()});
  }

  std::string path_;
};

template <typename Work>
auto with_file_errors(Work work) -> decltype(work()) {
  try {
    return work();
  } catch (const std::filesystem::filesystem_error& thrown) {
    const bool is_full = thrown.code() == std::errc::no_space_on_device;
    return Status(is_full ? StatusCode::NO_SPACE : StatusCode::IO_ERROR, thrown.what());
  }
}

}  // namespace kvhost::backup
