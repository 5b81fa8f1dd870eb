#include "session/script_batch.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "kvhost/assert.hpp"
#include "session/key_flight.hpp"
#include "session/session.hpp"
#include "wire/release.hpp"

namespace kvhost::resp {
namespace {

constexpr std::size_t kMaxBatchScripts = 64;
constexpr std::size_t kMaxBatchKeys = 256;
constexpr std::size_t kMaxBatchedCommandBytes = std::size_t{16} << 10;

// These failures mean that nothing was written, and a script that only reads would not meet them.
// After others, the batch may still take effect, or each script would wait for its own timeout.
bool may_concern_one_script(const Status& written) {
  const StatusCode code = written.code();
  return code == StatusCode::CONDITION_FAILED || code == StatusCode::TOO_LARGE ||
         code == StatusCode::NO_SPACE || code == StatusCode::READ_ONLY ||
         code == StatusCode::NOT_LEADER || code == StatusCode::OVERLOADED ||
         written.reason() == KVH_REASON_FILTERED || concerns_one_key(written);
}

}  // namespace

bool ScriptBatch::accepts(const Command& command, Arguments words) const {
  // On a sharded node, the keys of one batch must have one slot.
  if (stage_ != Stage::kCollecting || scripts_.size() == kMaxBatchScripts ||
      session_.command_bytes() > kMaxBatchedCommandBytes || session_.server().is_sharded()) {
    return false;
  }
  const Arguments keys = script_keys(command, words);
  const auto is_taken = [this](std::string_view key) {
    return std::ranges::count(keys_, KeyQueue::hash(0, key)) != 0;
  };
  return !keys.empty() && keys_.size() + keys.size() <= kMaxBatchKeys &&
         std::ranges::none_of(keys, is_taken);
}

void ScriptBatch::add(const Command& command, Arguments words) {
  KVHOST_INVARIANT(stage_ == Stage::kCollecting, "a script joins a batch that has started");
  if (scripts_.empty()) started_ns_ = session_.loop().now_ns;
  for (const std::string_view key : script_keys(command, words)) {
    keys_.push_back(KeyQueue::hash(0, key));
  }
  // Nothing may throw once the slot is open.
  scripts_.reserve(kMaxBatchScripts);
  OwnedWords copy(words);
  const uint64_t slot = session_.open_slot(command, {Touch::Kind::kAll, true, 0});
  scripts_.push_back({&command, std::move(copy), slot});
}

void ScriptBatch::advance() {
  if (scripts_.empty()) return;
  if (stage_ == Stage::kCollecting) {
    stage_ = Stage::kApart;
    if (scripts_.size() > 1 && !session_.is_abandoned()) run_together();
  }
  while (may_run_next()) {
    const Waiting& script = scripts_[next_];
    if (session_.is_abandoned()) {
      session_.complete(script.slot, {});
    } else {
      KeyFlight::start_in_slot(session_, script.slot, *script.command, script.words.view());
    }
    if (++next_ == scripts_.size()) clear();
  }
}

// A script has its turn when the one before it has ended and the client takes the replies.
bool ScriptBatch::may_run_next() const {
  return stage_ == Stage::kApart &&
         (session_.is_abandoned() || session_.has_room_for(scripts_[next_].slot));
}

// If memory runs out before the flight has started, the scripts run apart.
Detached ScriptBatch::run_together() {
  std::vector<KeyFlight::Step> steps;
  steps.reserve(scripts_.size());
  for (const Waiting& script : scripts_) {
    steps.push_back({script.command, OwnedWords(script.words.view())});
  }
  std::string replies;
  KeyFlight flight(session_, KeyFlight::Kind::kScriptBatch, steps, replies);
  const kvhost::Task execution = flight.execute();
  stage_ = Stage::kTogether;
  const Status status = co_await execution;
  if (status.is_ok() || (flight.has_tried_write() && !may_concern_one_script(status))) {
    end(status, replies, flight.reply_starts());
  } else {
    stage_ = Stage::kApart;
    session_.loop().touch(session_);
  }
}

void ScriptBatch::end(const Status& written, std::string_view replies,
                      std::span<const std::size_t> starts) {
  KVHOST_ASSERT(stage_ == Stage::kTogether && starts.size() == scripts_.size(),
                "the replies of a batch of scripts do not match its scripts");
  std::string failure;
  Status thrown;
  const auto describe = [&] {
    ReplyWriter(failure, session_.protocol()).error(session_.server().for_client(written));
  };
  if (!written.is_ok() && detail::kept(thrown, describe) != KVH_OK) session_.abandon();
  const uint64_t duration_ns = steady_ns() - started_ns_;
  session_.server().metrics.duration_ns(duration_ns);
  for (std::size_t i = 0; i < scripts_.size(); ++i) {
    const std::size_t end = i + 1 < starts.size() ? starts[i + 1] : replies.size();
    const std::string_view reply = replies.substr(starts[i], end - starts[i]);
    if (session_.is_slow(duration_ns)) {
      session_.keep_words(scripts_[i].slot, scripts_[i].words.view());
    }
    session_.complete(scripts_[i].slot, written.is_ok() ? reply : std::string_view(failure));
  }
  clear();
}

void ScriptBatch::clear() {
  stage_ = Stage::kCollecting;
  next_ = 0;
  release(scripts_);
  release(keys_);
}

}  // namespace kvhost::resp
