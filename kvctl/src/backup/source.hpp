// The data that `backup create` copies: a directory on this machine, or a checkpoint that a node
// sends over the connection.
//
// Threads:   one.
// Lifetime:  it borrows the invocation and the client. Its destructor removes the checkpoint.
#pragma once

#include <memory>
#include <string>

#include "invocation.hpp"
#include "remote/remote.hpp"

namespace kvhost::kvctl {

class BackupSource {
 public:
  // A checkpoint, or the data directory of a stopped node.
  static Result<std::unique_ptr<BackupSource>> of_directory(Invocation& call,
                                                            const std::string& path);
  static Result<std::unique_ptr<BackupSource>> of_node(Invocation& call, client::Client& node,
                                                       const std::string& name);
  explicit BackupSource(Invocation& call) : call_(call) {}
  BackupSource(const BackupSource&) = delete;
  BackupSource& operator=(const BackupSource&) = delete;
  ~BackupSource();

  // Empty if the node sends the files.
  const std::string& directory() const { return directory_; }
  // Why the node's data may not be current, or empty.
  const std::string& outdated() const { return outdated_; }
  // These two require a node that sends the files.
  const backup::Listing& listing() const { return listing_; }
  Status fetch(const backup::ListedFile& file, const std::string& path);
  // Keeps the node from closing the connection as idle. It may be called often.
  void keep_alive();

 private:
  Status ask_for_checkpoint(const std::string& name);

  Invocation& call_;
  client::Client* node_ = nullptr;
  std::string directory_;
  std::string shortcut_;  // the node's checkpoint, if kvctl can read it without the connection
  std::string outdated_;
  backup::Listing listing_;
  std::chrono::steady_clock::time_point next_ping_;
};

// Moves the node's metric of the last backup, and warns if that fails.
void record_backup(Invocation& call, client::Client& node);
// The same for a checkpoint that was copied with --from.
void record_backup_of_checkpoint(Invocation& call, const std::string& checkpoint);

// Removes the entries of `folder` with this prefix and suffix that are more than a week old.
void remove_leftovers(const std::string& folder, std::string_view prefix, std::string_view suffix);

}  // namespace kvhost::kvctl
