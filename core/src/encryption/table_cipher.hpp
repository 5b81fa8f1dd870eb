// Encrypts what lies between an SSTable's header and its footer. Every byte keeps its offset, so
// the rest of the table's code sees the plain file.
//
// Threads:   any.
// Format:    docs/formats/encryption.md
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "encryption/cipher.hpp"
#include "format/file_identity.hpp"

namespace kvhost::engine {

class TableCipher {
 public:
  // The encrypted bytes are those from `begin` up to `end`, which a writer does not know yet.
  TableCipher(const Cipher& cipher, const FileIdentity& identity, uint64_t begin,
              uint64_t end = UINT64_MAX);

  // Encrypts or decrypts those of `bytes`, which lie at `offset`, that are in the range.
  void apply(uint64_t offset, std::span<char> bytes) const;

 private:
  const Cipher& cipher_;
  Counter start_{};
  const uint64_t begin_;
  const uint64_t end_;
};

// Returns a view of `file` whose reads are decrypted.
std::shared_ptr<RandomAccessFile> decrypting_file(std::shared_ptr<RandomAccessFile> file,
                                                  const TableCipher& cipher);

}  // namespace kvhost::engine
