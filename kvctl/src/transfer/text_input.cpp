#include "transfer/text_input.hpp"

#include <iconv.h>

#include <array>
#include <cstdint>
#include <utility>

namespace kvhost::kvctl {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
constexpr std::size_t kInputBufferBytes = 1 << 16;

bool has_utf16_mark(std::string_view text) {
  return text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff");
}

}  // namespace

std::optional<std::string> to_utf8(std::string text, const char* encoding) {
  iconv_t converter = ::iconv_open("UTF-8", encoding);
  if (reinterpret_cast<std::intptr_t>(converter) == -1) return std::nullopt;
  std::string result(3 * text.size(), '\0');
  char* from = text.data();
  char* to = result.data();
  std::size_t unread = text.size();
  std::size_t unused = result.size();
  ::iconv(converter, &from, &unread, &to, &unused);
  ::iconv_close(converter);
  result.resize(result.size() - unused);
  return unread == 0 ? std::optional(std::move(result)) : std::nullopt;
}

Result<std::string> decode_text(std::string text, const std::string& name) {
  if (text.starts_with(kUtf8Mark)) return text.substr(kUtf8Mark.size());
  if (!has_utf16_mark(text)) return text;
  if (auto converted = to_utf8(std::move(text), "UTF-16")) return std::move(*converted);
  return Status(StatusCode::INVALID_ARGUMENT, name + ": the text is not valid UTF-16");
}

TextInput::TextInput(std::istream& in, std::string name) : in_(in), name_(std::move(name)) {
  buffer_.resize(kUtf8Mark.size());
  in_.read(buffer_.data(), static_cast<std::streamsize>(buffer_.size()));
  buffer_.resize(static_cast<std::size_t>(in_.gcount()));
  bytes_read_ = buffer_.size();
  if (buffer_ == kUtf8Mark) buffer_.clear();
  if (has_utf16_mark(buffer_)) {
    utf16_ = buffer_.starts_with('\xff') ? "UTF-16LE" : "UTF-16BE";
    undecoded_ = std::exchange(buffer_, {}).substr(2);
  }
}

int TextInput::peek_past_space() {
  while (peek() == ' ' || peek() == '\t' || peek() == '\r' || peek() == '\n') get();
  return peek();
}

// Waits for one byte only, so that a slow pipe is imported as its data arrives.
bool TextInput::refill() {
  if (!failure_.is_ok()) return false;
  buffer_.erase(0, std::exchange(at_, 0));
  std::array<char, kInputBufferBytes> bytes;
  std::size_t count = 0;
  if (in_.get(bytes[0]))
    count = 1 + static_cast<std::size_t>(in_.readsome(&bytes[1], kInputBufferBytes - 1));
  bytes_read_ += count;
  (utf16_ == nullptr ? buffer_ : undecoded_).append(bytes.data(), count);
  if (utf16_ != nullptr) decode_utf16(count == 0);
  if (in_.bad()) {
    failure_ = {StatusCode::IO_ERROR, name_ + ": reading failed before the end of the file"};
  }
  return count > 0;
}

void TextInput::decode_utf16(bool is_at_end) {
  std::size_t size = undecoded_.size();
  if (!is_at_end) size -= size % 2;
  // The first half of a surrogate pair waits for the second.
  const std::size_t from_end = std::string_view(utf16_).ends_with("LE") ? 1 : 2;
  if (!is_at_end && size > 0 && (undecoded_[size - from_end] & 0xfc) == 0xd8) size -= 2;
  if (const auto text = to_utf8(undecoded_.substr(0, size), utf16_)) {
    buffer_ += *text;
  } else {
    failure_ = {StatusCode::INVALID_ARGUMENT, name_ + ": the text is not valid UTF-16"};
  }
  undecoded_.erase(0, size);
}

}  // namespace kvhost::kvctl
