// The plugin file transport-etcd.so.
#include "kvhost/plugin.hpp"

#include "server/etcd_transport.hpp"

KVHOST_PLUGIN("org.kvhost.transport-etcd", KVHOST_VERSION,
              kvhost::transport<kvhost::etcd::EtcdTransport>(
                  "etcd", "serves the store over etcd's v3 API, as gRPC and as JSON"));
