#include "transfer/text_input.hpp"

#include <iconv.h>

#include <cstdint>
#include <utility>

#include "text.hpp"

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
  if (has_utf16_mark(buffer_)) buffer_ += read_all(in_, name_).value_or("");
  bytes_read_ = buffer_.size();
  Result<std::string> decoded = decode_text(std::move(buffer_), name_);
  failure_ = decoded.status();
  buffer_ = decoded ? std::move(*decoded) : std::string();
}

int TextInput::peek_past_space() {
  while (peek() == ' ' || peek() == '\t' || peek() == '\r' || peek() == '\n') get();
  return peek();
}

// Waits for one byte only, so that a slow pipe is imported as its data arrives.
bool TextInput::refill() {
  at_ = 0;
  buffer_.resize(kInputBufferBytes);
  std::streamsize count = 0;
  if (in_.get(buffer_[0])) count = 1 + in_.readsome(&buffer_[1], kInputBufferBytes - 1);
  buffer_.resize(static_cast<std::size_t>(count));
  bytes_read_ += buffer_.size();
  if (in_.bad()) {
    failure_ = {StatusCode::IO_ERROR, name_ + ": reading failed before the end of the file"};
  }
  return !buffer_.empty();
}

}  // namespace kvhost::kvctl
