// The backups in one folder of a remote. A backup is a list, NAME/BACKUP, of files in a pool, which
// stores each content once.
//
// 1. A list is uploaded after its files, and removed before them. So every listed backup survives
//    a kill at any point.
// 2. A file is removed only if all lists could be read and none of them names it.
// 3. Only the one writer of a pool sweeps it, because another's upload may not have its list yet.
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

#include "remote/listing.hpp"
#include "remote/rclone.hpp"

namespace kvhost::backup {

// The files with which nodes mark their targets begin with this.
inline constexpr const char* kMarkerPrefix = ".kvhost-target-";

struct RemoteContents {
  // OK, or the error of a missing folder or bucket. An object store has no folders to miss.
  Status folder;
  std::map<std::string, Result<Listing>> backups;
  std::set<std::string> markers;

  // A server may answer a write to a missing bucket with "access denied".
  Status explain(const Status& failed_write) const {
    if (folder.is_ok()) return failed_write;
    return failed_write.with_message(
        failed_write.message() + "; the bucket or directory does not exist, so create it first");
  }
};

// Makes a listed file available under a new local path, as a link or as a copy.
using FileSupplier = std::function<Status(const ListedFile& file, const std::string& path)>;
// Links the files of a local directory.
FileSupplier files_in(const std::string& directory);

struct BadObject {
  std::string path;
  std::string problem;
};

class Remote {
 public:
  // Temporary files go below `scratch`.
  Remote(RemotePath root, Rclone rclone, std::string scratch)
      : root_(std::move(root)), rclone_(std::move(rclone)), scratch_(std::move(scratch)) {}

  const RemotePath& root() const { return root_; }
  Result<RemoteContents> read() const;
  // Writes a small object and reads it back.
  Status put(const std::string& name, const std::string& text) const;

  // Uploads the files that the pool lacks, and then the list. Returns the size of the new files.
  Result<uint64_t> upload(const Listing& listing, const FileSupplier& supply) const;
  // Puts the files into `directory`, except for those that are missing or corrupt.
  Result<std::vector<BadObject>> download(const Listing& listing,
                                          const std::string& directory) const;
  // Removes these backups, and the files that only they name.
  Status remove(const std::vector<std::string>& names) const;
  // Removes the files of interrupted uploads from the pool of `next`, unless `next` needs them.
  Status sweep(const Listing& next) const;

 private:
  // The size of each object in a pool.
  Result<std::map<std::string, uint64_t>> objects_in(const std::string& pool) const;
  Status upload_files(const Listing& listing, const FileSupplier& supply) const;
  Status remove_unlisted(std::set<std::string> paths, const RemoteContents& contents) const;
  Status remove_objects(const std::set<std::string>& paths) const;

  RemotePath root_;
  Rclone rclone_;
  std::string scratch_;
};

}  // namespace kvhost::backup
