// A stopped node's data directory, for the commands that work on it.
//
// Threads:   one.
// Errors:    INVALID_ARGUMENT (no such path), LOCKED (the node is running), IO_ERROR, and those of
//            encryption/offline_keys.hpp.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "invocation.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/host/replica_log.hpp"

namespace kvhost::kvctl {

struct OfflineNode {
  // Uses the option --config to load the encryption keys and to find the strategy's plugin.
  static Result<OfflineNode> open(const Invocation& call, const std::string& data_dir);

  // The folder with the database. If it is the data directory, `lock` is null, because whatever
  // opens the database takes that lock.
  std::string database;
  std::unique_ptr<engine::FileLock> lock;
  // CORRUPTION if the file STATE does not lead to `database`.
  Status marker_failure;
  // Empty on a standalone node.
  std::optional<host::ReplicaLog> log;
};

// Adds the ways out to the error about a file that has a newer format.
Status with_format_advice(const Status& failure);

}  // namespace kvhost::kvctl
