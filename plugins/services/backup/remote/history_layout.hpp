// Where a place keeps history files: ROOT/.history/DATABASE/NODE/FILE. Releases that do not know
// the folder ignore it, because the name of a backup never begins with a dot.
//
// Threads:   any.
// Errors:    IO_ERROR.
// Format:    docs/formats/backup.md
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

#include "kvhost/result.hpp"

namespace kvhost::backup {

inline constexpr const char* kHistoryFolder = ".history";
// An empty file with this prefix names the shard whose history lies beside it.
inline constexpr const char* kShardLabel = "shard.";

// The sizes of files, by their paths below some folder.
using FileSizes = std::map<std::string, uint64_t>;

// A missing folder is empty. Other nodes may remove files meanwhile.
inline Result<FileSizes> local_files_below(const std::filesystem::path& folder) {
  namespace fs = std::filesystem;
  constexpr int kAttempts = 10;
  FileSizes found;
  std::error_code error;
  // If a file is removed after its name was listed, its successor may not be among the names.
  bool has_lost_file = true;
  for (int attempt = 0; has_lost_file && attempt < kAttempts; ++attempt) {
    has_lost_file = false;
    found.clear();
    for (fs::recursive_directory_iterator entry(folder, error); !error && entry != fs::end(entry);
         entry.increment(error)) {
      std::error_code not_a_file;
      const uint64_t bytes = entry->file_size(not_a_file);
      if (!not_a_file) found[entry->path().lexically_relative(folder)] = bytes;
      if (not_a_file == std::errc::no_such_file_or_directory) has_lost_file = true;
    }
  }
  if (!error || (found.empty() && error == std::errc::no_such_file_or_directory)) return found;
  return Status(StatusCode::IO_ERROR, "cannot list " + folder.string() + ": " + error.message());
}

}  // namespace kvhost::backup
