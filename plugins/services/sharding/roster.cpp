#include "roster.hpp"

#include <algorithm>

#include "kvhost/size_text.hpp"

namespace kvhost::sharding {
namespace {

constexpr const char* kNodePrefix = "sharding/node/";
constexpr const char* kMemberPrefix = "sharding/member/";

// Releases before 0.3.0 do not write this record.
struct Member {
  bool lacks_headroom = false;

  template <typename Codec>
  void fields(Codec& codec) {
    codec(lacks_headroom);
  }
};

Result<Stored<Member>> load_member(const Group& group, const std::string& id) {
  return group.load<Member>(kMemberPrefix + id, ReadLevel::kLocal);
}

}  // namespace

Status register_node(const Group& group) {
  KVHOST_TRY_ASSIGN(const ShardNode node, group.own_node());
  const std::string key = kNodePrefix + node.id;
  KVHOST_TRY_ASSIGN(const Stored<ShardNode> known, group.load<ShardNode>(key, ReadLevel::kLocal));
  KVHOST_TRY_ASSIGN(const Stored<Member> before, load_member(group, node.id));
  const Member member{group.disk().usable_bytes() == 0};
  if (known.record.addresses == node.addresses && before.version != 0 &&
      before.record.lacks_headroom == member.lacks_headroom) {
    return {};
  }
  return group.commit(Batch().put(key, node).put(kMemberPrefix + node.id, member)).status();
}

Result<Roster> read_roster(const Group& group) {
  Roster roster;
  KVHOST_TRY_ASSIGN(roster.status, group.status());
  for (const ShardNode& peer : roster.status.members) {
    KVHOST_TRY_ASSIGN(Stored<ShardNode> node,
                      group.load<ShardNode>(kNodePrefix + peer.id, ReadLevel::kLocal));
    KVHOST_TRY_ASSIGN(const Stored<Member> member, load_member(group, peer.id));
    if (member.version == 0) roster.is_upgraded = false;
    if (node.version == 0) {
      roster.unregistered = peer.id;
      continue;
    }
    node.record.is_up = peer.is_up;
    roster.nodes.push_back(std::move(node.record));
  }
  std::ranges::sort(roster.nodes, {}, [&](const ShardNode& node) {
    return std::pair(node.id != roster.status.leader, node.id);
  });
  if (!roster.nodes.empty()) return roster;
  return Status(StatusCode::STARTING, "the group has not formed yet");
}

Status check_headroom(const Group& group) {
  KVHOST_TRY_ASSIGN(const NodeStatus status, group.status());
  const DiskSpace disk = group.disk();
  for (const ShardNode& peer : status.members) {
    KVHOST_TRY_ASSIGN(const Stored<Member> member, load_member(group, peer.id));
    if (peer.id == status.leader ? disk.usable_bytes() != 0 : !member.record.lacks_headroom) {
      continue;
    }
    return {StatusCode::NO_SPACE,
            "its node " + peer.id + " has less than " + rounded_size_text(disk.headroom()) +
                " of free disk space; free some, or run `kvctl shard cancel`"};
  }
  return {};
}

}  // namespace kvhost::sharding
