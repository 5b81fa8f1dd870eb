// Writes one history file from front to back.
//
// Threads:   one at a time.
// Lifetime:  borrows nothing after create().
// Errors:    NO_SPACE, IO_ERROR. After an error the file is of no more use.
// Format:    docs/formats/history.md
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "encryption/record_cipher.hpp"
#include "history/history_head.hpp"
#include "kvhost/engine/file_system.hpp"

namespace kvhost::engine {

class HistoryWriter {
 public:
  // Replaces any file at `path`.
  static Result<HistoryWriter> create(FileSystem& files, const std::string& path,
                                      const HistoryHead& head, KeyId key);

  // Appends a valid page (history_page.hpp) as one record.
  Status add(std::string_view page);
  Status sync() { return file_->sync(); }
  Status close() { return file_->close(); }
  uint64_t bytes() const { return bytes_; }

 private:
  HistoryWriter(std::unique_ptr<WritableFile> file, uint64_t seed, KeyId key)
      : file_(std::move(file)), seed_(seed), cipher_(known_cipher(key)) {}

  std::unique_ptr<WritableFile> file_;
  uint64_t seed_;         // of the records' checksums
  const Cipher* cipher_;  // may be null
  RecordEncryptor encryptor_;
  uint64_t bytes_ = 0;
};

}  // namespace kvhost::engine
