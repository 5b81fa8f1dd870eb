// A directory or a remote that holds backups, and sets of them.
//
// Threads:   one.
// Lifetime:  it borrows the invocation.
// Errors:    those of kvhost/engine/backup.hpp and remote/remote.hpp.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "backup/source.hpp"
#include "kvhost/engine/archive.hpp"
#include "kvhost/engine/backup.hpp"

namespace kvhost::kvctl {

struct WrittenBackup {
  backup::Listing listing;
  std::optional<uint64_t> uploaded_bytes{};
};

using Listings = std::map<std::string, Result<backup::Listing>>;

class BackupPlace {
 public:
  virtual ~BackupPlace() = default;
  virtual std::string path_of(const std::string& name) const = 0;
  // Fails if the place does not exist.
  virtual Result<Listings> list() = 0;
  // A remote is listed only once, until this is called.
  virtual void forget_contents() {}
  // False if the place cannot be read.
  virtual bool is_missing(const std::string& name) = 0;
  // The record of the set `name`. It has no shards if `name` is a single backup.
  virtual Result<backup::Listing> set_named(const std::string& name) = 0;
  // Whether a node's service uses this place.
  virtual bool has_marker() = 0;
  // The name of a backup without --name, given the time as text.
  virtual std::string default_name(const std::string& time) const = 0;
  // CONFLICT if the name is taken.
  virtual Status check_is_free(const std::string& name) = 0;
  virtual Result<WrittenBackup> write(const std::string& name, uint64_t now_ms,
                                      BackupSource& source) = 0;
  virtual Status write_set(const backup::Listing& set) = 0;
  // If the backup is whole, `check` gets a directory with its files, and its error is returned.
  using Check = std::function<Status(const std::string& directory)>;
  virtual Result<engine::VerifyReport> verify(const std::string& name, const Check& check) = 0;
  virtual Result<backup::Listing> restore(const std::string& name, const std::string& data_dir,
                                          const engine::RestoreStep& step, uint64_t jump) = 0;
  // By their paths below the folder backup::kHistoryFolder.
  virtual Result<backup::FileSizes> history_files() = 0;
  // See Archive::fetch. The files' paths are those of path_of().
  virtual Result<std::string> fetch(std::span<const engine::ArchivedFile> upcoming) = 0;
  // Removes backups and records of sets. A name that is not there is not an error.
  virtual Result<backup::Removal> remove(const std::vector<std::string>& names) = 0;
  // Removes a backup that this command has written, but not the files that others may share.
  virtual Status withdraw(const std::string& name) = 0;
};

// `path` is a directory or a remote.
Result<std::unique_ptr<BackupPlace>> open_place(const Invocation& call, const std::string& path);
std::unique_ptr<BackupPlace> make_folder_place(std::string root);
Result<std::unique_ptr<BackupPlace>> make_remote_place(const Invocation& call,
                                                       const backup::RemotePath& root);

// For files as large as a whole backup, which may not fit into /tmp.
std::string large_temporary_folder(const Streams& streams);

engine::BackupInfo info_of(const backup::Listing& listing);
// Takes the database id, the incarnation and the key ids from the copy in `directory`.
backup::Listing listing_of(const engine::BackupInfo& info, const std::string& directory);
// A backup in a directory has its database id only in its MANIFEST. Without the key, it belongs to
// no archive. Returns ENCRYPTION_KEY_MISSING if such a backup has `least_version` or a higher one.
Status check_identities_are_known(const BackupPlace& place, const Listings& backups,
                                  uint64_t least_version = 0);

// Fails unless `entries` has the very backup of `shard` that `set` was made with. The code is
// CONFLICT if another backup has its name.
Status check_member(const Listings& entries, const std::string& set_name,
                    const backup::Listing& set, const std::string& shard);

// Backs up every shard, and then records the set. Requires a free name. After a failure, it removes
// the backups that it has made.
Result<backup::Listing> write_shard_set(Invocation& call, BackupPlace& place,
                                        const std::string& name, uint64_t now_ms);

}  // namespace kvhost::kvctl
