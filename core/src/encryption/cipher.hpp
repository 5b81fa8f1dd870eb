// The stream cipher of one key, and the keys of this process. The engine only uses this interface;
// the library kvhost::encryption implements it.
//
// Threads:   any.
// Lifetime:  a cipher is never destroyed.
// Errors:    ENCRYPTION_KEY_MISSING.
// Format:    docs/formats/encryption.md
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "kvhost/engine/encryption.hpp"

namespace kvhost::engine {

inline constexpr std::size_t kCounterBytes = 16;
// A 128-bit number, most significant byte first. It advances by one for every 16 bytes.
using Counter = std::array<unsigned char, kCounterBytes>;

// Returns `counter` plus `blocks`, modulo 2^128.
Counter advanced(Counter counter, uint64_t blocks);

class Cipher {
 public:
  explicit Cipher(KeyId id) : id_(id) {}
  virtual ~Cipher() = default;
  Cipher(const Cipher&) = delete;
  Cipher& operator=(const Cipher&) = delete;

  KeyId id() const { return id_; }
  // Encrypts or decrypts `in`, which lies `offset` bytes into the stream that begins at `start`.
  // `out` is in.data(), or does not overlap `in`. No two texts may ever share a part of a stream.
  virtual void apply(const Counter& start, uint64_t offset, std::string_view in,
                     char* out) const = 0;

 private:
  const KeyId id_;
};

// Does nothing if the process has this key already.
void register_cipher(std::unique_ptr<Cipher> cipher);
// Returns null for kPlaintext. `path` is the file that has this key.
Result<const Cipher*> cipher_of_file(KeyId key, const std::string& path);
// The same for a key that is known to be present, such as the write key of an open database.
const Cipher* known_cipher(KeyId key);

}  // namespace kvhost::engine
