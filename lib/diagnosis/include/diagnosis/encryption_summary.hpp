// What a node reports about encryption at rest. A key is its id, or kPlaintextName.
//
// Threads:   values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "diagnosis/json_struct.hpp"

namespace kvhost::support {

inline constexpr const char* kPlaintextName = "plaintext";
// The place of a replication strategy's log, whose size by key is not known.
inline constexpr const char* kLogPlace = "log";

struct KeyBytes {
  std::string place;  // "manifest", "tables", "wal", "history" or kLogPlace
  std::string key;
  uint64_t bytes = 0;
};
BOOST_DESCRIBE_STRUCT(KeyBytes, (), (place, key, bytes))

// A directory that the node has set aside or written for an operator, and never rewrites.
struct KeptDirectory {
  std::string path;
  std::vector<std::string> keys;  // empty if they are not known
};
BOOST_DESCRIBE_STRUCT(KeptDirectory, (), (path, keys))

struct EncryptionSummary {
  std::string provider;  // empty without [encryption]
  std::string preferred_key;
  std::string write_key;
  std::vector<std::string> configured_keys;
  // The write key, and each key that occurs in `usage`.
  std::vector<std::string> needed_keys;
  std::vector<KeyBytes> usage;
  // What keeps a change of the key from beginning or ending, with the remedy. May be empty.
  std::string obstacle;
  // Only those with another key than the write key.
  std::vector<KeptDirectory> kept_directories;
  // The configured outputs that hold user keys or values in plain text, such as "the changelog".
  std::vector<std::string> plaintext_outputs;
};
BOOST_DESCRIBE_STRUCT(EncryptionSummary, (),
                      (provider, preferred_key, write_key, configured_keys, needed_keys, usage,
                       obstacle, kept_directories, plaintext_outputs))

}  // namespace kvhost::support
