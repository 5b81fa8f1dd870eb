// CLUSTER and its relatives. A shard's leader appears as a master, and its other nodes as replicas.
#include "session/cluster_commands.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "command/reading.hpp"
#include "kvhost/address.hpp"
#include "kvhost/transport_address.hpp"
#include "session/script_step.hpp"
#include "session/session.hpp"
#include "session/session_handlers.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {
namespace {

constexpr std::string_view kClusterDisabled = "ERR This instance has cluster support disabled";

struct ClusterNode {
  std::string id;  // 40 hexadecimal digits
  Address address;
  bool is_up = true;
};

struct ClusterShard {
  SlotSet slots;
  std::vector<ClusterNode> nodes;  // never empty; the master comes first
};

// The shards that a Redis client can reach.
struct Topology {
  std::string own_id;
  uint64_t epoch = 0;
  bool uses_tls = false;
  std::vector<ClusterShard> shards;
};

Result<ShardView> view_of_shards(Session& session) {
  KVHOST_TRY_ASSIGN(const std::string bytes,
                    Store(&session.server().store).shard_view(session.store_session()));
  return ShardView::decode(bytes);
}

Topology topology_of(const ShardView& view, const NodeInfo& self) {
  Topology topology{
      sha1_hex(view.ownership.shard + "/" + self.node_id), view.map.epoch, self.uses_tls, {}};
  for (const Shard& shard : view.map.shards) {
    ClusterShard reachable{shard.slots, {}};
    for (const ShardNode& node : shard.nodes) {
      const Result<Address> address = Address::parse(address_for(node, "resp", self.uses_tls));
      if (!address) continue;
      reachable.nodes.push_back({sha1_hex(shard.id + "/" + node.id), *address, node.is_up});
    }
    if (!reachable.nodes.empty()) topology.shards.push_back(std::move(reachable));
  }
  return topology;
}

void reply_slots(const Topology& topology, ReplyWriter& reply) {
  std::vector<std::pair<SlotRange, const ClusterShard*>> ranges;
  for (const ClusterShard& shard : topology.shards) {
    for (const SlotRange range : shard.slots.ranges()) ranges.emplace_back(range, &shard);
  }
  std::ranges::sort(ranges, {}, [](const auto& one) { return one.first.first; });
  reply.array(ranges.size());
  for (const auto& [range, shard] : ranges) {
    reply.array(2 + std::ranges::count(shard->nodes, true, &ClusterNode::is_up));
    reply.integer(range.first);
    reply.integer(range.last);
    for (const ClusterNode& node : shard->nodes) {
      if (!node.is_up) continue;
      reply.array(4);
      reply.bulk(node.address.host);
      reply.integer(node.address.port);
      reply.bulk(node.id);
      reply.map(0);
    }
  }
}

void reply_shards(const Topology& topology, ReplyWriter& reply) {
  const auto text = [&](std::string_view name, std::string_view value) {
    reply.bulk(name);
    reply.bulk(value);
  };
  const auto number = [&](std::string_view name, int64_t value) {
    reply.bulk(name);
    reply.integer(value);
  };
  reply.array(topology.shards.size());
  for (const ClusterShard& shard : topology.shards) {
    const std::vector<SlotRange> ranges = shard.slots.ranges();
    reply.map(2);
    reply.bulk("slots");
    reply.array(2 * ranges.size());
    for (const SlotRange range : ranges) {
      reply.integer(range.first);
      reply.integer(range.last);
    }
    reply.bulk("nodes");
    reply.array(shard.nodes.size());
    for (const ClusterNode& node : shard.nodes) {
      reply.map(7);
      text("id", node.id);
      number(topology.uses_tls ? "tls-port" : "port", node.address.port);
      text("ip", node.address.host);
      text("endpoint", node.address.host);
      text("role", &node == &shard.nodes.front() ? "master" : "replica");
      number("replication-offset", 0);
      text("health", node.is_up ? "online" : "failed");
    }
  }
}

// There is no cluster bus, so its port and the times of its pings are 0.
void reply_nodes(const Topology& topology, ReplyWriter& reply) {
  std::string text;
  uint64_t config_epoch = 0;
  for (const ClusterShard& shard : topology.shards) {
    ++config_epoch;
    for (const ClusterNode& node : shard.nodes) {
      const bool is_master = &node == &shard.nodes.front();
      text.append(node.id).append(" ").append(node.address.host).append(":");
      text.append(std::to_string(node.address.port)).append("@0 ");
      if (node.id == topology.own_id) text += "myself,";
      text.append(is_master ? "master" : "slave").append(node.is_up ? " " : ",fail ");
      text.append(is_master ? "-" : shard.nodes.front().id).append(" 0 0 ");
      text.append(std::to_string(config_epoch)).append(node.is_up ? " connected" : " disconnected");
      if (is_master) {
        for (const SlotRange range : shard.slots.ranges()) (text += ' ') += range.to_string();
      }
      text += '\n';
    }
  }
  reply.verbatim(text);
}

void reply_cluster_info(const Topology& topology, ReplyWriter& reply) {
  uint64_t slots = 0;
  uint64_t nodes = 0;
  uint64_t size = 0;
  for (const ClusterShard& shard : topology.shards) {
    slots += shard.slots.count();
    nodes += shard.nodes.size();
    size += shard.slots.empty() ? 0 : 1;
  }
  std::string text = slots == kSlotCount ? "cluster_state:ok\r\n" : "cluster_state:fail\r\n";
  const auto line = [&](std::string_view name, uint64_t value) {
    text.append("cluster_").append(name).append(":").append(std::to_string(value)).append("\r\n");
  };
  line("slots_assigned", slots);
  line("slots_ok", slots);
  line("slots_pfail", 0);
  line("slots_fail", 0);
  line("known_nodes", nodes);
  line("size", size);
  line("current_epoch", topology.epoch);
  line("my_epoch", topology.epoch);
  reply.verbatim(text);
}

void reply_own_id(const Topology& topology, ReplyWriter& reply) { reply.bulk(topology.own_id); }

constexpr std::pair<std::string_view, void (*)(const Topology&, ReplyWriter&)> kClusterViews[] = {
    {"info", &reply_cluster_info}, {"myid", &reply_own_id}, {"nodes", &reply_nodes},
    {"shards", &reply_shards},     {"slots", &reply_slots},
};

}  // namespace

bool OneSlot::add(const Command& command, Arguments words) {
  const auto fits = [this](std::string_view key) {
    const uint16_t slot = key_slot(key);
    return std::exchange(slot_, slot).value_or(slot) == slot;
  };
  return std::ranges::all_of(key_places(command, words.size()),
                             [&](std::size_t place) { return fits(words[place]); }) &&
         std::ranges::all_of(script_keys(command, words), fits);
}

bool has_other_databases(Session& session) {
  if (!session.server().is_sharded()) return true;
  const Result<ShardView> view = view_of_shards(session);
  return view && view->ownership.has_other_spaces;
}

void session_cluster(Session& session, Arguments words, ReplyWriter& reply) {
  if (!session.server().is_sharded()) return reply.error(kClusterDisabled);
  const std::string name = lower(words[1]);
  const bool is_keyslot = name == "keyslot";
  const auto* const found =
      std::ranges::find(kClusterViews, name, [](const auto& one) { return one.first; });
  if (!is_keyslot && found == std::end(kClusterViews)) {
    return reply.error("ERR unknown subcommand '" + name.substr(0, 128) +
                       "'. CLUSTER supports INFO, KEYSLOT, MYID, NODES, SHARDS and SLOTS; use "
                       "`kvctl shard` to change the cluster.");
  }
  if (words.size() != (is_keyslot ? 3 : 2)) {
    return reply.error("ERR wrong number of arguments for 'cluster|" + name + "' command");
  }
  if (is_keyslot) return reply.integer(key_slot(words[2]));
  const Result<ShardView> view = view_of_shards(session);
  if (!view) return reply.error(session.server().for_client(view.error()));
  found->second(topology_of(*view, session.server().node), reply);
}

// Every node of a shard serves linearizable reads, and no slot is ever half migrated.
void session_cluster_mode(Session& session, Arguments, ReplyWriter& reply) {
  session.server().is_sharded() ? reply.ok() : reply.error(kClusterDisabled);
}

}  // namespace kvhost::resp
