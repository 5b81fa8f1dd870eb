// The plugin file transport-tcp.so.
#include "kvhost/plugin.hpp"

#include "tcp_transport.hpp"

KVHOST_PLUGIN("org.kvhost.transport-tcp", KVHOST_VERSION,
              kvhost::transport<kvhost::tcp::TcpTransport>(
                  "tcp", "serves the store over kvhost's binary TCP protocol"));
