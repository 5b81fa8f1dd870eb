#include "tcp_transport.hpp"

#include <boost/json.hpp>

namespace kvhost::tcp {

namespace {

// The session limits its own buffers, and knows when a request is incomplete.
NetLimits net_limits(const TcpOptions& options) {
  return {.max_connections = options.max_connections,
          .max_input_bytes = 0,
          .max_output_bytes = 0,
          .idle_timeout = options.idle_timeout,
          .read_timeout = {},
          .write_timeout = options.send_timeout};
}

}  // namespace

Result<std::unique_ptr<TcpTransport>> TcpTransport::create(Context& context, const Config& config) {
  const auto* store = context.service<kvh_store>(KVH_SERVICE_STORE);
  if (store == nullptr) {
    return Status(StatusCode::NOT_SUPPORTED,
                  "the host does not provide the store service to this component");
  }
  return std::make_unique<TcpTransport>(context, *store, TcpOptions::from(config));
}

TcpTransport::TcpTransport(const Context& context, const kvh_store& store,
                           const TcpOptions& options)
    : NetTransport(context, options.listen, net_limits(options)),
      environment_(context, store, options) {
  group_requests(Store(&store));
}

std::shared_ptr<NetConnection> TcpTransport::make_connection(NetLoop& /*loop*/,
                                                             const NetPeer& /*peer*/) {
  return std::make_shared<Connection>(environment_);
}

Status TcpTransport::reconfigure(const Config& config) {
  const TcpOptions options = TcpOptions::from(config);
  environment_.set_options(options);
  set_limits(net_limits(options));
  return {};
}

std::string TcpTransport::info() const {
  return boost::json::serialize(boost::json::object{{"listen", addresses().front()},
                                                    {"connections", open_connections()},
                                                    {"protocol_version", kProtocolVersion}});
}

}  // namespace kvhost::tcp
