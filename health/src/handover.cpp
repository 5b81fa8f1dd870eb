#include "kvhost/health/handover.hpp"

#include <boost/json.hpp>

#include "request/pending_call.hpp"

namespace kvhost::host {

void Handover::attempt(Ordering& ordering, const std::vector<std::string>& candidates,
                       const std::string& why, int64_t now_ms, engine::Logger& log) {
  constexpr int64_t kIntervalMs = 3'000;
  if (candidates.empty() || now_ms < next_ms_) return;
  next_ms_ = now_ms + kIntervalMs;
  // A candidate may be down or lag, so they take turns.
  const std::string& next = candidates[attempts_++ % candidates.size()];
  log.log(engine::LogLevel::kWarning, why + ", so this node transfers the leadership to " + next);
  ordering.command(internal_call(monotonic_ns() + kIntervalMs * 1'000'000), "transfer-leader",
                   boost::json::serialize(boost::json::object{{"node", next}}),
                   [](const Result<std::string>& /*answer*/) {});
}

}  // namespace kvhost::host
