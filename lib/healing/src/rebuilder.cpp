#include "kvhost/healing/rebuilder.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/size_text.hpp"

namespace kvhost::host {
namespace {

// Members report at least every 2 s.
constexpr int64_t kClaimMs = 2'500;
// Both ends read a whole checkpoint without showing progress. They get this time and a second for
// each 4 MiB, and twice as much after each failure.
constexpr int64_t kPatienceMs = 15'000;
constexpr uint64_t kBytesPerMs = 4 << 10;
constexpr uint64_t kMostDoublings = 4;
// After so many failures, the voters cannot serve.
constexpr uint64_t kFailuresForLearners = 2;
// The strategies offer a checkpoint again within this time.
constexpr int64_t kOfferLastsMs = 120'000;

}  // namespace

void Rebuilder::set_free_bytes(std::optional<uint64_t> bytes) {
  const detail::MutexLock lock(mutex_);
  free_bytes_ = bytes;
}

void Rebuilder::look(const Arbiter& arbiter, const ClusterHealth& cluster,
                     const ReplicaFacts& facts) {
  Permit next;
  if (cluster.own.is_corrupt) {
    next.state = advance(arbiter, cluster, facts);
    next.difference = arbiter.known_difference();
    next.commit_index = cluster.view.commit_index.value_or(0);
    if (attempt_) next.sources = arbiter.sources(backoff_.failures() >= kFailuresForLearners);
  } else {
    claimed_ms_.reset();
    attempt_.reset();
    backoff_.reset();
  }
  board_.update([&](HealthReport& own) {
    own.claims_turn = claimed_ms_.has_value();
    own.is_copying = attempt_ || (own.rejoin && facts.is_installing);
  });
  const detail::MutexLock lock(mutex_);
  const std::string before = permit_.state.value_or(support::RebuildState()).obstacle;
  if (next.state && !next.state->obstacle.empty() && next.state->obstacle != before) {
    log_.log(engine::LogLevel::kWarning, "the rebuild waits, because " + next.state->obstacle);
  }
  permit_ = std::move(next);
}

support::RebuildState Rebuilder::advance(const Arbiter& arbiter, const ClusterHealth& cluster,
                                         const ReplicaFacts& facts) {
  const int64_t now_ms = node_.steady_ms();
  if (attempt_ && has_failed(*attempt_, facts, cluster.own.bytes)) {
    attempt_.reset();
    backoff_.fail(now_ms);
  }
  detail::MutexLock lock(mutex_);
  const std::optional<uint64_t> free_bytes = free_bytes_;
  lock.unlock();
  Verdict verdict = arbiter.rebuild(free_bytes.value_or(UINT64_MAX));
  if (verdict && backoff_.waits(now_ms)) {
    verdict.obstacle = count_text(backoff_.failures(), "attempt") + " failed; the next follows " +
                       std::to_string(backoff_.pause_ms() / 1000) + " s after the last";
  }
  if (!verdict) {
    claimed_ms_.reset();
    attempt_.reset();
  } else if (!claimed_ms_ && !attempt_) {
    claimed_ms_ = now_ms;
  } else if (claimed_ms_ && now_ms - *claimed_ms_ >= kClaimMs && free_bytes) {
    claimed_ms_.reset();
    attempt_ = {facts.installs_begun, facts.install_bytes_written, now_ms};
  }
  return {std::move(verdict.obstacle), verdict.decision == Decision::kReplicasDiffer,
          verdict.decision == Decision::kNoSpace, verdict.decision == Decision::kNoSource};
}

bool Rebuilder::has_failed(Attempt& attempt, const ReplicaFacts& facts, uint64_t bytes) const {
  const int64_t now_ms = node_.steady_ms();
  if (attempt.bytes_written != facts.install_bytes_written) attempt.moved_ms = now_ms;
  attempt.bytes_written = facts.install_bytes_written;
  const int64_t patience_ms = (kPatienceMs + static_cast<int64_t>(bytes / kBytesPerMs))
                              << std::min(backoff_.failures(), kMostDoublings);
  const bool has_ended =
      facts.installs_begun - attempt.installs_before > (facts.is_installing ? 1U : 0U);
  return has_ended || now_ms - attempt.moved_ms > patience_ms;
}

bool Rebuilder::has_turn() const {
  const detail::MutexLock lock(mutex_);
  return !permit_.sources.empty();
}

bool Rebuilder::may_copy_from(std::string_view id) const {
  const detail::MutexLock lock(mutex_);
  return std::ranges::count(permit_.sources, id) != 0;
}

Status Rebuilder::admit(uint64_t index, uint64_t bytes) {
  const detail::MutexLock lock(mutex_);
  offered_bytes_ = bytes;
  offered_ms_ = node_.steady_ms();
  // A checkpoint beyond the log serves to catch up, for which there is no other way.
  if (!permit_.state || index > permit_.commit_index) return {};
  if (!permit_.difference.empty()) return {StatusCode::CONFLICT, permit_.difference};
  std::string full = space_obstacle(bytes, free_bytes_.value_or(UINT64_MAX));
  return full.empty() ? Status() : Status(StatusCode::NO_SPACE, std::move(full));
}

bool Rebuilder::is_offered_copy() const {
  const detail::MutexLock lock(mutex_);
  return offered_bytes_ != 0 && node_.steady_ms() - offered_ms_ < kOfferLastsMs;
}

std::string Rebuilder::copy_obstacle() const {
  if (!is_offered_copy()) return {};
  const detail::MutexLock lock(mutex_);
  return space_obstacle(offered_bytes_, free_bytes_.value_or(UINT64_MAX));
}

std::optional<support::RebuildState> Rebuilder::state() const {
  const detail::MutexLock lock(mutex_);
  return permit_.state;
}

}  // namespace kvhost::host
