// The plugin file transport-resp.so.
#include "kvhost/plugin.hpp"

#include "net/resp_transport.hpp"
#include "net/sentinel_transport.hpp"

KVHOST_PLUGIN("org.kvhost.transport-resp", KVHOST_VERSION,
              kvhost::transport<kvhost::resp::RespTransport>(
                  "resp", "serves the store over the Redis protocol (RESP2 and RESP3)"),
              kvhost::transport<kvhost::resp::SentinelTransport>(
                  "sentinel", "answers as a Redis Sentinel on a port of its own"));
