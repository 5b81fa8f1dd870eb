#include "wire/request_parser.hpp"

#include <algorithm>
#include <cstring>
#include <limits>
#include <utility>

#include "kvhost/size_text.hpp"
#include "wire/numbers.hpp"
#include "wire/quoting.hpp"
#include "wire/release.hpp"

namespace kvhost::resp {

namespace {

constexpr std::size_t kFirstInputBytes = 16 << 10;
constexpr std::size_t kUsualInputBytes = 64 << 10;
// A line (an inline command, a count) may be so long.
constexpr std::size_t kMaxLineBytes = 64 << 10;
// Extents for more arguments than this are made only as they arrive.
constexpr std::size_t kReservedArguments = 1024;
constexpr int64_t kMaxStrangersArguments = 10;
constexpr int64_t kMaxStrangersBulk = 16384;

}  // namespace

void RequestParser::forget(bool keeps_command) {
  while (words_.size() > (keeps_command ? 1 : 0)) words_.pop_front();
}

std::span<char> RequestParser::input_room(bool keeps_command) {
  forget(keeps_command);
  const std::size_t first = begin_ - (keeps_command ? command_bytes_ : 0);
  const std::size_t kept = end_ - first;
  const bool is_full = end_ == input_.size();
  // A long pipeline that waits is not moved for every few commands that are carried out.
  const bool is_cheap = kept <= first;
  const bool moves = first != 0 && (is_full || is_cheap);
  const bool grows = is_full && !is_cheap;
  if (moves) {
    if (kept != 0) std::memmove(input_.data(), input_.data() + first, kept);
    begin_ -= first;
    end_ = kept;
  }
  // Whoever sends large commands one after the other uses it again.
  const bool was_large = command_bytes_ > kUsualInputBytes;
  if (end_ == 0 && input_.size() > kUsualInputBytes && !was_large) release(input_);
  if (grows || input_.empty()) grow();
  if (keeps_command && (moves || grows)) view_arguments(begin_ - command_bytes_);
  return {input_.data() + end_, input_.size() - end_};
}

void RequestParser::grow() {
  std::size_t larger = std::max(kFirstInputBytes, 2 * input_.size());
  // The last argument of a command tells what is enough. Each of many would make it a little
  // larger, and all that has arrived would be copied every time.
  if (missing_ == 1 && wanted_ > end_) {
    larger = std::clamp(std::max(kUsualInputBytes, wanted_), input_.size(), larger);
  }
  input_.reserve(larger);  // resize() alone would take more than it is asked for
  input_.resize(larger);
}

void RequestParser::trim() {
  if (begin_ != end_ || has_begun_) {
    // A pipeline of large commands never leaves the buffer empty.
    if (input_.size() <= 2 * kUsualInputBytes || end_ - begin_ >= kUsualInputBytes) return;
    std::memmove(input_.data(), input_.data() + begin_, end_ - begin_);
    end_ -= std::exchange(begin_, 0);
    input_.resize(kUsualInputBytes);
    input_.shrink_to_fit();
    return;
  }
  begin_ = end_ = at_ = 0;
  release(input_);
  release(extents_);
  release(arguments_);
  words_.clear();
}

RequestParser::Step RequestParser::fail(std::string text) {
  error_ = "Protocol error: " + std::move(text);
  begin_ = end_ = 0;
  return Step::kProtocolError;
}

RequestParser::Step RequestParser::next() {
  arguments_.clear();
  for (;;) {
    if (begin_ == end_) {
      wanted_ = 0;
      return Step::kNeedsMore;
    }
    const bool is_multibulk = has_begun_ || input_[begin_] == '*';
    const Step step = is_multibulk ? next_multibulk() : next_inline();
    if (step != Step::kCommand || !arguments_.empty()) return step;
  }
}

RequestParser::Step RequestParser::next_inline() {
  const std::string_view bytes = unread();
  const std::size_t end = bytes.find('\n');
  if (end == std::string_view::npos) {
    if (bytes.size() > kMaxLineBytes) return fail("too big inline request");
    wanted_ = 0;
    return Step::kNeedsMore;
  }
  std::string_view line = bytes.substr(0, end);
  if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
  auto words = split_words(line);
  if (!words) return fail("unbalanced quotes in request");
  begin_ += end + 1;
  command_bytes_ = end + 1;
  extents_.clear();
  if (words->empty()) return Step::kCommand;  // passed over
  for (const auto& word : words_.emplace_back(std::move(*words))) arguments_.push_back(word);
  return Step::kCommand;
}

bool RequestParser::take_line(std::string_view& line) {
  const std::string_view bytes = unread().substr(at_);
  const std::size_t end = bytes.find('\r');
  if (end == std::string_view::npos || end + 1 >= bytes.size()) return false;
  line = bytes.substr(0, end);
  at_ += end + 2;
  return true;
}

std::optional<int64_t> RequestParser::take_short_length(char type) {
  constexpr std::size_t kDigits = 4;
  const char* const line = input_.data() + begin_ + at_;
  if (end_ - begin_ - at_ < kDigits + 3 || line[0] != type || line[1] == '0') return std::nullopt;
  int64_t length = 0;
  std::size_t end = 1;
  for (; end <= kDigits && line[end] >= '0' && line[end] <= '9'; ++end) {
    length = 10 * length + (line[end] - '0');
  }
  if (length == 0 || line[end] != '\r') return std::nullopt;
  at_ += end + 2;
  return length;
}

RequestParser::Step RequestParser::read_count() {
  at_ = 0;
  std::string_view line;
  std::optional<int64_t> count = take_short_length('*');
  if (!count && !take_line(line)) {
    if (unread().find('\r') == std::string_view::npos && unread().size() > kMaxLineBytes) {
      return fail("too big mbulk count string");
    }
    wanted_ = 0;
    return Step::kNeedsMore;
  }
  if (!count) count = parse_integer(line.substr(1));
  if (!count || *count > std::numeric_limits<int32_t>::max()) {
    return fail("invalid multibulk length");
  }
  if (*count > kMaxStrangersArguments && !limits_.is_authenticated) {
    return fail("unauthenticated multibulk length");
  }
  if (*count <= 0) {
    begin_ += at_;
    at_ = 0;
    return Step::kCommand;  // without arguments: passed over
  }
  has_begun_ = true;
  missing_ = *count;
  bulk_bytes_ = -1;
  if (extents_.capacity() > kReservedArguments) release(extents_);
  extents_.clear();
  extents_.reserve(std::min(static_cast<std::size_t>(missing_), kReservedArguments));
  return Step::kCommand;
}

RequestParser::Step RequestParser::read_bulk() {
  if (bulk_bytes_ < 0) {
    std::string_view line;
    std::optional<int64_t> size = take_short_length('$');
    if (!size && !take_line(line)) {
      const std::string_view rest = unread().substr(at_);
      if (rest.find('\r') == std::string_view::npos && rest.size() > kMaxLineBytes) {
        return fail("too big bulk count string");
      }
      wanted_ = 0;
      return Step::kNeedsMore;
    }
    if (!size && !line.starts_with('$')) {
      return fail(std::string("expected '$', got '") + (line.empty() ? '\r' : line[0]) + "'");
    }
    if (!size) size = parse_integer(line.substr(1));
    if (!size || *size < 0 || static_cast<uint64_t>(*size) > limits_.max_bulk_bytes) {
      return fail("invalid bulk length");
    }
    if (*size > kMaxStrangersBulk && !limits_.is_authenticated) {
      return fail("unauthenticated bulk length");
    }
    bulk_bytes_ = *size;
  }
  const auto size = static_cast<std::size_t>(bulk_bytes_);
  if (at_ + size + 2 > limits_.max_request_bytes) {
    return fail("the command exceeds " + exact_size_text(limits_.max_request_bytes));
  }
  if (unread().size() < at_ + size + 2) {
    wanted_ = at_ + size + 2;
    return Step::kNeedsMore;
  }
  Extent& extent = extents_.emplace_back();
  extent.start = at_;
  extent.size = size;
  at_ += size + 2;
  bulk_bytes_ = -1;
  --missing_;
  return Step::kCommand;
}

[[gnu::flatten]] RequestParser::Step RequestParser::next_multibulk() {
  if (!has_begun_) {
    const Step step = read_count();
    if (step != Step::kCommand || !has_begun_) return step;
  }
  while (missing_ > 0) {
    const Step step = read_bulk();
    if (step != Step::kCommand) return step;
  }
  return finish_multibulk();
}

// The words of an inline command, which has no extents, are in words_ and stay there.
void RequestParser::view_arguments(std::size_t start) {
  if (extents_.empty()) return;
  const char* const base = input_.data() + start;
  arguments_.clear();
  arguments_.reserve(extents_.size());
  for (const Extent& extent : extents_) arguments_.emplace_back(base + extent.start, extent.size);
}

RequestParser::Step RequestParser::finish_multibulk() {
  view_arguments(begin_);
  begin_ += at_;
  command_bytes_ = at_;
  at_ = 0;
  wanted_ = 0;
  has_begun_ = false;
  return Step::kCommand;
}

}  // namespace kvhost::resp
