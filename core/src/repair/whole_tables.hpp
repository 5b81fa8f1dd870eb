// Tells the whole tables of a damaged database from the others.
//
// Threads:   one.
// Lifetime:  borrows the file system.
// Errors:    check() and open(): CORRUPTION, FORMAT_UNSUPPORTED, IO_ERROR of reading the table: all
//            mean that it cannot be kept. is_fatal() tells what ends the whole repair.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/verify.hpp"
#include "sstable/table_reader.hpp"
#include "version/file_metadata.hpp"

namespace kvhost::engine {

// What repair remembers of an intact table, so that it need not keep the table open.
struct FoundTable {
  std::string path;
  FileMetadata metadata;
  std::shared_ptr<const FragmentedRangeTombstones> range_tombstones;
};

struct FoundTables {
  std::vector<FoundTable> tables;
  std::vector<Damage> corrupt;
  std::vector<std::string> lost;
};

class WholeTables {
 public:
  WholeTables(FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  // OK when the table is there, is the one meant, and every byte of it is good.
  Status check(const FileMetadata& table) const;
  // Opens and checks the table at `path`.
  Result<std::shared_ptr<TableReader>> open(const std::string& path) const;
  // The same, but closes it again.
  Result<FoundTable> describe(const std::string& path) const;
  // Every table of the directory, whatever names it.
  Result<FoundTables> find_all() const;

 private:
  FileSystem& files_;
  const std::string directory_;
};

// Errors that are not the table's: out of descriptors or memory, a newer format, a missing key.
bool is_fatal(const Status& status);
// The user's part of an engine key, quoted, with its space where that is not 0.
std::string shown_key(std::string_view engine_key);
// `000007.sst: 12 records, keys "a" to "z": why`.
std::string describe_lost(const FileMetadata& table, const Status& why);

}  // namespace kvhost::engine
