// Point-in-time recovery from a place in which the service backup keeps history files.
//
// Threads:   one.
// Lifetime:  the archives borrow their place.
// Errors:    those of the place and of kvhost/engine/archive.hpp.
#pragma once

#include <map>
#include <string>

#include "backup/place.hpp"

namespace kvhost::kvctl {

struct DatabaseArchive {
  engine::Archive archive;
  std::string shard;  // empty unless the database is a shard
};
// By database id. A database without history files has no archive.
using Archives = std::map<std::string, DatabaseArchive>;

struct PlaceContents {
  Listings backups;
  Archives archives;
};
// The backups match the history files, even if a service prunes both meanwhile.
Result<PlaceContents> read_place(BackupPlace& place);
// Follows the options --database, --shard and --incarnation. `place` is the path for messages.
Result<engine::Archive> chosen_archive(Invocation& call, const std::string& place,
                                       const Archives& archives);
// One line for each interval that has a history.
std::string restorable_text(const Archives& archives);
// Adds `restorable_to` if history files continue the backup.
void add_restorable_end(const Archives& archives, const backup::Listing& backup,
                        boost::json::object& facts);
// Checks all backups and all history files.
Result<engine::VerifyReport> verify_place(BackupPlace& place);

struct Recovery {
  backup::Listing backup;  // from which it started
  boost::json::object reached;
};
// Follows the options --before, --latest, --database, --incarnation and --shard. It passes over
// corrupt backups, and names them.
Result<Recovery> restore_point_in_time(Invocation& call, BackupPlace& place,
                                       const std::string& data_dir, uint64_t jump);

// Refuses a jump after which the backup `name` would reuse versions that the place has. Clients may
// have seen those, and a later recovery could confuse the two histories.
Status check_jump(BackupPlace& place, const std::string& name, uint64_t jump);

}  // namespace kvhost::kvctl
