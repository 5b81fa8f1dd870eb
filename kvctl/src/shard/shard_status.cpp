// shard status: the map, with what each shard says about itself.
#include <future>

#include "diagnosis/shard_json.hpp"
#include "json_path.hpp"
#include "kvhost/shell_text.hpp"
#include "kvhost/size_text.hpp"
#include "shard/commands.hpp"
#include "shard/shard_access.hpp"

namespace kvhost::kvctl {
namespace {

// Only a follower itself knows about a mistake in its configuration.
std::string problems_of_followers(const Invocation& call, const Shard& shard) {
  std::string all;
  for (std::size_t i = 1; i < shard.nodes.size(); ++i) {
    if (!shard.nodes[i].is_up) continue;
    auto client = connect_to_shard(call, {shard.id, {}, {}, {shard.nodes[i]}});
    const auto own = client ? ask_section(*client, "shards", call.timeout) : client.error();
    const std::string problem = own ? from_json<NodeShards>(*own).problem : own.error().message();
    if (problem.empty()) continue;
    all.append(all.empty() ? "" : "; ").append(shard.nodes[i].id).append(": ").append(problem);
  }
  return all;
}

Status ask_shard(const Invocation& call, const Shard& shard, boost::json::object& facts) {
  KVHOST_TRY_ASSIGN(client::Client client, connect_to_shard(call, shard));
  KVHOST_TRY_ASSIGN(const auto section, ask_section(client, "shards", call.timeout));
  const auto own = from_json<NodeShards>(section);
  KVHOST_TRY_ASSIGN(const auto status, ask_section(client, "status", call.timeout));
  KVHOST_TRY_ASSIGN(const auto ready, ask_section(client, "ready", call.timeout));
  std::string problem = own.problem;
  if (problem.empty()) problem = prose_of(from_json<NodeReadiness>(ready).reasons);
  facts["problem"] = problem.empty() ? problems_of_followers(call, shard) : problem;
  facts["stage"] = own.stage;
  const auto engine = from_json<NodeStatus>(status).engine;
  facts["table_bytes"] = engine ? engine->table_bytes : 0;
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
  if (asked.is_ok()) return facts;
  if (is_tls_failure(asked)) {
    facts["reason"] = std::string(asked.reason());
    facts["problem"] = asked.message() +
                       ". The node is running, but TLS failed. Check --cacert, --cert and --key, "
                       "or correct the certificate on that node and send it SIGHUP";
    return facts;
  }
  facts["problem"] = asked.message() +
                     ". Start its nodes. If its data is lost, restore its backup or start an empty "
                     "group, and run `kvctl shard replace " +
                     shell_word(shard.id) + " --with HOST:PORT`";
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

struct ClusterStatus {
  ShardMap map;
  boost::json::object all;
  std::vector<std::string> problems;
};

// The endpoint may be a group that the map does not name, such as a restored copy.
std::string problem_outside_map(Invocation& call, const ShardMap& map) {
  const auto own = from_json<NodeShards>(call.section("shards").value_or(boost::json::value()));
  const std::string& id = own.shard;
  const std::string& problem = own.problem;
  if (map.find(id) == nullptr) {
    return id + ": " + (problem.empty() ? "this shard has not joined its cluster yet" : problem);
  }
  const Result<client::Client*> client = call.client();
  const Result<ShardView> view = client ? (*client)->shards() : client.error();
  if (!view || !map.find(id)->nodes.empty() || !view->ownership.is_suspended) return {};
  return id + ": " + (problem.empty() ? "this shard is suspended" : problem);
}

Result<ClusterStatus> read_cluster_status(Invocation& call) {
  ClusterStatus status;
  KVHOST_TRY_ASSIGN(status.map, current_map(call));
  const ShardMap& map = status.map;
  std::vector<std::future<boost::json::object>> answers;
  answers.reserve(map.shards.size());
  for (const Shard& shard : map.shards) {
    answers.push_back(std::async(std::launch::async, [&] { return shard_facts(call, shard); }));
  }
  const auto advice = map.shards.empty() ? std::vector<support::ShardAdvice>()
                                         : advice_of(call, map.shards.front());
  status.all = support::shard_map_json(map);
  for (std::size_t i = 0; i < answers.size(); ++i) {
    boost::json::value& facts = status.all["shards"].as_array()[i] = answers[i].get();
    facts.as_object()["command"] = "";
    for (const support::ShardAdvice& one : advice) {
      // The first shard takes a shard with a bad certificate for a stopped one.
      if (one.shard != map.shards[i].id || facts.as_object().contains("reason")) continue;
      facts.as_object()["problem"] = one.problem;
      facts.as_object()["command"] = one.command;
    }
    if (const std::string problem = text_at(facts, {"problem"}); !problem.empty()) {
      status.problems.push_back(map.shards[i].id + ": " + problem);
    }
  }
  if (std::string problem = problem_outside_map(call, map); !problem.empty()) {
    status.all["problem"] = problem.substr(problem.find(' ') + 1);
    status.problems.push_back(std::move(problem));
  }
  return status;
}

// Until the source has released the slots, it can cancel the move without the target.
std::string move_note(const ClusterStatus& status, const SlotMove& move) {
  const bool is_running = &move == status.map.moves.data();
  std::string note = (is_running ? "moving " : "planned: ") + move.slots.to_string() + " from " +
                     move.from + " to " + move.to;
  for (const boost::json::value& facts : status.all.at("shards").as_array()) {
    if (is_running && text_at(facts, {"id"}) == move.from && !status.problems.empty() &&
        text_at(facts, {"stage"}) == "copying" && text_at(facts, {"command"}).empty()) {
      note += "; `kvctl shard cancel` gives the move up";
    }
  }
  return note;
}

}  // namespace

Result<std::vector<std::string>> problems_of_shards(Invocation& call) {
  KVHOST_TRY_ASSIGN(ClusterStatus status, read_cluster_status(call));
  return std::move(status.problems);
}

Status run_shard_status(Invocation& call) {
  KVHOST_TRY_ASSIGN(const ClusterStatus status, read_cluster_status(call));
  if (call.has("check") && !status.problems.empty()) call.special_exit = 1;
  if (call.format == Format::kJson) {
    call.show(status.all);
    return {};
  }
  std::vector<std::vector<std::string>> rows = {
      {"SHARD", "SLOTS", "KEYS", "TABLES", "UP", "LEADER", "RANGES"}};
  for (std::size_t i = 0; i < status.map.shards.size(); ++i) {
    rows.push_back(shard_row(status.map.shards[i], status.all.at("shards").at(i)));
  }
  call.print_table(rows);
  for (const std::string& problem : status.problems) call.streams.out << problem << '\n';
  for (const SlotMove& move : status.map.moves) call.streams.out << move_note(status, move) << '\n';
  return {};
}

}  // namespace kvhost::kvctl
