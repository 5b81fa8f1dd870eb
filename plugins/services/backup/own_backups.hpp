// Records which backups of a target this data directory has made. A copy of the directory has the
// same node id, database and incarnation, so these cannot keep it from pruning the original's.
//
// The record is a folder with an empty file for each backup. Its name has the inode of its parent,
// which a copy of the files does not keep.
//
// Threads:   any, while holding the lock of the TargetState.
// Errors:    ignored, because a full disk must not prevent a backup. One that could not be recorded
//            counts as another directory's, and stays.
#pragma once

#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "retention.hpp"

namespace kvhost::backup {

class OwnBackups {
 public:
  explicit OwnBackups(const std::string& state_folder) : records_(state_folder + "/made") {
    struct stat facts {};
    static_cast<void>(::stat(state_folder.c_str(), &facts));
    folder_ = records_ / std::to_string(facts.st_ino);
  }

  // Takes over all of `backups`, whichever directory has made them.
  void adopt(const Origins& backups) const {
    std::error_code ignored;
    std::filesystem::remove_all(records_, ignored);
    create_folder();
    for (const auto& [name, origin] : backups) add(name);
  }
  void add(const std::string& name) const {
    create_folder();
    std::ofstream(folder_ / name).close();
  }
  bool has_record() const { return exists(records_); }
  bool contains(const std::string& name) const { return exists(folder_ / name); }

  // Forgets the backups that have been removed, or were never completed.
  void keep_only(const Origins& backups) const {
    std::error_code ignored;
    for (std::filesystem::directory_iterator entry(folder_, ignored), end; entry != end;
         entry.increment(ignored)) {
      if (!backups.contains(entry->path().filename())) std::filesystem::remove(*entry, ignored);
    }
  }

 private:
  // It creates no parent, because a data directory that was removed must stay absent.
  void create_folder() const {
    std::error_code ignored;
    for (const auto& path : {records_, folder_}) std::filesystem::create_directory(path, ignored);
  }
  static bool exists(const std::filesystem::path& path) {
    std::error_code ignored;
    return std::filesystem::exists(path, ignored);
  }

  std::filesystem::path records_;
  std::filesystem::path folder_;
};

}  // namespace kvhost::backup
