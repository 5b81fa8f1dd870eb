// The bytes of a reply on their way to a connection's output. A large reply hands over its buffer,
// because the other clients of the loop would wait while it is copied.
//
// Threads:   the session's loop.
// Lifetime:  a parameter that refers to the caller's bytes, like a string_view.
// Errors:    append_to() throws std::bad_alloc if it must copy and memory runs out.
#pragma once

#include <concepts>
#include <cstddef>
#include <string>
#include <string_view>

namespace kvhost::resp {

class ReplyText {
 public:
  ReplyText() = default;
  template <std::convertible_to<std::string_view> Text>
  ReplyText(const Text& text) : text_(text) {}

  // The caller no longer needs the contents of `buffer`, which append_to() may leave empty.
  static ReplyText movable(std::string& buffer) {
    ReplyText reply(buffer);
    if (buffer.size() > kMaxCopiedBytes) reply.buffer_ = &buffer;
    return reply;
  }

  std::size_t size() const { return text_.size(); }
  std::string_view view() const { return text_; }

  // Call it at most once. Afterwards, only size() remains valid.
  void append_to(std::string& out) const {
    if (buffer_ != nullptr && out.empty()) {
      out.swap(*buffer_);
    } else {
      out.append(text_);
    }
  }

 private:
  // Smaller replies are copied, so that both sides can reuse their buffers.
  static constexpr std::size_t kMaxCopiedBytes = std::size_t{256} << 10U;

  std::string_view text_;
  std::string* buffer_ = nullptr;
};

}  // namespace kvhost::resp
