#include "transfer/import_writer.hpp"

#include <algorithm>
#include <optional>
#include <random>
#include <utility>

namespace kvhost::kvctl {

namespace {

constexpr std::size_t kMaxInFlight = 64;
// A batch then holds one slot, which usually means one row.
constexpr std::size_t kMaxShardedInFlight = 1000;
constexpr std::size_t kMaxBytesInFlight = std::size_t{8} << 20;
// For each batch, from its first failure on.
constexpr std::chrono::milliseconds kPatience{30'000};
constexpr std::chrono::milliseconds kLongestPause{1'000};

// A full disk does not mend itself.
bool may_repeat(const Status& status) {
  if (status.code() == StatusCode::OUTCOME_UNKNOWN) return true;
  return status_info(status.code()).retryable && status.code() != StatusCode::NO_SPACE;
}

// By their first word the node knows these ids, and remembers them apart from those of
// applications.
std::string random_prefix() {
  std::random_device random;
  return "kvctl-import-" + std::to_string(random()) + "-" + std::to_string(random()) + "-";
}

}  // namespace

ImportWriter::ImportWriter(client::Client& client, std::chrono::milliseconds timeout)
    : client_(client),
      timeout_(timeout),
      id_prefix_(random_prefix()),
      is_sharded_(client.node().value_or(client::NodeFacts()).is_sharded) {}

ImportWriter::~ImportWriter() {
  std::unique_lock lock(mutex_);
  wait_for_answers(lock);
}

Status ImportWriter::write(ImportBatch batch, std::string place) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] {
    const bool fits = sent_.size() < (is_sharded_ ? kMaxShardedInFlight : kMaxInFlight) &&
                      sent_bytes_ + batch.puts.bytes() <= kMaxBytesInFlight;
    return has_failed_ || sent_.empty() || fits;
  });
  if (has_failed_) KVHOST_TRY(repeat(lock));
  sent_bytes_ += batch.puts.bytes();
  Sent& sent = sent_.emplace_back();  // stays where it is until it is answered
  sent.batch = std::move(batch);
  sent.place = std::move(place);
  sent.request_id = new_request_id();
  lock.unlock();
  client_.async_write(
      sent.batch.puts, options_of(sent),
      [this, &sent](const Result<client::WriteResult>& result) { take_answer(sent, result); });
  return {};
}

Status ImportWriter::finish() {
  std::unique_lock lock(mutex_);
  wait_for_answers(lock);
  return has_failed_ ? repeat(lock) : Status();
}

uint64_t ImportWriter::written_rows() {
  std::unique_lock lock(mutex_);
  wait_for_answers(lock);
  return written_rows_;
}

std::string ImportWriter::new_request_id() { return id_prefix_ + std::to_string(++last_id_); }

client::CallOptions ImportWriter::options_of(const Sent& sent) const {
  client::CallOptions options;
  options.timeout = timeout_;
  options.space = sent.batch.space;
  options.request_id = sent.request_id;
  return options;
}

void ImportWriter::take_answer(Sent& sent, const Result<client::WriteResult>& result) {
  const std::lock_guard lock(mutex_);
  const Status status = result.status();
  if (result && sent.batch.on_result) sent.batch.on_result(*result);
  sent.is_answered = true;
  sent.status = status;
  if (!status.is_ok()) has_failed_ = true;
  if (status.is_ok()) written_rows_ += sent.batch.keys.size();
  while (!sent_.empty() && sent_.front().is_answered && sent_.front().status.is_ok()) {
    sent_bytes_ -= sent_.front().batch.puts.bytes();
    sent_.pop_front();
  }
  changed_.notify_all();
}

void ImportWriter::wait_for_answers(std::unique_lock<std::mutex>& lock) {
  changed_.wait(lock, [this] {
    return std::all_of(sent_.begin(), sent_.end(),
                       [](const Sent& sent) { return sent.is_answered; });
  });
}

// The first in line is the first that failed.
Status ImportWriter::repeat(std::unique_lock<std::mutex>& lock) {
  wait_for_answers(lock);
  std::unordered_set<std::string> rewritten;
  for (; !sent_.empty(); sent_.pop_front()) {
    Sent& sent = sent_.front();
    if (!sent.status.is_ok() && !may_repeat(sent.status)) {
      return sent.status.with_context(sent.place);
    }
    KVHOST_TRY(write_in_order(lock, sent, rewritten));
    sent_bytes_ -= sent.batch.puts.bytes();
  }
  has_failed_ = false;
  return {};
}

// `rewritten` has the keys of those before it that were sent again.
Status ImportWriter::write_in_order(std::unique_lock<std::mutex>& lock, Sent& sent,
                                    std::unordered_set<std::string>& rewritten) {
  const auto& keys = sent.batch.keys;
  const bool is_overwritten = std::any_of(
      keys.begin(), keys.end(), [&](const std::string& key) { return rewritten.contains(key); });
  if (sent.status.is_ok() && !is_overwritten) return {};
  // Under its old id: it is carried out once, even if the first attempt was, or still will be.
  if (!sent.status.is_ok()) {
    KVHOST_TRY(send_again(lock, sent));
    written_rows_ += keys.size();
  }
  if (is_overwritten) {
    sent.request_id = new_request_id();
    KVHOST_TRY(send_again(lock, sent));
  }
  rewritten.insert(keys.begin(), keys.end());
  return {};
}

// One at a time: such a call finds the leader among the endpoints, too.
Status ImportWriter::send_again(std::unique_lock<std::mutex>& lock, const Sent& sent) {
  std::optional<std::chrono::steady_clock::time_point> end;
  for (std::chrono::milliseconds pause(50);; pause = std::min(2 * pause, kLongestPause)) {
    const auto result = client_.write(sent.batch.puts, options_of(sent));
    if (result && sent.batch.on_result) sent.batch.on_result(*result);
    const Status status = result.status();
    const auto next = std::chrono::steady_clock::now() + pause;
    if (!end) end = next + kPatience;
    if (status.is_ok() || !may_repeat(status) || next > *end) {
      return status.with_context(sent.place);
    }
    changed_.wait_for(lock, pause);
  }
}

}  // namespace kvhost::kvctl
