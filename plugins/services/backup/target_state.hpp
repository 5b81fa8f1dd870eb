// What the node remembers about a target across restarts. It is a folder in the data directory with
// empty files: `marked` exists once the target has a marker, `restored` if a restore expects it to
// have one, and the modification time of `success` is that of the last backup. Temporary files lie
// in its subfolder `scratch`. The Verifier keeps its record there too.
//
// Threads:   any, while holding the lock.
// Errors:    IO_ERROR.
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string>

#include "kvhost/listen.hpp"
#include "node_link.hpp"
#include "own_backups.hpp"
#include "remote/listing.hpp"
#include "remote/restore_note.hpp"

namespace kvhost::backup {

class TargetState {
 public:
  TargetState(const std::string& data_dir, const std::string& place)
      : folder_(data_dir + "/.backup-targets/" + checksum_text(place)),
        restore_note_(restore_note_path(data_dir)) {}

  std::string scratch() const { return folder_ + "/scratch"; }
  std::string verification_path() const { return folder_ + "/verification.json"; }
  OwnBackups own_backups() const { return OwnBackups(folder_); }
  bool is_marked() const { return time_of("marked") != 0; }
  Status set_marked() const { return touch("marked"); }
  bool is_restored() const { return has_restore_note() || time_of("restored") != 0; }
  // Once every target has its copy, the note can go, so that it does not apply to later targets.
  Status copy_restore_note() const { return has_restore_note() ? touch("restored") : Status(); }
  // Unix time, or 0.
  double last_success_seconds() const { return time_of("success"); }
  Status note_success() const { return touch("success"); }

  // Whether a backup or a history file has writes that a rollback of the data directory undid.
  bool is_abandoned(const std::string& name) const { return time_of("abandoned-" + name) != 0; }
  Status set_abandoned(const std::string& name) const { return touch("abandoned-" + name); }

  // Creates the folders, and removes the temporary files of a process that was killed. Returns
  // false if another instance holds the lock.
  bool prepare() const {
    const ScopedFd folder(::open(folder_.c_str(), O_RDONLY | O_CLOEXEC));
    if (folder.is_open() && ::flock(folder.get(), LOCK_EX | LOCK_NB) != 0) return false;
    clear_scratch();
    return true;
  }
  // Requires the lock.
  void clear_scratch() const {
    std::error_code ignored;  // the next temporary file reports it
    std::filesystem::remove_all(scratch(), ignored);
    create_folders();
  }
  // Excludes other threads, and the other instance of the service during a reload.
  Result<ScopedFd> lock(NodeLink& link) const {
    create_folders();
    ScopedFd folder(::open(folder_.c_str(), O_RDONLY | O_CLOEXEC));
    if (!folder.is_open()) return failure(folder_);
    while (::flock(folder.get(), LOCK_EX | LOCK_NB) != 0) {
      if (errno != EWOULDBLOCK) return failure(folder_);
      KVHOST_TRY(link.wait(std::chrono::milliseconds(20)));
    }
    return folder;
  }

 private:
  // It does not create a data directory that was removed, because a restore would refuse that.
  void create_folders() const {
    std::error_code error;  // a backup reports it; the node must start even on a full disk
    std::filesystem::create_directory(std::filesystem::path(folder_).parent_path(), error);
    if (!error) std::filesystem::create_directories(scratch(), error);
  }
  static Status failure(const std::string& path) {
    return {StatusCode::IO_ERROR,
            "cannot use " + path + ": " + std::generic_category().message(errno)};
  }
  bool has_restore_note() const { return ::access(restore_note_.c_str(), F_OK) == 0; }
  double time_of(const std::string& name) const {
    struct stat facts {};
    if (::stat((folder_ + "/" + name).c_str(), &facts) != 0) return 0;
    return static_cast<double>(facts.st_mtim.tv_sec) +
           static_cast<double>(facts.st_mtim.tv_nsec) / 1e9;
  }
  Status touch(const std::string& name) const {
    const std::string path = folder_ + "/" + name;
    const ScopedFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
    return file.is_open() ? Status() : failure(path);
  }

  std::string folder_;
  std::string restore_note_;
};

}  // namespace kvhost::backup
