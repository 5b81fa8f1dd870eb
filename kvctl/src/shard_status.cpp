// shard status: the map, with what each shard says about itself.
#include <future>

#include "command_table.hpp"
#include "json_path.hpp"
#include "kvhost/size_text.hpp"
#include "shard_access.hpp"
#include "support/shard_json.hpp"

namespace kvhost::kvctl {
namespace {

// Only a follower itself knows about a mistake in its configuration.
std::string problems_of_followers(const Invocation& call, const Shard& shard) {
  std::string all;
  for (std::size_t i = 1; i < shard.nodes.size(); ++i) {
    if (!shard.nodes[i].is_up) continue;
    auto client = connect_to_shard(call, {shard.id, {}, {}, {shard.nodes[i]}});
    const auto own = client ? ask_section(*client, "shards", call.timeout) : client.error();
    const std::string problem = own ? text_at(*own, {"problem"}) : own.error().message();
    if (problem.empty()) continue;
    all.append(all.empty() ? "" : "; ").append(shard.nodes[i].id).append(": ").append(problem);
  }
  return all;
}

Status ask_shard(const Invocation& call, const Shard& shard, boost::json::object& facts) {
  KVHOST_TRY_ASSIGN(client::Client client, connect_to_shard(call, shard));
  KVHOST_TRY_ASSIGN(const auto own, ask_section(client, "shards", call.timeout));
  KVHOST_TRY_ASSIGN(const auto status, ask_section(client, "status", call.timeout));
  KVHOST_TRY_ASSIGN(const auto ready, ask_section(client, "ready", call.timeout));
  std::string problem = text_at(own, {"problem"});
  if (problem.empty()) problem = text_at(ready, {"reasons"});
  facts["problem"] = problem.empty() ? problems_of_followers(call, shard) : problem;
  facts["stage"] = text_at(own, {"stage"});
  facts["table_bytes"] = static_cast<uint64_t>(number_at(status, {"engine", "table_bytes"}));
  // A suspended shard hides its keys.
  if (client.shards().value_or(ShardView()).ownership.is_suspended) return {};
  // A user who may only monitor cannot count keys.
  if (const Result<KeyCount> count = client.count({})) {
    facts["keys"] = count->keys;
    facts["keys_exact"] = count->is_exact;
  }
  return {};
}

boost::json::object shard_facts(const Invocation& call, const Shard& shard) {
  boost::json::object facts = support::shard_json(shard);
  const Status asked = ask_shard(call, shard, facts);
  facts["reachable"] = asked.is_ok();
  if (!asked.is_ok()) facts["problem"] = asked.message();
  return facts;
}

std::vector<std::string> shard_row(const Shard& shard, const boost::json::value& facts) {
  const std::string keys = text_at(facts, {"keys"});
  const auto bytes = static_cast<uint64_t>(number_at(facts, {"table_bytes"}));
  const auto up = std::ranges::count(shard.nodes, true, &ShardNode::is_up);
  const bool is_reached = text_at(facts, {"reachable"}) == "true";
  return {shard.id,
          std::to_string(shard.slots.count()),
          keys.empty() ? "-" : (text_at(facts, {"keys_exact"}) == "true" ? "" : "~") + keys,
          is_reached ? rounded_size_text(bytes) : "-",
          is_reached ? std::to_string(up) + "/" + std::to_string(shard.nodes.size()) : "-",
          is_reached ? shard.nodes[0].id + " " + shard.nodes[0].address("tcp") : "-",
          shard.slots.empty() ? "-" : shard.slots.to_string()};
}

}  // namespace

Status run_shard_status(Invocation& call) {
  KVHOST_TRY_ASSIGN(const ShardMap map, current_map(call));
  KVHOST_TRY_ASSIGN(const boost::json::value own, call.section("shards"));
  std::vector<std::future<boost::json::object>> answers;
  answers.reserve(map.shards.size());
  for (const Shard& shard : map.shards) {
    answers.push_back(std::async(std::launch::async, [&] { return shard_facts(call, shard); }));
  }

  boost::json::object all = support::shard_map_json(map);
  std::vector<std::vector<std::string>> rows = {
      {"SHARD", "SLOTS", "KEYS", "TABLES", "UP", "LEADER", "RANGES"}};
  std::string notes;
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const boost::json::value& facts = all["shards"].as_array()[i] = answers[i].get();
    rows.push_back(shard_row(map.shards[i], facts));
    if (const std::string problem = text_at(facts, {"problem"}); !problem.empty()) {
      notes.append(map.shards[i].id).append(": ").append(problem) += '\n';
    }
  }
  if (map.find(text_at(own, {"shard"})) == nullptr) {
    const std::string problem = text_at(own, {"problem"});
    all["problem"] = problem.empty() ? "this shard has not joined its cluster yet" : problem;
    notes += text_at(own, {"shard"}) + ": " + text_at(all, {"problem"}) + '\n';
  }
  for (const SlotMove& move : map.moves) {
    notes.append(&move == map.moves.data() ? "moving " : "planned: ")
        .append(move.slots.to_string());
    notes.append(" from ").append(move.from).append(" to ").append(move.to) += '\n';
  }
  if (call.format == Format::kJson) {
    call.show(all);
  } else {
    call.print_table(rows);
    call.streams.out << notes;
  }
  return {};
}

}  // namespace kvhost::kvctl
