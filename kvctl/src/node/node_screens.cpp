#include "node/node_screens.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>

#include "cluster/cluster_view.hpp"
#include "json_path.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/time_text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

uint64_t whole(double number) { return static_cast<uint64_t>(std::llround(std::max(number, 0.0))); }
std::string bytes_text(double bytes) { return rounded_size_text(whole(bytes)); }

std::string one_decimal(double number) {
  std::array<char, 40> text{};
  static_cast<void>(std::snprintf(text.data(), text.size(), "%.1f", number));
  return text.data();
}

// "1,234,567"
std::string grouped(double number) {
  std::string digits = std::to_string(whole(number));
  for (std::size_t at = digits.size(); at > 3; at -= 3) digits.insert(at - 3, ",");
  return digits;
}

std::string seconds_text(double seconds) {
  const uint64_t count = whole(std::floor(seconds));
  if (seconds == 0) return "0 s";
  if (seconds < 1e-3) return grouped(seconds * 1e6) + " µs";
  if (seconds < 1) return one_decimal(seconds * 1e3) + " ms";
  if (count < 60) return std::to_string(count) + " s";
  if (count < 3600) return std::to_string(count / 60) + " min " + std::to_string(count % 60) + " s";
  if (count < 86'400)
    return std::to_string(count / 3600) + " h " + std::to_string(count / 60 % 60) + " min";
  return std::to_string(count / 86'400) + " d " + std::to_string(count / 3600 % 24) + " h";
}

std::string hit_rate_text(double hits, double misses) {
  return hits + misses <= 0 ? "no lookups" : one_decimal(100 * hits / (hits + misses)) + " % hits";
}

struct RequestCounts {
  double all = 0;
  double failed = 0;
};

// An absent key or an unmet condition is an answer, not a failure.
RequestCounts counts_of(const json::value* kind) {
  RequestCounts counts;
  const json::value* const statuses = kind == nullptr ? nullptr : member_of(*kind, {"by_status"});
  if (statuses == nullptr || !statuses->is_object()) return counts;
  for (const auto& status : statuses->get_object()) {
    const double count = number_at(status.value(), {});
    counts.all += count;
    if (status.key() != "ok" && status.key() != "key-absent" &&
        status.key() != "condition-failed") {
      counts.failed += count;
    }
  }
  return counts;
}

json::object requests_of(const json::value& stats) {
  const json::value* const requests = member_of(stats, {"store", "requests"});
  return requests != nullptr && requests->is_object() ? requests->get_object() : json::object();
}

void add_cluster_rows(const json::value& status, ScreenRows& rows) {
  Member member;
  member.status = status;
  if (member.strategy().empty() || member.strategy() == "none") {
    return rows.push_back({"replication", "none"});
  }
  rows.push_back({"replication", member.strategy() + " " + member.role() + ", term " +
                                     member.told("term") + ", applied index " +
                                     grouped(static_cast<double>(member.applied_index()))});
  rows.push_back({"leader", member.leader().empty() ? "none is known" : member.leader()});
  std::string peers;
  for (const json::value* const peer : member.peers()) {
    peers += (peers.empty() ? "" : ", ") + text_at(*peer, {"id"});
    if (text_at(*peer, {"connected"}) == "false") {
      peers += " (not connected)";
    } else if (member_of(*peer, {"lag"}) != nullptr) {
      peers += " (lag " + grouped(number_at(*peer, {"lag"})) + ")";
    }
  }
  if (!peers.empty()) rows.push_back({"peers", peers});
}

std::string history_text(const json::value& status) {
  if (member_of(status, {"history"}) == nullptr) return "none; set [history] retention to undo";
  const auto history = [&](const char* name) { return number_at(status, {"history", name}); };
  const double age_s = (number_at(status, {"engine", "now_ms"}) - history("floor_ms")) / 1000;
  const std::string reach = history("floor_ms") == 0
                                ? "to the first write"
                                : seconds_text(std::max(0.0, std::floor(age_s))) + " to " +
                                      utc_time_text(whole(history("floor_ms"))) + ", version " +
                                      text_at(status, {"history", "floor_version"});
  return "reaches back " + reach + ", " + bytes_text(history("bytes")) +
         (history("gaps") > 0 ? ", " + count_text(whole(history("gaps")), "GAP", "GAPS") : "");
}

}  // namespace

ScreenRows status_rows(const json::value& status) {
  const auto node = [&](const char* name) { return number_at(status, {"node", name}); };
  const auto engine = [&](const char* name) { return number_at(status, {"engine", name}); };
  ScreenRows rows = {{"node", text_at(status, {"node", "id"}) + ", kvhost " +
                                  text_at(status, {"node", "version"}) + ", up " +
                                  seconds_text(node("uptime_seconds"))}};
  std::string obstacle = text_at(status, {"engine", "background_error"});
  if (obstacle.empty()) obstacle = text_at(status, {"replication", "status", "obstacle"});
  rows.push_back({"state", obstacle.empty() ? text_at(status, {"node", "state"})
                                            : "REFUSES WRITES: " + obstacle});
  add_cluster_rows(status, rows);
  if (const std::string id = text_at(status, {"database", "id"}); !id.empty()) {
    rows.push_back(
        {"database", id + ", incarnation " + text_at(status, {"database", "incarnation"})});
  }
  rows.push_back({"data", bytes_text(engine("table_bytes")) + " in " +
                              count_text(whole(engine("tables")), "table") + ", " +
                              bytes_text(engine("memtable_bytes")) + " in the memtable"});
  rows.push_back({"history", history_text(status)});
  const std::string quarantined = text_at(status, {"engine", "quarantined_policy", "policy"});
  rows.push_back(
      {"compaction", text_at(status, {"engine", "compaction_policy"}) + ", " +
                         bytes_text(engine("pending_compaction_bytes")) + " pending" +
                         (quarantined.empty() ? "" : "; " + quarantined + " is QUARANTINED")});
  if (node("disk_size_bytes") > 0) {
    rows.push_back({"disk", bytes_text(node("disk_free_bytes")) + " free of " +
                                bytes_text(node("disk_size_bytes"))});
    const double age_s =
        std::max(0.0, std::floor((engine("now_ms") - node("last_backup_ms")) / 1000));
    rows.push_back({"last backup",
                    node("last_backup_ms") == 0 ? "none is known" : seconds_text(age_s) + " ago"});
  }
  std::string transports;
  for (const json::value& transport : array_at(status, {"transports"})) {
    transports += (transports.empty() ? "" : ", ") + text_at(transport, {"name"}) + " " +
                  text_at(transport, {"addresses"});
  }
  rows.push_back({"transports", transports});
  const std::string mode = text_at(status, {"security", "mode"});
  rows.push_back({"clients", count_text(whole(number_at(status, {"sessions"})), "session") +
                                 (mode.empty() ? "" : ", security mode " + mode)});
  return rows;
}

ScreenRows engine_rows(const json::value& stats) {
  const auto engine = [&](const char* name) { return number_at(stats, {"engine", name}); };
  const auto bytes = [&](const char* name) { return bytes_text(engine(name)); };
  return {
      {"written", bytes("user_bytes_written") + " by clients, write amplification " +
                      one_decimal(engine("write_amplification"))},
      {"WAL", bytes("wal_bytes_written") + " written, " + grouped(engine("wal_syncs")) +
                  " syncs, p99 " +
                  seconds_text(number_at(stats, {"engine", "wal_sync_duration", "p99_seconds"}))},
      {"memtable", bytes("memtable_bytes") + ", " + grouped(engine("immutable_memtables")) +
                       " waiting for a flush"},
      {"tables", bytes("table_bytes") + " in " + count_text(whole(engine("tables")), "table")},
      {"flushes", grouped(engine("flushes")) + ", which wrote " + bytes("flush_bytes_written")},
      {"compactions", grouped(engine("compactions")) + ", which wrote " +
                          bytes("compaction_bytes_written") + "; " +
                          bytes("pending_compaction_bytes") + " pending, " +
                          grouped(engine("compactions_failed")) + " failed"},
      {"cache", bytes("block_cache_bytes") + " of " + bytes("block_cache_capacity_bytes") + ", " +
                    hit_rate_text(engine("cache_hits"), engine("cache_misses"))},
      {"write stalls",
       seconds_text(engine("stall_memtables_seconds") + engine("stall_no_space_seconds"))}};
}

ScreenRows request_rows(const json::value& stats) {
  ScreenRows rows = {{"REQUEST", "COUNT", "FAILED", "MEAN", "P99"}};
  for (const auto& kind : requests_of(stats)) {
    const RequestCounts counts = counts_of(&kind.value());
    rows.push_back({kind.key(), grouped(counts.all), grouped(counts.failed),
                    seconds_text(number_at(kind.value(), {"duration", "mean_seconds"})),
                    seconds_text(number_at(kind.value(), {"duration", "p99_seconds"}))});
  }
  return rows;
}

ScreenRows rate_rows(const json::value& before, const json::value& stats, double seconds) {
  const auto rate = [&](const char* name) {
    return (number_at(stats, {"engine", name}) - number_at(before, {"engine", name})) / seconds;
  };
  ScreenRows rows = {{"requests", ""}};
  RequestCounts total;
  for (const auto& kind : requests_of(stats)) {
    const json::value* const earlier = member_of(before, {"store", "requests", kind.key_c_str()});
    const RequestCounts now = counts_of(&kind.value());
    const RequestCounts then = counts_of(earlier);
    if (now.all <= then.all) continue;
    const double busy_s =
        now.all * number_at(kind.value(), {"duration", "mean_seconds"}) -
        (earlier == nullptr ? 0 : then.all * number_at(*earlier, {"duration", "mean_seconds"}));
    rows.push_back(
        {"  " + std::string(kind.key()), grouped((now.all - then.all) / seconds) + "/s, mean " +
                                             seconds_text(busy_s / (now.all - then.all))});
    total.all += now.all - then.all;
    total.failed += now.failed - then.failed;
  }
  rows[0][1] =
      grouped(total.all / seconds) + "/s, " + grouped(total.failed / seconds) + "/s failed";
  rows.push_back(
      {"written", bytes_text(rate("user_bytes_written")) + "/s by clients, " +
                      bytes_text(rate("flush_bytes_written") + rate("compaction_bytes_written")) +
                      "/s to tables"});
  rows.push_back({"cache", hit_rate_text(rate("cache_hits"), rate("cache_misses"))});
  return rows;
}

}  // namespace kvhost::kvctl
