// What a table is written with.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "format/codec.hpp"
#include "format/file_identity.hpp"
#include "kvhost/engine/encryption.hpp"
#include "sstable/input_blocks.hpp"

namespace kvhost::engine {

// The newest version in plain text, and the oldest, which every release reads.
inline constexpr uint32_t kTableFormatVersion = 2;
inline constexpr uint32_t kFirstTableFormatVersion = 1;
// Version 2 with a key.
inline constexpr uint32_t kEncryptedTableFormatVersion = 3;

struct TableOptions {
  FileIdentity identity;
  Codec codec = Codec::kNone;
  // 1–19; faster to slower.
  int zstd_level = 1;
  // What a block is filled up to. An uncompressed block is padded to a multiple of 4 KiB in the
  // file where that takes no more than an eighth of this.
  std::size_t block_bytes = 4096;
  // 0 = no filter.
  uint32_t filter_bits_per_key = 10;
  uint32_t version = kTableFormatVersion;
  // If set, it is asked at the start of each table for the newest version that is allowed.
  std::function<uint32_t()> version_limit{};
  // Of the merge that writes the table, if any.
  const InputBlocks* input_blocks = nullptr;
  // With a key, the version is kEncryptedTableFormatVersion, and the identity must be random.
  KeyId key = kPlaintext;
};

}  // namespace kvhost::engine
