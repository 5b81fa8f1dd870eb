#include "kvhost/plugin.hpp"

#include "raft_strategy.hpp"

KVHOST_PLUGIN("org.kvhost.replication-raft", KVHOST_VERSION,
              kvhost::replication<kvhost::raft::RaftStrategy>(
                  "raft",
                  "Raft consensus (etcd's implementation) with automatic leader election and "
                  "linearizable reads",
                  KVH_COMPONENT_FOREIGN_RUNTIME | KVH_COMPONENT_GUARDS_PORT |
                      KVH_COMPONENT_RELOADS_FILES))
