// The commands that change a sharded cluster, and the rows of all shard commands.
#include <algorithm>
#include <map>

#include "json_path.hpp"
#include "kvhost/address.hpp"
#include "kvhost/size_text.hpp"
#include "progress_bar.hpp"
#include "shard/commands.hpp"
#include "shard/shard_access.hpp"
#include "support/units.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::chrono::milliseconds kMovePollInterval{100};
constexpr std::chrono::seconds kMapSpreadTime{3};

// One connection for each shard, made again after a failure.
class ShardClients {
 public:
  explicit ShardClients(const Invocation& call) : call_(call) {}

  template <typename Ask>
  auto ask(const Shard& shard, Ask question)
      -> decltype(question(std::declval<client::Client&>())) {
    // The key changes with the leader.
    const std::vector<std::string> key = shard.addresses("tcp");
    if (!clients_.contains(key)) {
      KVHOST_TRY_ASSIGN(client::Client made, connect_to_shard(call_, shard));
      clients_.emplace(key, std::move(made));
    }
    auto answer = question(clients_.at(key));
    if (!answer) clients_.erase(key);
    return answer;
  }
  Result<ShardView> view(const Shard& shard) {
    return ask(shard, [](client::Client& client) { return client.shards(); });
  }

 private:
  const Invocation& call_;
  std::map<std::vector<std::string>, client::Client> clients_;
};

void pause_for_poll() { pause_until(std::chrono::steady_clock::now() + kMovePollInterval); }

// Waits briefly, so that the next command finds the same map on every shard that answers.
void await_map(ShardClients& clients, const ShardMap& map, uint64_t revision) {
  const auto end = std::chrono::steady_clock::now() + kMapSpreadTime;
  for (const Shard& shard : map.shards) {
    for (auto view = clients.view(shard); view && std::chrono::steady_clock::now() < end;
         view = clients.view(shard)) {
      if (view->map.revision >= revision && !view->ownership.first_group.empty()) break;
      pause_for_poll();
    }
  }
}

// Shows the progress of `move` until it has left the map, and keeps `map` current.
void follow_move(Invocation& call, ShardClients& clients, ShardMap& map, const SlotMove& move) {
  std::optional<ProgressBar> bar;
  std::string shown_problem;
  const auto is_running = [&] {
    return map.epoch < move.epoch || (!map.moves.empty() && map.moves.front().epoch <= move.epoch);
  };
  for (; is_running(); pause_for_poll()) {
    const Result<ShardView> first = clients.view(map.shards.front());
    if (first && first->map.revision > map.revision) map = first->map;
    const Shard* const source = map.find(move.from);
    if (source == nullptr) continue;
    const auto own = clients.ask(*source, [&](client::Client& client) {
      return ask_section(client, "shards", call.timeout);
    });
    const std::string problem = !first ? first.error().message()
                                : own  ? from_json<NodeShards>(*own).problem
                                       : own.error().message();
    if (std::exchange(shown_problem, problem) != problem && !problem.empty()) {
      bar.reset();
      call.streams.err << "kvctl: still waiting: " << problem << '\n';
    }
    const NodeShards copy = own ? from_json<NodeShards>(*own) : NodeShards();
    if (copy.epoch != move.epoch || copy.copied_keys == 0) continue;
    if (!bar) bar.emplace(call.streams, move.from + " to " + move.to, copy.total_keys);
    bar->at(std::min(copy.copied_keys, copy.total_keys), copy.copied_keys);
  }
}

Status follow_moves(Invocation& call, ShardMap map, const std::vector<SlotMove>& moves) {
  ShardClients clients(call);
  uint64_t moved = 0;
  for (const SlotMove& move : moves) {
    follow_move(call, clients, map, move);
    const Shard* const target = map.find(move.to);
    if (target == nullptr || !(move.slots - target->slots).empty()) {
      return {StatusCode::CANCELLED, "the move was cancelled; the slots " + move.slots.to_string() +
                                         " stay on " + move.from};
    }
    moved += move.slots.count();
    if (call.format != Format::kText) continue;
    call.streams.out << "moved " << count_text(move.slots.count(), "slot") << " ("
                     << move.slots.to_string() << ") from " << move.from << " to " << move.to
                     << std::endl;
  }
  await_map(clients, map, map.revision);
  call.print(moves.empty() ? "OK, no slot has to move" : "OK",
             {{"moves", moves.size()}, {"moved_slots", moved}});
  return {};
}

Status start_moves(Invocation& call, const std::string& command, boost::json::object arguments) {
  if (const auto rate = call.option("rate")) {
    const Result<int64_t> bytes = support::parse_size(*rate);
    if (!bytes || *bytes < 1) {
      return call.usage("--rate: expected a size per second such as 8MiB, found \"" + *rate + "\"");
    }
    arguments["rate"] = support::format_size(*bytes);
  }
  KVHOST_TRY_ASSIGN(ShardMap map, current_map(call));
  KVHOST_TRY_ASSIGN(const boost::json::value answer, order_shards(call, command, arguments));
  std::vector<SlotMove> moves;
  for (const boost::json::value& move : array_at(answer, {"moves"})) {
    KVHOST_TRY_ASSIGN(const SlotSet slots, SlotSet::parse(text_at(move, {"slots"})));
    moves.push_back({static_cast<uint64_t>(number_at(move, {"epoch"})), text_at(move, {"from"}),
                     text_at(move, {"to"}), slots});
  }
  if (!call.has("no-wait")) return follow_moves(call, std::move(map), moves);
  call.print("OK, started " + count_text(moves.size(), "move"), {{"moves", moves.size()}});
  return {};
}

Status run_shard_move(Invocation& call) {
  const auto slots = call.option("slots");
  const auto to = call.option("to");
  if (!slots || !to) return call.usage("shard move needs --slots and --to");
  if (const auto parsed = SlotSet::parse(*slots); !parsed) {
    return call.usage("--slots: " + parsed.error().message());
  }
  return start_moves(call, "move", {{"slots", *slots}, {"to", *to}});
}

Status run_shard_rebalance(Invocation& call) {
  const auto without = call.option("without");
  if (without == "") return call.usage("--without: expected a shard, found an empty string");
  return start_moves(call, "rebalance", {{"without", without.value_or("")}});
}

Status run_shard_wait(Invocation& call) {
  KVHOST_TRY_ASSIGN(const ShardMap map, current_map(call));
  return follow_moves(call, map, map.moves);
}

Status run_shard_cancel(Invocation& call) {
  KVHOST_TRY_ASSIGN(ShardMap map, current_map(call));
  KVHOST_TRY(order_shards(call, "cancel", {}).status());
  ShardClients clients(call);
  KVHOST_TRY_ASSIGN(const ShardMap cancelled, current_map(call));
  const std::vector<SlotMove> moves = cancelled.moves.empty() ? map.moves : cancelled.moves;
  if (moves.empty()) return {StatusCode::CONFLICT, "the move has already ended"};
  const SlotMove& move = moves.front();
  follow_move(call, clients, map, move);
  const Shard* const source = map.find(move.from);
  const bool has_stayed = source != nullptr && (move.slots - source->slots).empty();
  call.print("OK, the slots " + move.slots.to_string() +
                 (has_stayed ? " stay on " + move.from : " had already moved to " + move.to),
             {{"cancelled", has_stayed}});
  return {};
}

Result<ShardMap> change_shards(Invocation& call, ShardClients& clients, const std::string& command,
                               const char* argument) {
  KVHOST_TRY_ASSIGN(const boost::json::value answer,
                    order_shards(call, command, {{argument, call.arguments[0]}}));
  KVHOST_TRY_ASSIGN(ShardMap map, current_map(call));
  await_map(clients, map, static_cast<uint64_t>(number_at(answer, {"revision"})));
  return map;
}

// A group joins when it reaches the first shard, which a wrong first_shard prevents.
Status check_has_joined(const Invocation& call, ShardClients& clients, const Shard& shard) {
  const Result<ShardView> view = clients.view(shard);
  if (!view || !view->ownership.first_group.empty()) return {};
  const auto own = clients.ask(
      shard, [&](client::Client& client) { return ask_section(client, "shards", call.timeout); });
  const std::string problem = own ? from_json<NodeShards>(*own).problem : own.error().message();
  return {StatusCode::STARTING, shard.id + " was added, but has not joined yet" +
                                    (problem.empty() ? "" : ": " + problem)};
}

Status run_shard_add(Invocation& call) {
  if (const auto address = Address::parse(call.arguments[0]); !address) {
    return call.usage(address.error().message());
  }
  ShardClients clients(call);
  KVHOST_TRY_ASSIGN(const ShardMap before, current_map(call));
  KVHOST_TRY_ASSIGN(const ShardMap map, change_shards(call, clients, "add", "endpoint"));
  for (const Shard& shard : map.shards) KVHOST_TRY(check_has_joined(call, clients, shard));
  call.print(map.shards.size() == before.shards.size() ? "OK, the group is already a member" : "OK",
             {{"shards", map.shards.size()}});
  return {};
}

Status run_shard_remove(Invocation& call) {
  ShardClients clients(call);
  KVHOST_TRY_ASSIGN(const ShardMap map, change_shards(call, clients, "remove", "shard"));
  call.print("OK", {{"shards", map.shards.size()}});
  return {};
}

Status run_shard_checkpoint(Invocation& call) {
  KVHOST_TRY_ASSIGN(const ShardMap before, current_map(call));
  if (!before.moves.empty() || before.shards.empty()) {
    return {StatusCode::CONFLICT,
            "slots are moving, or the cluster has not formed; run `kvctl shard wait` first"};
  }
  client::CallOptions slow;
  slow.timeout = call.long_timeout();
  const auto make = [&](const Shard& shard) -> Result<boost::json::value> {
    KVHOST_TRY_ASSIGN(client::Client client, connect_to_shard(call, shard));
    // A linearizable read makes a follower catch up first.
    const Status caught_up = client.scan({{}, std::string()}).status();
    if (!caught_up.is_ok() && caught_up.code() != StatusCode::FORBIDDEN) return caught_up;
    const boost::json::object arguments{{"name", call.arguments[0] + "-" + shard.id}};
    KVHOST_TRY_ASSIGN(const std::string text,
                      client.command("checkpoint", serialize(arguments), slow));
    KVHOST_TRY_ASSIGN(const client::NodeFacts node, client.node());
    boost::system::error_code failure;
    return boost::json::value{{"shard", shard.id},
                              {"node", node.node_id},
                              {"path", text_at(boost::json::parse(text, failure), {"path"})}};
  };
  boost::json::array made;
  std::vector<std::vector<std::string>> rows = {{"SHARD", "NODE", "PATH"}};
  for (const Shard& shard : before.shards) {
    const Result<boost::json::value> one = make(shard);
    if (!one) return one.error().with_context("the set is incomplete: " + shard.id);
    rows.push_back({shard.id, text_at(*one, {"node"}), text_at(*one, {"path"})});
    made.push_back(*one);
  }
  KVHOST_TRY_ASSIGN(const ShardMap after, current_map(call));
  if (after.epoch != before.epoch || after.shards.size() != before.shards.size()) {
    return {
        StatusCode::CONFLICT,
        "the shards changed meanwhile, so the checkpoints do not match; delete them and try again"};
  }
  call.format == Format::kJson ? call.show({{"checkpoints", made}}) : call.print_table(rows);
  return {};
}

}  // namespace

std::vector<CommandSpec> shard_commands() {
  constexpr std::string_view kGroup = "shards";
  constexpr OptionSpec kRate = {
      "rate", "SIZE", "how much to copy per second (default: the option move_rate, 32MiB)"};
  constexpr OptionSpec kNoWait = {"no-wait", "", "return when the moves have started"};
  return {
      {kGroup,
       "shard status",
       "",
       "show the shards, their slots and the running move",
       0,
       0,
       {{"check", "", "exit with code 1 if a shard has a problem"}},
       &run_shard_status,
       "For a shard that does not serve, it names the command that brings its slots back."},
      {kGroup,
       "shard move",
       "",
       "move slots to another shard while clients keep working",
       0,
       0,
       {{"slots", "A-B[,…]", "the slots, from 0 to 16383 (required)"},
        {"to", "SHARD", "the id of the target shard (required)"},
        kRate,
        kNoWait},
       &run_shard_move,
       "The cluster executes the move, so it continues if kvctl is interrupted or a node fails."},
      {kGroup,
       "shard rebalance",
       "",
       "move slots until all shards have equal shares",
       0,
       0,
       {{"without", "SHARD", "move all slots away from this shard"}, kRate, kNoWait},
       &run_shard_rebalance},
      {kGroup,
       "shard wait",
       "",
       "show the progress of the moves until they end",
       0,
       0,
       {},
       &run_shard_wait},
      {kGroup,
       "shard cancel",
       "",
       "cancel the running move and the planned ones",
       0,
       0,
       {},
       &run_shard_cancel,
       "A move that has passed its commit point finishes."},
      {kGroup,
       "shard add",
       "HOST:PORT",
       "add a running, empty group as a shard without slots",
       1,
       1,
       {},
       &run_shard_add,
       "HOST:PORT is the tcp address of one of its nodes. `kvctl init DIR --add-shard` writes the "
       "files of such a group."},
      {kGroup,
       "shard remove",
       "SHARD",
       "remove a shard that has no slots",
       1,
       1,
       {},
       &run_shard_remove},
      {kGroup,
       "shard replace",
       "SHARD",
       "let a restored or empty group take a shard's place",
       1,
       1,
       {{"with", "HOST:PORT", "the tcp address of one of the new group's nodes (required)"},
        {"accept-data-loss", "", "allow an empty group, which gives up the shard's keys"},
        {"yes", "", "do not ask whether the old group is stopped"}},
       &run_shard_replace,
       "It refuses while the old group answers, and prints the slots that will be stale or empty. "
       "The old group suspends itself if it runs again, and keeps its data."},
      {kGroup,
       "shard checkpoint",
       "NAME",
       "create matching checkpoints of all shards",
       1,
       1,
       {},
       &run_shard_checkpoint,
       "Creates NAME-SHARD in the backup_dir of one node of each shard, and fails if slots move "
       "meanwhile. Copy each one away with `kvctl backup create DIR --from CHECKPOINT`."},
  };
}

}  // namespace kvhost::kvctl
