// A directory or a remote that holds backups, and sets of them.
//
// Threads:   one.
// Lifetime:  it borrows the invocation.
// Errors:    those of kvhost/engine/backup.hpp and remote/remote.hpp.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "backup/source.hpp"
#include "kvhost/engine/backup.hpp"

namespace kvhost::kvctl {

struct WrittenBackup {
  backup::Listing listing;
  std::optional<uint64_t> uploaded_bytes{};
};

class BackupPlace {
 public:
  virtual ~BackupPlace() = default;
  virtual std::string path_of(const std::string& name) const = 0;
  // Fails if the place does not exist.
  virtual Result<std::map<std::string, Result<backup::Listing>>> list() = 0;
  // The shards of the set `name`, or none if it is a single backup.
  virtual Result<std::vector<std::string>> shards_of(const std::string& name) = 0;
  // CONFLICT if the name is taken.
  virtual Status check_is_free(const std::string& name) = 0;
  virtual Result<WrittenBackup> write(const std::string& name, uint64_t now_ms,
                                      BackupSource& source) = 0;
  virtual Status write_set(const backup::Listing& set) = 0;
  virtual Result<engine::VerifyReport> verify(const std::string& name) = 0;
  virtual Result<backup::Listing> restore(const std::string& name, const std::string& data_dir) = 0;
  // Removes one backup, or only the record of a set. A name that is not there is not an error.
  virtual Status remove(const std::string& name) = 0;
};

std::unique_ptr<BackupPlace> make_folder_place(std::string root);
Result<std::unique_ptr<BackupPlace>> make_remote_place(const Invocation& call,
                                                       const backup::RemotePath& root);

engine::BackupInfo info_of(const backup::Listing& listing);
// Takes the database id and the incarnation from the copy in `directory`.
backup::Listing listing_of(const engine::BackupInfo& info, const std::string& directory);

// Backs up every shard, and then records the set. Requires a free name.
Result<backup::Listing> write_shard_set(Invocation& call, BackupPlace& place,
                                        const std::string& name, uint64_t now_ms);

}  // namespace kvhost::kvctl
