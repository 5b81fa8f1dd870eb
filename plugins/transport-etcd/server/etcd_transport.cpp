#include "server/etcd_transport.hpp"

#include <boost/json/serialize.hpp>

#include "server/connection.hpp"
#include "server/loop.hpp"

namespace kvhost::etcd {
namespace {

// The wires limit their own input, and a connection limits its own output.
NetLimits net_limits(const EtcdOptions& options) {
  return {.max_connections = options.max_connections,
          .max_input_bytes = 0,
          .max_output_bytes = 0,
          .idle_timeout = options.idle_timeout,
          .read_timeout = options.send_timeout,
          .write_timeout = options.send_timeout};
}

Status require_history(const Store& store) {
  if (store.history_floor()) return {};
  return Status(StatusCode::CONFIG_ERROR,
                "etcd's API reads earlier revisions, but this node keeps none; set [history] "
                "retention, for example to 1h, and restart the node")
      .with_reason(KVH_REASON_NO_HISTORY);
}

bool is_etcd_version(const std::string& text) {
  return std::ranges::count(text, '.') == 2 && !text.starts_with('.') && !text.ends_with('.') &&
         text.find("..") == std::string::npos &&
         text.find_first_not_of("0123456789.") == std::string::npos;
}

}  // namespace

Result<std::unique_ptr<EtcdTransport>> EtcdTransport::create(Context& context,
                                                             const Config& config) {
  if (const std::string given(config.string("advertise"));
      !given.empty() && !is_reachable_address(given)) {
    return Status(StatusCode::CONFIG_ERROR,
                  "advertise: expected one HOST:PORT that clients can reach, such as "
                  "db1.example:2379, found \"" +
                      given + "\"");
  }
  // Some clients panic on a version that they cannot parse.
  if (!is_etcd_version(config.string("reported_version"))) {
    return config.fail("reported_version", "expected three numbers, such as 3.5.26");
  }
  KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
  KVHOST_TRY_ASSIGN(const Tracking tracking, Tracking::from(store));
  // By the time of start(), a retention of 0s has deleted the history. An older host
  // cannot answer any sooner.
  if (context.host_abi_minor() >= 3) KVHOST_TRY(require_history(store));
  return std::make_unique<EtcdTransport>(
      context, std::make_unique<Environment>(context, store, tracking, config));
}

EtcdTransport::EtcdTransport(const Context& context, std::unique_ptr<Environment> environment)
    : NetTransport(context, environment->options.listen, net_limits(environment->options)),
      environment_(std::move(environment)) {
  group_requests(environment_->store);
  offer_protocols("h2,http/1.1");
}

Status EtcdTransport::start() {
  if (environment_->store.is_sharded()) {
    return {StatusCode::CONFIG_ERROR,
            "etcd's API needs one order of all writes, which a sharded cluster does not have; "
            "remove this transport, or run it in a cluster without shards"};
  }
  KVHOST_TRY(require_history(environment_->store));
  const auto config = environment_->store.session_info(KVH_NO_CLIENT, "config");
  environment_->responses =
      std::make_unique<ResponseLimits>(parse_memory_bytes(config ? *config : ""));
  return NetTransport::start();
}

void EtcdTransport::stop(Deadline deadline) {
  environment_->is_stopping = true;
  NetTransport::stop(deadline);
}

Result<std::unique_ptr<NetLoop>> EtcdTransport::make_loop() {
  auto loop = std::make_unique<Loop>(*environment_);
  last_loop_ = loop.get();
  return std::unique_ptr<NetLoop>(std::move(loop));
}

void EtcdTransport::on_listening(const std::string& /*address*/) { last_loop_->start_tracking(); }

std::shared_ptr<NetConnection> EtcdTransport::make_connection(NetLoop& loop, const NetPeer& peer) {
  return std::make_shared<Connection>(static_cast<Loop&>(loop), peer);
}

std::string EtcdTransport::info() const {
  const uint32_t space = environment_->options.space;
  const boost::json::object info{{"listen", addresses().front()},
                                 {"advertise", environment_->options.public_address()},
                                 {"connections", open_connections()},
                                 {"tracked_space", space},
                                 {"compact_revision", environment_->tracking.tracked_from(space)}};
  return boost::json::serialize(info);
}

}  // namespace kvhost::etcd
