// The backups in one folder of a remote. A backup is a list, NAME/BACKUP, of files in a pool, which
// stores each content once.
//
// 1. A list is uploaded after its files, and removed before them. So every listed backup survives
//    a kill at any point.
// 2. A file is removed only if all lists could be read and none of them names it.
// 3. Nothing sweeps a pool while another process may upload to it, because that upload has no list
//    yet. A service sweeps its own pool, and the operator chooses the time of a removal.
// 4. Of two writers of the same name, at most one succeeds.
// 5. An object that cannot be read affects only the backups that need it.
//
// Threads:   any; the calls block.
// Errors:    those of rclone.hpp and listing.hpp, and CONFLICT if a name is taken.
// Format:    docs/formats/backup.md
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "remote/history_layout.hpp"
#include "remote/listing.hpp"
#include "remote/rclone.hpp"

namespace kvhost::backup {

// The files with which nodes mark their targets begin with this.
inline constexpr const char* kMarkerPrefix = ".kvhost-target-";
// The pools of kvctl begin with this.
inline constexpr const char* kManualPoolPrefix = "kvctl-";

// Eight random hexadecimal digits.
std::string random_suffix();

// Identifies what the backups of a target share. The pool of a directory is empty.
inline std::string content_id(const std::string& pool, const ListedFile& file) {
  return pool + "/" + file.object();
}

struct RemoteContents {
  // OK, or the error of a missing folder or bucket. An object store has no folders to miss.
  Status folder;
  std::map<std::string, Result<Listing>> backups;
  std::set<std::string> markers;
};

// Makes a listed file available under a new local path, as a link or as a copy.
using FileSupplier = std::function<Status(const ListedFile& file, const std::string& path)>;
// Links the files of a local directory.
FileSupplier files_in(const std::string& directory);

struct BadObject {
  std::string path;
  std::string problem;
};

struct Removal {
  // OK, or why the files of the removed backups are still there.
  Status files;
};

class Remote {
 public:
  // Temporary files go below `scratch`.
  Remote(RemotePath root, Rclone rclone, std::string scratch, std::function<uint64_t()> now_ms)
      : root_(std::move(root)),
        rclone_(std::move(rclone)),
        scratch_(std::move(scratch)),
        now_ms_(std::move(now_ms)) {}

  const RemotePath& root() const { return root_; }
  const Rclone& rclone() const { return rclone_; }
  Result<RemoteContents> read() const;
  // Fails if the bucket is missing. Some servers would create it, and others deny the access.
  Status check_is_writable(const RemoteContents& contents) const;
  // Writes a small object and reads it back.
  Status put(const std::string& name, const std::string& text) const;
  // Writes the list of a backup or a set, unless its name is taken.
  Status publish(const Listing& listing) const;

  // Uploads the files that the pool lacks, and then the list. Returns the size of the new files.
  // It shares no object whose content_id() is among `suspects`, but uploads it again.
  Result<uint64_t> upload(const Listing& listing, const FileSupplier& supply,
                          const std::set<std::string>& suspects) const;
  // Reads an object without storing it. Only CORRUPTION means that it is missing or corrupt.
  Status check(const std::string& pool, const ListedFile& file) const;
  // Uploads a file, whatever the pool has under its name.
  Status replace(const std::string& pool, const ListedFile& file, const FileSupplier& supply) const;
  struct HiddenCorruption {
    std::set<std::string> suspects;
    Status failure;  // why some objects were not read
  };
  // The suspects for upload() on a remote without hashes, where rclone compares only sizes. It
  // reads the objects that `next` would share.
  HiddenCorruption hidden_corruption(const Listing& next) const;
  // Puts the files into `directory`, except for those that are missing or corrupt.
  Result<std::vector<BadObject>> download(const Listing& listing,
                                          const std::string& directory) const;
  // Removes these backups, and then the files that no list names. An error means that a backup may
  // still be there.
  Result<Removal> remove(const std::vector<std::string>& names) const;
  // Removes only a list, which is safe during any upload. The next backup may use the files.
  Status withdraw(const std::string& name) const { return remove_objects({name + "/BACKUP"}); }
  // Removes the files of interrupted uploads from the pool of `next`, unless `next` needs them.
  Status sweep(const Listing& next) const;

  // ---- Objects outside the pools, by their paths below the root.

  // A missing folder is empty.
  Result<FileSizes> objects_below(const std::string& folder) const {
    return objects_in(folder, {"--recursive"});
  }
  // Uploads the files of a local directory into `folder`, and checks their sizes there.
  Status upload_directory(const std::string& directory, const std::string& folder) const;
  // Puts each object at its path below `directory`. A missing object is not an error.
  Status download_objects(const std::set<std::string>& paths, const std::string& directory) const;
  // Says what is wrong with an object that a download has not copied.
  Result<std::string> problem_of(const std::string& object, const Status& failure) const;
  Status remove_objects(const std::set<std::string>& paths) const;

 private:
  // The size of each object that `rclone lsf` finds with these flags. A missing folder is empty.
  Result<std::map<std::string, uint64_t>> objects_in(const std::string& folder,
                                                     std::vector<std::string> flags = {}) const;
  Result<std::set<std::string>> paths_in(const std::string& folder) const;
  // Completes `contents` after `failure` has kept rclone from copying all lists.
  Status read_one_by_one(RemoteContents& contents, const Status& failure) const;
  Status check_is_only_claim(const std::string& name, const std::string& claim) const;
  Status remove_files_of(const std::vector<Result<Listing>>& removed,
                         const RemoteContents& rest) const;
  Status upload_files(const Listing& listing, const FileSupplier& supply,
                      const char* comparison) const;
  Status overwrite(const std::string& pool, const ListedFile& file,
                   const FileSupplier& supply) const;
  // The output of `rclone backend features`, or null if it is not JSON.
  Result<boost::json::value> features() const;
  Status remove_unlisted(std::set<std::string> paths, const RemoteContents& contents) const;

  RemotePath root_;
  Rclone rclone_;
  std::string scratch_;
  std::function<uint64_t()> now_ms_;
};

}  // namespace kvhost::backup
