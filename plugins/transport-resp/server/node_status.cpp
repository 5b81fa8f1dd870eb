#include "server/node_status.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <mutex>
#include <utility>

#include "server/section_json.hpp"

namespace kvhost::resp {

namespace {

namespace json = boost::json;

// Somewhat less than the second between two looks of an I/O thread.
constexpr uint64_t kPauseNs = 900'000'000;

}  // namespace

NodeStatus::Facts NodeStatus::Facts::read(std::string_view status_text) {
  const json::value status = parse_section(status_text);
  Facts facts;
  const json::value* const fault = value_at(status, "/engine/background_error");
  facts.takes_writes = fault == nullptr || fault->is_null();
  const std::string_view strategy = text_at(status, "/replication/strategy");
  facts.has_peers =
      !strategy.empty() && strategy != "none" && !is_at(status, "/replication/view/is_alone", true);
  return facts;
}

std::string_view NodeStatus::sync_policy(const kvh_store& store) {
  const json::value config =
      parse_section(Store(&store).session_info(KVH_NO_CLIENT, "config").value_or(std::string()));
  const json::value status =
      parse_section(Store(&store).session_info(KVH_NO_CLIENT, "status").value_or(std::string()));
  // Such a strategy syncs its log before it acknowledges a write.
  const json::value* const own_log = value_at(status, "/replication/own_log");
  if (own_log != nullptr && *own_log == true) return "always";
  const std::string_view mode = text_at(config, "/engine/wal_sync");
  if (mode == "always") return "always";
  const std::string_view interval = text_at(config, "/engine/wal_sync_interval");
  uint64_t count = 0;
  const char* const unit =
      std::from_chars(interval.data(), interval.data() + interval.size(), count).ptr;
  const bool is_within_second =
      interval == "1s" ||
      (std::string_view(unit, interval.data() + interval.size()) == "ms" && count <= 1000);
  return mode == "interval" && is_within_second ? "everysec" : "no";
}

// Lives as long as a question that the executor still has.
struct NodeStatus::Shared {
  std::mutex asking;  // held while the store answers
  const kvh_store* store = nullptr;
  const SentinelView* sentinel = nullptr;
  std::atomic<bool> is_asked{false};
  mutable std::mutex mutex;
  Facts facts;

  void ask() {
    const std::lock_guard lock(asking);
    is_asked = false;
    if (store == nullptr) return;
    sentinel->refresh();
    const auto status = Store(store).session_info(KVH_NO_CLIENT, "status");
    if (!status) return;
    const Facts now = Facts::read(*status);
    const std::lock_guard change(mutex);
    facts = now;
  }
};

NodeStatus::NodeStatus(const kvh_store& store, Executor executor, const SentinelView& sentinel)
    : executor_(executor), shared_(std::make_shared<Shared>()) {
  shared_->store = &store;
  shared_->sentinel = &sentinel;
}

NodeStatus::Facts NodeStatus::facts() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->facts;
}

void NodeStatus::look(uint64_t now_ns) {
  uint64_t next_ns = next_ns_.load();
  if (!executor_ || now_ns < next_ns) return;
  if (!next_ns_.compare_exchange_strong(next_ns, now_ns + kPauseNs)) return;
  // Where the executor is busy, one question waits and no more.
  if (shared_->is_asked.exchange(true)) return;
  const Status posted = executor_.post(KVH_LANE_BACKGROUND, [shared = shared_] { shared->ask(); });
  if (!posted.is_ok()) shared_->is_asked = false;
}

void NodeStatus::stop() {
  const std::lock_guard lock(shared_->asking);
  shared_->store = nullptr;
}

}  // namespace kvhost::resp
