// top: the node's status and its current rates, redrawn until the user interrupts it.
#include "json_path.hpp"
#include "node/commands.hpp"
#include "node/node_screens.hpp"
#include "terminal.hpp"

namespace kvhost::kvctl {

Status run_top(Invocation& call) {
  using Clock = std::chrono::steady_clock;
  KVHOST_TRY_ASSIGN(const auto interval, call.duration_option("interval"));
  KVHOST_TRY_ASSIGN(const auto count, call.integer_option("count"));
  if (count && *count < 1) return call.usage("--count: expected 1 or more");
  if (call.format == Format::kJson) return call.usage("top has no JSON output; use stats --watch");
  KVHOST_TRY_ASSIGN(boost::json::value before, call.section("stats"));
  Clock::time_point sampled = Clock::now();
  Clock::time_point tick = sampled;
  for (int64_t shown = 0; call.streams.out && (!count || shown < *count); ++shown) {
    // The ticks are regular, however long the node takes to answer.
    tick = std::max(tick + interval.value_or(std::chrono::seconds(1)), Clock::now());
    pause_until(tick);
    Result<boost::json::value> stats = call.section("stats");
    const Clock::time_point now = Clock::now();
    const Result<boost::json::value> status = stats ? call.section("status") : stats;
    // A person who watches a node restart wants to keep watching.
    if (!status && !call.is_read_by_person()) return status.error();
    ScreenRows rows = {{"no answer", status.status().message()}};
    if (status) {
      rows = status_rows(from_json<NodeStatus>(*status));
      rows.emplace_back();
      const std::chrono::duration<double> elapsed = now - std::exchange(sampled, now);
      for (auto& row :
           rate_rows(from_json<NodeStats>(before), from_json<NodeStats>(*stats), elapsed.count()))
        rows.push_back(std::move(row));
      before = std::move(*stats);
    }
    if (call.is_read_by_person()) TerminalFilter::control(call.streams.out, "\033[H\033[J");
    call.print_table(rows);
    call.streams.out << std::endl;
  }
  return {};
}

}  // namespace kvhost::kvctl
