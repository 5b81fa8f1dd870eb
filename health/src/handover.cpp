#include "kvhost/health/handover.hpp"

#include <boost/json.hpp>

#include "request/pending_call.hpp"

namespace kvhost::host {

void Handover::attempt(Ordering& ordering, const std::vector<std::string>& candidates,
                       const std::string& why, engine::Logger& log) {
  constexpr std::chrono::nanoseconds kInterval = std::chrono::seconds(3);
  const auto now = std::chrono::steady_clock::now();
  if (candidates.empty() || now < next_) return;
  next_ = now + kInterval;
  // A candidate may be down or lag, so they take turns.
  const std::string& next = candidates[attempts_++ % candidates.size()];
  log.log(engine::LogLevel::kWarning, why + ", so this node transfers the leadership to " + next);
  ordering.command(internal_call(monotonic_ns() + kInterval.count()), "transfer-leader",
                   boost::json::serialize(boost::json::object{{"node", next}}),
                   [](const Result<std::string>& /*answer*/) {});
}

}  // namespace kvhost::host
