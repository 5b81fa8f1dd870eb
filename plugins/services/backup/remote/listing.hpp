// The description of one backup on a remote, or of a set of backups of all shards.
//
// Threads:   any.
// Errors:    CORRUPTION, FORMAT_UNSUPPORTED, and INVALID_ARGUMENT for a directory's file BACKUP.
// Format:    docs/formats/backup.md
#pragma once

#include <boost/json/fwd.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"

struct XXH3_state_s;

namespace kvhost::backup {

struct ListedFile {
  std::string name;
  uint64_t bytes = 0;
  uint64_t checksum = 0;

  // The name under which a pool stores this content.
  std::string object() const;
};

struct Listing {
  std::string name;
  uint64_t created_at_ms = 0;
  uint64_t last_sequence = 0;
  std::string database;  // empty if the data is older than ids
  std::string incarnation;
  std::string pool;  // the remote's folder with the files
  std::vector<ListedFile> files;
  std::vector<std::string> shards;             // only a set has shards, and it has no files
  std::map<std::string, std::string> members;  // the fingerprint of each shard's backup
  // The ids of the files' keys, with "plaintext" for files that have none. Empty if no file has
  // one.
  std::vector<std::string> keys;

  uint64_t bytes() const;
  // Identifies a backup by its time and its files.
  std::string fingerprint() const;
};

// The name of the backup that holds `shard` of a set.
inline std::string member_name(const std::string& set, const std::string& shard) {
  return set + "." + shard;
}

// Also reads the answer of the node's command backup-open. `source` is for errors.
Result<Listing> listing_from_json(const boost::json::value& json, const std::string& source);

inline constexpr uint64_t kMaxListBytes = uint64_t{64} << 20;
// The first bytes of every list.
inline constexpr std::string_view kListMagic = "kvhost backup list ";

std::string encode_listing(const Listing& listing);
Result<Listing> decode_listing(std::string_view text, const std::string& source);
// Reads only the files from a directory's file BACKUP.
Result<Listing> decode_folder_listing(std::string_view text, const std::string& source);

// Whether `name` is a single part of a path, as the names of backups are.
bool is_plain_name(std::string_view name);
// XXH3-64, as 16 hexadecimal digits.
std::string checksum_text(std::string_view bytes);

// Compares bytes that arrive in pieces with a listed file.
class ContentCheck {
 public:
  ContentCheck();
  void add(std::string_view piece);
  uint64_t bytes() const { return bytes_; }
  bool matches(const ListedFile& file) const;

 private:
  std::shared_ptr<XXH3_state_s> state_;
  uint64_t bytes_ = 0;
};

// Returns CORRUPTION if the local file is missing or differs, and IO_ERROR if it cannot be read.
Status check_content(const std::string& path, const ListedFile& file,
                     const std::function<bool()>& is_cancelled = {});
// Whether the local file `path` has the listed size and checksum.
bool has_listed_content(const std::string& path, const ListedFile& file);

}  // namespace kvhost::backup
