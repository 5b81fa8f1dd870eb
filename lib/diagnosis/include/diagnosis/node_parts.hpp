// The sections "plugins" and "shards", which the node writes and kvctl reads.
//
// Threads:   values.
#pragma once

#include "diagnosis/json_struct.hpp"

namespace kvhost::support {

struct ListedDirectory {
  std::string path;
  std::string note;
};
BOOST_DESCRIBE_STRUCT(ListedDirectory, (), (path, note))

struct ListedComponent {
  std::string kind;
  std::string name;
};
BOOST_DESCRIBE_STRUCT(ListedComponent, (), (kind, name))

// A file without a readable manifest lacks the optional members.
struct ListedPlugin {
  std::string file;
  std::string state;
  std::string reason;
  std::optional<std::string> id;
  std::optional<std::string> version;
  std::optional<std::string> abi;
  std::optional<std::vector<ListedComponent>> components;

  bool is_running() const { return state == "loaded" || state == "changed"; }
};
BOOST_DESCRIBE_STRUCT(ListedPlugin, (), (file, state, reason, id, version, abi, components))

struct NodePlugins {
  std::string abi;
  std::vector<ListedDirectory> directories;
  std::vector<ListedPlugin> plugins;
};
BOOST_DESCRIBE_STRUCT(NodePlugins, (), (abi, directories, plugins))

struct ShardAdvice {
  std::string shard;
  std::string problem;
  std::string command;
};
BOOST_DESCRIBE_STRUCT(ShardAdvice, (), (shard, problem, command))

struct ListedShardNode {
  std::string id;
  bool up = true;
};
BOOST_DESCRIBE_STRUCT(ListedShardNode, (), (id, up))

struct ListedShard {
  std::string id;
  std::vector<ListedShardNode> nodes;
};
BOOST_DESCRIBE_STRUCT(ListedShard, (), (id, nodes))

// Only readers use it, because a plugin supplies the members from `problem` on.
struct NodeShards {
  std::vector<ListedShard> shards;
  std::string shard;
  uint64_t epoch = 0;
  std::string stage;
  std::string problem;
  uint64_t copied_keys = 0;
  uint64_t total_keys = 0;
  std::vector<ShardAdvice> advice;
};
BOOST_DESCRIBE_STRUCT(NodeShards, (),
                      (shards, shard, epoch, stage, problem, copied_keys, total_keys, advice))

}  // namespace kvhost::support
