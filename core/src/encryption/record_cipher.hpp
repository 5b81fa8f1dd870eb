// Encrypts records that have no fixed place in a stream. Each is stored as its counter, followed by
// the ciphertext.
//
// A random counter serves up to 32 consecutive records, each continuing where the previous one has
// ended. No counter depends on a file or an offset, so recycled segments, crashes and cloned disks
// cannot repeat one.
//
// Threads:   one for each encryptor.
// Format:    docs/formats/encryption.md
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "encryption/cipher.hpp"

namespace kvhost::engine {

class RecordEncryptor {
 public:
  // Appends kCounterBytes more than `text` has.
  void append(std::string& out, const Cipher& cipher, std::string_view text);

 private:
  Counter next_{};
  uint32_t records_left_ = 0;
};

// Replaces `text`. Requires that `stored` has at least kCounterBytes, and is not a part of `text`.
void decrypt_record(const Cipher& cipher, std::string_view stored, std::string& text);

}  // namespace kvhost::engine
