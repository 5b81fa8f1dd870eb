// Reads text as editors and spreadsheets save it: UTF-8 with or without a byte-order mark, or
// UTF-16 with one. The caller always gets UTF-8.
//
// Threads:   one.
// Lifetime:  borrows the stream.
#pragma once

#include <cstdint>
#include <istream>
#include <optional>
#include <string>

#include "kvhost/result.hpp"

namespace kvhost::kvctl {

// `encoding` is a name that iconv knows. Returns nothing if `text` is not valid in it.
std::optional<std::string> to_utf8(std::string text, const char* encoding);
// Removes a byte-order mark, and converts UTF-16.
Result<std::string> decode_text(std::string text, const std::string& name);

// Call this before each byte that is appended to a text that can reach `most_bytes`. A string that
// doubles needs twice its size while it moves, whereas reserved pages cost nothing until written.
inline void reserve_if_large(std::string& text, std::size_t most_bytes) {
  constexpr std::size_t kLargeBytes = 2 << 20;
  if (text.size() == kLargeBytes) text.reserve(most_bytes);
}

class TextInput {
 public:
  static constexpr int kEnd = -1;

  TextInput(std::istream& in, std::string name);

  // Returns a byte without consuming it. All bytes up to that one stay in memory.
  int peek(std::size_t ahead = 0) {
    while (at_ + ahead >= buffer_.size()) {
      if (!refill()) return kEnd;
    }
    return static_cast<unsigned char>(buffer_[at_ + ahead]);
  }
  int get() {
    const int byte = peek();
    if (byte == kEnd) return byte;
    ++at_;
    if (byte == '\n' || (byte == '\r' && peek() != '\n')) ++line_;
    return byte;
  }
  // Skips white space, and returns the next byte without consuming it.
  int peek_past_space();

  // "FILE:LINE" of the next byte.
  std::string place() const { return name_ + ":" + std::to_string(line_); }
  uint64_t bytes_read() const { return bytes_read_; }
  // Why the input ended early, if it did.
  const Status& failure() const { return failure_; }

 private:
  bool refill();
  void decode_utf16(bool is_at_end);

  std::istream& in_;
  const std::string name_;
  std::string buffer_;
  const char* utf16_ = nullptr;  // the encoding's name, unless the input is in UTF-8
  std::string undecoded_;        // the start of a character in UTF-16
  std::size_t at_ = 0;
  uint64_t line_ = 1;
  uint64_t bytes_read_ = 0;
  Status failure_;
};

}  // namespace kvhost::kvctl
