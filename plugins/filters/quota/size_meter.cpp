#include "size_meter.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "kvhost/size_text.hpp"

namespace kvhost::quota {
namespace {

using Clock = std::chrono::steady_clock;

// Measuring then takes less than 5 % of one core, however much there is to measure.
constexpr int kPauseFactor = 20;
// A node that is starting or catching up lacks data, so its sizes are measured again soon.
constexpr std::chrono::nanoseconds kRetryPause = std::chrono::milliseconds(250);
constexpr std::chrono::seconds kFirstRoundWait{2};
// The node's request timeout is too short for a large prefix on a slow disk.
constexpr std::chrono::minutes kMeasurementTimeout{10};
constexpr uint64_t kCancelToken = 1;

bool is_ready(const Store& store) {
  boost::system::error_code ignored;
  const boost::json::value section = boost::json::parse(store.info("ready").value_or(""), ignored);
  const boost::json::value* const ready =
      section.is_object() ? section.get_object().if_contains("ready") : nullptr;
  return ready == nullptr || *ready != false;
}

}  // namespace

Status SizeMeter::start() {
  if (limits_.prefixes().empty()) return {};
  KVHOST_TRY_ASSIGN(session_, store_.open_session("quota", ""));
  thread_ = std::thread([this] { run(); });
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, kFirstRoundWait, [this] { return has_ended_round_; });
  return {};
}

void SizeMeter::stop() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
  store_.close_session(session_);
}

void SizeMeter::run() {
  StatusCode last_failure = StatusCode::OK;
  for (bool is_last = false; !is_last;) {
    const Clock::time_point began = Clock::now();
    auto least_pause = std::min(least_pause_, kRetryPause);
    // An exception means that memory ran out, and the next round tries again.
    detail::swallowed([&] {
      const bool was_ready = is_ready(store_);
      const Status round = run_round();
      const StatusCode code = round.code();
      if (!was_ready || code == StatusCode::DRAINING) return;
      if (round.is_ok()) least_pause = least_pause_;
      if (std::exchange(last_failure, code) != code && !round.is_ok()) {
        log_.warning(round.message() + "; its previous size applies until this succeeds");
      }
    });
    const auto pause = std::max(least_pause, kPauseFactor * (Clock::now() - began));
    std::unique_lock lock(mutex_);
    has_ended_round_ = true;
    changed_.notify_all();
    is_last = changed_.wait_for(lock, pause, [this] { return is_stopping_; });
  }
}

Status SizeMeter::run_round() {
  Status first_failure;
  for (std::size_t i = 0; i < limits_.prefixes().size(); ++i) {
    const PrefixSize& prefix = limits_.prefixes()[i];
    const Result<uint64_t> bytes = measure(prefix);
    if (!bytes) {
      if (bytes.error().code() == StatusCode::DRAINING) return bytes.error();
      limits_.record(i, std::nullopt);
      if (first_failure.is_ok()) {
        first_failure = bytes.error().with_context("cannot measure " + prefix.describe());
      }
      continue;
    }
    const bool was_full = limits_.is_full(i);
    limits_.record(i, *bytes);
    if (limits_.is_full(i) == was_full) continue;
    const std::string state = prefix.describe() + " holds " + rounded_size_text(*bytes) + " of " +
                              exact_size_text(prefix.max_bytes);
    if (was_full) {
      log_.info(state + ", and accepts writes again");
    } else {
      log_.warning(state + ", and refuses writes that add data");
    }
  }
  return first_failure;
}

// Returns DRAINING when the meter or the node stops.
Result<uint64_t> SizeMeter::measure(const PrefixSize& prefix) {
  Call call;
  call.session = session_;
  call.space = prefix.space;
  call.token = kCancelToken;
  const std::chrono::nanoseconds deadline = (Clock::now() + kMeasurementTimeout).time_since_epoch();
  call.deadline_ns = static_cast<uint64_t>(deadline.count());
  const std::optional<std::string> end = prefix_end(prefix.prefix);
  RangeRequest range;
  range.start = prefix.prefix;
  if (end) range.end.emplace(*end);
  range.measures_bytes = true;
  bool is_done = false;
  Status status;
  uint64_t bytes = 0;
  store_.estimate_keys(call, range, [&](Status outcome, const KeyCount& count) {
    const std::lock_guard lock(mutex_);
    status = std::move(outcome);
    bytes = count.bytes;
    is_done = true;
    changed_.notify_all();
  });
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return is_done || is_stopping_; });
  if (!is_done) {
    lock.unlock();
    store_.cancel(session_, kCancelToken);
    lock.lock();
    changed_.wait(lock, [&] { return is_done; });
  }
  if (is_stopping_) return Status(StatusCode::DRAINING, {});
  KVHOST_TRY(status);
  return bytes;
}

}  // namespace kvhost::quota
