#include "kvhost/healing/handover.hpp"

#include <boost/json.hpp>
#include <utility>

#include "request/pending_call.hpp"

namespace kvhost::host {

void Handover::attempt(Ordering& ordering, const std::vector<std::string>& candidates,
                       const std::string& why, int64_t now_ms, engine::Logger& log) {
  constexpr uint64_t kPatienceNs = 3'000'000'000;
  // The callers repeat the call for as long as the cause lasts.
  constexpr int64_t kNewCauseMs = 10'000;
  if (now_ms - std::exchange(last_ms_, now_ms) > kNewCauseMs) backoff_.reset();
  if (candidates.empty() || backoff_.waits(now_ms)) return;
  // A candidate may be down or lag, so they take turns.
  const std::string& next = candidates[backoff_.failures() % candidates.size()];
  backoff_.fail(now_ms);
  log.log(engine::LogLevel::kWarning, why + ", so this node transfers the leadership to " + next);
  ordering.command(internal_call(monotonic_ns() + kPatienceNs), "transfer-leader",
                   boost::json::serialize(boost::json::object{{"node", next}}),
                   [](const Result<std::string>& /*answer*/) {});
}

}  // namespace kvhost::host
