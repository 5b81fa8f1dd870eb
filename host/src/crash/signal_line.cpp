#include "crash/signal_line.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>

#include "kvhost/utf8.hpp"
#include "logging/journal_stream.hpp"

namespace kvhost::host {
namespace {

std::atomic<bool> writes_json{false};
std::atomic<bool> writes_priority{false};
std::atomic<bool> is_stderr_blocked{false};

}  // namespace

void SignalLine::set_format(bool is_json) {
  writes_json = is_json;
  writes_priority = is_stderr_the_journal();
}

// The calendar of <chrono> only calculates, whereas gmtime_r() takes a lock.
SignalLine::SignalLine() {
  namespace chrono = std::chrono;
  const auto now = chrono::floor<chrono::milliseconds>(chrono::system_clock::now());
  const auto midnight = chrono::floor<chrono::days>(now);
  const chrono::year_month_day date(midnight);
  const chrono::hh_mm_ss time(now - midnight);
  if (writes_priority) append("<3>");
  if (writes_json) append(R"({"time":")");
  append_number(static_cast<int>(date.year()), 4, "-");
  append_number(static_cast<unsigned>(date.month()), 2, "-");
  append_number(static_cast<unsigned>(date.day()), 2, "T");
  append_number(time.hours().count(), 2, ":");
  append_number(time.minutes().count(), 2, ":");
  append_number(time.seconds().count(), 2, ".");
  append_number(time.subseconds().count(), 3, "Z");
  append(writes_json ? R"(","level":"error","component":"node","text":")" : " error   node: ");
}

SignalLine::~SignalLine() {
  append(writes_json ? "\"}\n" : "\n");
  pollfd output{STDERR_FILENO, POLLOUT, 0};
  is_stderr_blocked = is_stderr_blocked || ::poll(&output, 1, 1000) == 0 ||
                      ::write(STDERR_FILENO, bytes_.data(), size_) < 0;
}

SignalLine& SignalLine::operator<<(std::string_view text) {
  constexpr std::size_t kSpareBytes = 8;  // for one character and the end of the line
  while (!text.empty() && size_ + kSpareBytes < bytes_.size()) {
    const std::size_t length = utf8_sequence_length(text);
    if (writes_json && (text[0] == '"' || text[0] == '\\')) append("\\");
    append(length == 0 || (length == 1 && text[0] < ' ') ? "?" : text.substr(0, length));
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return *this;
}

SignalLine& SignalLine::operator<<(Hex hex) {
  std::array<char, 16> digits{};
  const char* const end = std::to_chars(digits.begin(), digits.end(), hex.number, 16).ptr;
  return *this << "0x" << std::string_view(digits.cbegin(), end);
}

void SignalLine::append(std::string_view bytes) {
  size_ += bytes.copy(bytes_.data() + size_, bytes_.size() - size_);
}

void SignalLine::append_number(int64_t number, std::size_t digits, std::string_view after) {
  size_ += digits;
  for (std::size_t back = 1; back <= digits; ++back, number /= 10) {
    bytes_[size_ - back] = static_cast<char>('0' + number % 10);
  }
  append(after);
}

}  // namespace kvhost::host
