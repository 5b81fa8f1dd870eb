// Keeps a history's files: it appends pages, closes and deletes files, and opens them for readers.
//
// A failure never reaches the writer of the data. The affected file is deleted, which leaves a gap
// and raises the floor.
//
// Threads:   one at a time.
// Lifetime:  borrows its dependencies.
// Errors:    recover() and cut() fail if they cannot remove a file.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "history/history_chain.hpp"
#include "history/history_writer.hpp"
#include "kvhost/engine/identity.hpp"
#include "kvhost/engine/logger.hpp"

namespace kvhost::engine {

class HistoryDirectory {
 public:
  // `sync_log` makes the batches durable in the database. It is called before a file closes.
  HistoryDirectory(FileSystem& files, Logger& logger, std::string path,
                   std::function<Status()> sync_log, KeyId key)
      : files_(files),
        logger_(logger),
        path_(std::move(path)),
        sync_log_(std::move(sync_log)),
        key_(key) {}

  // Takes over the files of an earlier run from `floor` on. Without any, it begins with `fallback`.
  Status recover(const DatabaseIdentity& identity, uint64_t floor, const HistoryFile& fallback);
  // Removes what follows `present`, an empty file at the database's state.
  Status cut(const HistoryFile& present);
  // Continues with `head`. If it does not continue the open file, `gap_cause` says why.
  void begin(const HistoryHead& head, uint64_t now_ms, std::string_view gap_cause);
  // Leaves a gap up to the write with this version and time.
  void skip_to(uint64_t version, uint64_t time_ms, std::string_view cause);
  // After a failed allocation, which may have interrupted a write. It allocates nothing.
  void abandon_open_file() noexcept;

  void add_page(std::string_view page);
  void sync();
  // Closes the open file, unless it is empty. If the log cannot be synced, the file stays open.
  Status close_file();
  // Gives the open file and all later ones this key. If the log cannot be synced, nothing changes.
  Status set_key(KeyId key);
  bool is_missing(const HistoryFile& file);
  // Deletes a file, which may be the open one. Unless the file has expired, give the cause.
  void discard(const HistoryFile& file, std::string_view cause = {});

  // Opens the file of `entry` at the last mark that is not after `moment`.
  Result<HistoryReader> open_at(HistoryChain::Entry& entry, Moment moment);

  HistoryChain& chain() { return chain_; }
  const HistoryFile& open_file() { return chain_.open().file; }
  const std::string& path() const { return path_; }
  uint64_t gaps() const { return gaps_; }

 private:
  std::string open_path() const;
  Status create_open_file();
  Status sync_open_file();
  // Closes the open file even if it is empty.
  void switch_to(const HistoryFile& next);
  void replace_open_file(const HistoryFile& next);
  void report_gap(std::string_view cause);
  void adopt(std::vector<HistoryFile> closed, const HistoryFile& fallback);

  FileSystem& files_;
  Logger& logger_;
  const std::string path_;
  const std::function<Status()> sync_log_;
  KeyId key_;
  uint64_t database_id_ = 0;
  HistoryChain chain_;
  std::optional<HistoryWriter> writer_;  // absent until the open file exists on the disk
  bool is_name_durable_ = false;
  uint64_t gaps_ = 0;
  // A lasting failure is one gap, and is logged once.
  bool is_in_gap_ = false;
};

}  // namespace kvhost::engine
