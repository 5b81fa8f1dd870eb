// A place to which the service writes this node's backups.
//
// Threads:   names() and keys() may be called concurrently; the other calls run one at a time.
// Lifetime:  a target borrows its NodeLink.
#pragma once

#include <boost/json.hpp>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backup_names.hpp"
#include "history_rules.hpp"
#include "kvhost/context.hpp"
#include "node_link.hpp"
#include "remote/history_layout.hpp"
#include "remote/listing.hpp"
#include "remote/remote_path.hpp"
#include "retention.hpp"

namespace kvhost::backup {

struct TargetContents {
  bool has_marker = false;
  bool has_any_marker = false;  // of any node
  Origins backups;              // this node's, as far as they can be read
  ScheduledBackups scheduled;
  std::string unreadable;   // the name of a scheduled backup that is missing from `scheduled`
  std::string missing_key;  // the id of the key that `unreadable` needs, if that is the cause
};

using Listings = std::map<std::string, Result<Listing>>;
// By the names of backups, as in Listing::keys.
using KeysOfBackups = std::map<std::string, Result<std::vector<std::string>>>;

// One content, which several backups may share.
struct SharedFile {
  std::string pool;
  ListedFile file;
  std::vector<std::string> paths;  // BACKUP_NAME/FILE_NAME of each use, oldest first
};

class Target {
 public:
  virtual ~Target() = default;
  virtual const std::string& place() const = 0;
  // Creates the place if it is a directory, and checks that it is writable.
  virtual Status prepare() { return {}; }
  // A place that does not exist is empty.
  virtual Result<TargetContents> read() = 0;
  virtual Status write_marker() = 0;
  // The names of this node's complete backups, oldest first.
  virtual Result<std::vector<std::string>> names() const = 0;
  // Covers all backups in the place, whoever has made them.
  virtual Result<KeysOfBackups> keys() const = 0;
  // Returns the members `path`, `version`, `bytes` and `copied_bytes`. If `is_shared`, a copy of
  // this data directory may be writing too, so the files of unfinished backups must stay.
  // The backup does not rely on a stored file whose content_id() is among `suspects`.
  virtual Result<boost::json::object> write(const std::string& name, bool is_shared,
                                            const std::set<std::string>& suspects) = 0;
  // The lists of this node's backups. It fails if the marker is missing.
  virtual Result<Listings> listings() = 0;
  // Reads each stored copy. Only CORRUPTION means that one is missing or corrupt.
  virtual Status check(const SharedFile& shared) = 0;
  // Replaces the bad copies, and reads them back. `source` is a local file with this content, or
  // empty if the node has none.
  virtual Status repair(const SharedFile& shared, const std::string& source) = 0;
  virtual Status remove(const std::vector<std::string>& names) = 0;
  // These paths are relative to the place. A missing folder is empty.
  virtual Result<FileSizes> files_below(const std::string& folder) = 0;
  // Copies the files of a local directory into `folder`, durably.
  virtual Status add_files(const std::string& directory, const std::string& folder) = 0;
  virtual Status remove_files(const std::set<std::string>& paths) = 0;
  // What the operator should check when the marker is gone.
  virtual const char* advice() const = 0;
};

inline Status lost_marker(const Target& target) {
  return {StatusCode::IO_ERROR,
          "the target has lost this node's marker; " + std::string(target.advice()) +
              ", or run `kvctl service backup accept-target` to use it as it is"};
}

inline Status no_intact_copy() {
  return {StatusCode::CORRUPTION,
          "no intact copy is left, so make a new backup and remove the affected ones"};
}

std::unique_ptr<Target> make_folder_target(std::string directory, BackupNames names,
                                           NodeLink& link);
// Temporary files go below `scratch`.
Result<std::unique_ptr<Target>> make_remote_target(const RemotePath& path, BackupNames names,
                                                   NodeLink& link, const Log& log,
                                                   std::chrono::milliseconds timeout,
                                                   const std::string& scratch);

}  // namespace kvhost::backup
