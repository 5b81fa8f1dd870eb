// Encryption at rest: the keys of this process, and what a database uses them for.
//
// A program adds its keys before it opens a database, and then calls Engine::set_key(). Each file
// names its own key, so readers need no configuration. The cipher hides content, but does not
// detect deliberate changes.
//
// Threads:   any.
// Lifetime:  a key stays until the process ends. Close encrypted engines before main() returns.
// Errors:    ENCRYPTION_KEY_MISSING has the details KVH_DETAIL_KEY_ID and, for a file,
//            KVH_DETAIL_PATH. It proves nothing about the stored bytes.
// Format:    docs/formats/encryption.md
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/engine/file_system.hpp"
#include "kvhost/result.hpp"

namespace kvhost::engine {

// It derives from the key, so a wrong key is simply a missing one.
using KeyId = uint64_t;
inline constexpr KeyId kPlaintext = 0;

// These two need the library kvhost::encryption, which links OpenSSL. `key` has 32 bytes.
Result<KeyId> add_key(std::string_view key);
// Returns the id without adding the key.
Result<KeyId> id_of_key(std::string_view key);

// Fails with ENCRYPTION_KEY_MISSING unless `key` is kPlaintext or was added. The message begins
// with `what`, the thing that has this key.
Status check_key(KeyId key, const std::string& what);

// Returns 16 hexadecimal digits, or "plaintext".
std::string key_id_text(KeyId key);
std::optional<KeyId> parse_key_id(std::string_view text);

// For each key, the index of the last batch that a replication strategy has logged with it.
using LoggedKeys = std::map<KeyId, uint64_t>;

struct EncryptionState {
  KeyId write_key = kPlaintext;
  // Later batches may have the write key. It is empty unless the write key has changed, or a batch
  // had another key.
  LoggedKeys logged_keys;

  bool was_ever_used() const { return write_key != kPlaintext || !logged_keys.empty(); }
};

// The bytes of a database's files, by their key.
struct KeyUsage {
  using Bytes = std::map<KeyId, uint64_t>;
  Bytes manifest;
  Bytes tables;
  Bytes wal;
  Bytes history;

  std::set<KeyId> keys() const;
};

// Reads only the headers of a stopped database, a checkpoint or a backup, so it needs no key. It
// leaves out the files whose header is not intact.
Result<KeyUsage> stored_key_usage(FileSystem& files, const std::string& directory);

struct FileHeader {
  uint32_t format_version = 0;
  KeyId key = kPlaintext;
};
// Of an SSTable, a MANIFEST, a WAL segment or a history file. Returns nothing unless the file
// begins with the intact header of a known format. It needs no key.
Result<std::optional<FileHeader>> read_file_header(FileSystem& files, const std::string& path);

// Wraps a batch for a replication strategy's log. Requires a key that was added.
std::string encrypt_batch(KeyId key, std::string_view batch);
// Returns kPlaintext for any bytes that encrypt_batch() cannot have made.
KeyId key_of_batch(std::string_view batch);
// Requires a batch that has a key.
Result<std::string> decrypt_batch(std::string_view batch);

}  // namespace kvhost::engine
