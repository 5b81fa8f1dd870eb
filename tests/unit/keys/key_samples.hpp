// Two keys, and a folder for the files that hold them.
#pragma once

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "kvhost/base64.hpp"
#include "kvhost/testing/temporary_folder.hpp"

namespace kvhost::testing {

using Keys = std::vector<std::string>;

inline const std::string kNewKey = "the new key, which has 32 bytes.";
inline const std::string kOldKey = "the old key, which has 32 bytes.";
inline const std::string kNewLine = encode_base64(kNewKey);
inline const std::string kOldLine = encode_base64(kOldKey);

struct KeyFolder : TemporaryFolder {
  // Returns the path of the file, which only its owner can read.
  std::string write(const std::string& name, const std::string& content) const {
    using std::filesystem::perms;
    const std::filesystem::path file = path() + "/" + name;
    create_directories(file.parent_path());
    std::ofstream(file, std::ios::binary) << content;
    permissions(file, perms::owner_read | perms::owner_write);
    return file;
  }
};

}  // namespace kvhost::testing
