#include "logging/log.hpp"

#include <spdlog/async.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <thread>
#include <vector>

#include "logging/journal_stream.hpp"
#include "support/line_text.hpp"
#include "crash/signal_line.hpp"

namespace kvhost::host {
namespace {

spdlog::level::level_enum to_spdlog(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return spdlog::level::debug;
    case LogLevel::kInfo:
      return spdlog::level::info;
    case LogLevel::kWarning:
      return spdlog::level::warn;
    case LogLevel::kError:
      return spdlog::level::err;
  }
  return spdlog::level::err;
}

// The priorities are those of syslog(3).
std::string_view journal_prefix(spdlog::level::level_enum level) {
  if (level == spdlog::level::debug) return "<7>";
  if (level == spdlog::level::info) return "<6>";
  return level == spdlog::level::warn ? "<4>" : "<3>";
}

constexpr const char* kTextPattern = "%Y-%m-%dT%H:%M:%S.%eZ %-7l %v";
constexpr const char* kJsonPattern = R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ","level":"%l",%v})";

constexpr std::size_t kQueuedLines = 2048;
constexpr std::size_t kLongestText = 16 << 10;

// Bypasses stdio, because exit() would wait for the lock of a stream that is blocked.
class StderrSink final : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    if (is_journal_) line.append(journal_prefix(message.level));
    formatter_->format(message, line);
    for (std::size_t at = 0; at < line.size();) {
      const ssize_t written = ::write(STDERR_FILENO, line.data() + at, line.size() - at);
      if (written < 0 && errno != EINTR) return;
      if (written > 0) at += static_cast<std::size_t>(written);
    }
  }
  void flush_() override {}

  const bool is_journal_ = is_stderr_the_journal();
};

class StderrLog final : public Log {
 public:
  StderrLog(LogLevel level, LogFormat format)
      : format_(format),
        queue_(std::make_shared<spdlog::details::thread_pool>(kQueuedLines, 1)),
        logger_(
            std::make_shared<spdlog::async_logger>("kvhost", std::make_shared<StderrSink>(), queue_,
                                                   spdlog::async_overflow_policy::overrun_oldest)) {
    logger_->set_level(to_spdlog(level));
    logger_->set_pattern(format == LogFormat::kJson ? kJsonPattern : kTextPattern,
                         spdlog::pattern_time_type::utc);
  }
  ~StderrLog() override {
    if (drain()) return;
    // Its thread is stuck in a write, and destroying the queue would wait for it.
    static auto* const kStuck = new std::vector<std::shared_ptr<spdlog::details::thread_pool>>;
    kStuck->push_back(queue_);
  }

  bool enabled(LogLevel level) const override { return logger_->should_log(to_spdlog(level)); }
  void set_level(LogLevel level) override { logger_->set_level(to_spdlog(level)); }
  bool flush() override { return drain(); }
  uint64_t dropped_lines() const override { return queue_->overrun_counter(); }

  void write(LogLevel level, std::string_view component, std::string_view text) override {
    if (!enabled(level)) return;
    const uint64_t dropped = dropped_lines();
    if (dropped > reported_drops_ && queue_->queue_size() < kQueuedLines / 2) {
      enqueue(LogLevel::kWarning, "node",
              std::to_string(dropped - reported_drops_.exchange(dropped)) +
                  " log lines were dropped because stderr was not read fast enough");
    }
    enqueue(level, component, text.substr(0, kLongestText));
  }

 private:
  void enqueue(LogLevel level, std::string_view component, std::string_view text) {
    const std::string line = format_ == LogFormat::kJson
                                 ? "\"component\":" + support::json_string(component) +
                                       ",\"text\":" + support::json_string(text)
                                 : support::printable(component) + ": " + support::printable(text);
    logger_->log(to_spdlog(level), spdlog::string_view_t(line.data(), line.size()));
  }
  // Every earlier line is written once the flush request has left the queue.
  bool drain() {
    logger_->flush();
    for (int ms = 0; ms < 1000 && queue_->queue_size() > 0; ++ms) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return queue_->queue_size() == 0;
  }

  const LogFormat format_;
  const std::shared_ptr<spdlog::details::thread_pool> queue_;
  const std::shared_ptr<spdlog::async_logger> logger_;
  std::atomic<uint64_t> reported_drops_{0};
};

}  // namespace

std::unique_ptr<Log> Log::to_stderr(LogLevel level, LogFormat format) {
  SignalLine::set_format(format == LogFormat::kJson);
  return std::make_unique<StderrLog>(level, format);
}

}  // namespace kvhost::host
