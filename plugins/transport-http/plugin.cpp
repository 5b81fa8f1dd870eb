#include "kvhost/plugin.hpp"

#include "net/http_transport.hpp"

KVHOST_PLUGIN("org.kvhost.transport-http", KVHOST_VERSION,
              kvhost::transport<kvhost::http::HttpTransport>(
                  "http", "serves the store over HTTP/1.1, with JSON or raw bodies"));
