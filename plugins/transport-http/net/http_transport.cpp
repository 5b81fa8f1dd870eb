#include "net/http_transport.hpp"

#include <boost/json.hpp>

#include "kvhost/address.hpp"
#include "net/http_connection.hpp"

namespace kvhost::http {

namespace {

// The default of the option max_body_memory.
constexpr uint64_t kDefaultBodyMemoryBytes = uint64_t{512} << 20;

}  // namespace

Result<std::unique_ptr<HttpTransport>> HttpTransport::create(Context& context,
                                                             const Config& config) {
  KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
  const NodeInfo node = context.node();
  Settings settings;
  settings.listen = config.string("listen");
  settings.max_connections = static_cast<std::size_t>(config.integer("max_connections"));
  settings.limits = Limits::of(node);
  settings.limits.header_timeout = config.duration("header_timeout");
  settings.limits.body_timeout = config.duration("body_timeout");
  settings.limits.idle_timeout = config.duration("idle_timeout");
  settings.limits.write_timeout = config.duration("write_timeout");
  settings.limits.max_pipelined = static_cast<std::size_t>(config.integer("max_pipelined"));
  settings.limits.allowed_hosts = config.strings("allowed_hosts");
  settings.limits.allows_embedding = config.boolean("allow_embedding");
  const auto address = Address::parse(settings.listen);
  const bool is_local = address && address->is_loopback() && !node.is_behind_proxy;
  if (!node.allow_insecure && !is_local) settings.limits.is_guarded = true;
  settings.limits.takes_forwarded_for = config.boolean("forwarded_for");
  if (settings.limits.takes_forwarded_for && !node.is_behind_proxy) {
    return config.fail("forwarded_for",
                       "needs trusted_proxies, the addresses that may set the header");
  }
  // A body that a single request may have must fit.
  const uint64_t given = config.bytes("max_body_memory");
  settings.max_body_memory = std::max(given, 2 * settings.limits.batch_body());
  // The default grows silently; only a value that the operator chose is worth a log line.
  if (settings.max_body_memory != given && given != kDefaultBodyMemoryBytes) {
    context.log().info("max_body_memory was raised from " + std::to_string(given >> 20) +
                       " MiB to " + std::to_string(settings.max_body_memory >> 20) +
                       " MiB to fit two request bodies of the maximum size");
  }
  return std::unique_ptr<HttpTransport>(new HttpTransport(context, store, std::move(settings)));
}

HttpTransport::HttpTransport(const Context& context, Store store, Settings settings)
    // The session knows when the client is idle or late, and limits its own buffers.
    : NetTransport(context, settings.listen,
                   {.max_connections = settings.max_connections,
                    .max_output_bytes = 0,
                    .write_timeout = settings.limits.write_timeout}),
      store_(store),
      metrics_(context.metrics()),
      settings_(std::move(settings)),
      bodies_(settings_.max_body_memory) {
  group_requests(store);
  if (settings_.limits.takes_forwarded_for) expect_forwarded_for();
}

Result<std::unique_ptr<NetLoop>> HttpTransport::make_loop() {
  return std::unique_ptr<NetLoop>(
      std::make_unique<HttpLoop>(store_, settings_.limits, bodies_, metrics_));
}

std::shared_ptr<NetConnection> HttpTransport::make_connection(NetLoop& loop,
                                                              const NetPeer& /*peer*/) {
  return std::make_shared<HttpConnection>(static_cast<HttpLoop&>(loop));
}

std::string HttpTransport::info() const {
  return boost::json::serialize(boost::json::object{{"listen", addresses().front()},
                                                    {"connections", open_connections()},
                                                    {"max_connections", settings_.max_connections},
                                                    {"body_bytes", bodies_.used()}});
}

}  // namespace kvhost::http
