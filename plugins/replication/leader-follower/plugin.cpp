// The plugin file leader-follower.so.
#include "kvhost/plugin.hpp"

#include "leader_follower.hpp"

KVHOST_PLUGIN(
    "org.kvhost.leader-follower", KVHOST_VERSION,
    kvhost::replication<kvhost::leader_follower::LeaderFollower>(
        "leader-follower",
        "replication with one leader, manual failover, and configurable write and read quorums",
        KVH_COMPONENT_GUARDS_PORT | KVH_COMPONENT_RELOADS_FILES))
