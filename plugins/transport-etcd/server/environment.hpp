// The options of the component `etcd`, and what all its connections share.
//
// Threads:   any. Nothing changes after the construction, except the last two members.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "kvhost/config.hpp"
#include "kvhost/context.hpp"
#include "kvhost/options.hpp"
#include "kvhost/tracking.hpp"
#include "rpc/messages.hpp"
#include "server/cluster_view.hpp"
#include "server/response_limits.hpp"

namespace kvhost::etcd {

inline constexpr auto kEtcdOptions = kvhost::options(
    kvhost::address("listen", "127.0.0.1:2379")
        .doc("the address to listen on; port 0 picks a free port"),
    kvhost::string("advertise")
        .doc("the HOST:PORT at which the list of members shows this one; by default it derives "
             "from `listen`"),
    // kubeadm needs 3.5.24, and Kubernetes relies on requested progress marks from 3.5.13 on.
    kvhost::string("reported_version", "3.5.26")
        .doc(
            "the version of etcd that the member reports, which some tools compare with a minimum; "
            "it changes nothing else"),
    kvhost::integer("space", 0)
        .min(0)
        .max(15)
        .doc("the key space to serve; the transport makes it a tracked space"),
    kvhost::integer("max_connections", 4096)
        .min(1)
        .max(1'000'000)
        .unit("connections")
        .doc("the maximum number of connections; further clients are disconnected"),
    kvhost::integer("max_streams", 2048)
        .min(1)
        .max(65536)
        .unit("calls")
        .doc("the maximum number of concurrent calls on one connection; further calls wait in the "
             "client"),
    kvhost::integer("max_txn_ops", 128)
        .min(1)
        .max(65536)
        .unit("operations")
        .doc("the maximum number of comparisons, or of operations in a branch, of a transaction"),
    kvhost::size("max_request_size", "1536KiB")
        .min("64KiB")
        .max("256MiB")
        .doc("the maximum size of a request, and of a fragment of a watch's response"),
    kvhost::size("max_response_size", "512MiB")
        .min("64KiB")
        .max("1GiB")
        .doc("the maximum size of the keys and values in the response to one request"),
    kvhost::duration("progress_interval", "5s")
        .min("10ms")
        .max("1h")
        .doc("how often an idle watch with `progress_notify` is sent the current revision"),
    kvhost::duration("idle_timeout", "10m")
        .min("0s")
        .max("168h")
        .doc("close a connection that has had no calls for this long; 0s disables the timeout"),
    kvhost::duration("send_timeout", "30s")
        .min("10ms")
        .max("1h")
        .doc("how long a client can take to send a request, or can leave its socket unread"));

struct EtcdOptions {
  explicit EtcdOptions(const Config& config)
      : listen(config.string("listen")),
        advertise(config.string("advertise")),
        reported_version(config.string("reported_version")),
        space(static_cast<uint32_t>(config.integer("space"))),
        max_connections(static_cast<uint32_t>(config.integer("max_connections"))),
        max_streams(static_cast<uint32_t>(config.integer("max_streams"))),
        max_txn_ops(static_cast<int>(config.integer("max_txn_ops"))),
        max_request_bytes(config.bytes("max_request_size")),
        max_response_bytes(config.bytes("max_response_size")),
        progress_interval_ns(static_cast<uint64_t>(config.duration("progress_interval").count())),
        idle_timeout(config.duration("idle_timeout")),
        send_timeout(config.duration("send_timeout")) {}

  // Empty unless the options name the address at which clients reach this member.
  std::string public_address() const {
    return advertise.empty() && is_reachable_address(listen) ? listen : advertise;
  }

  std::string listen;
  std::string advertise;
  std::string reported_version;
  uint32_t space;
  uint32_t max_connections;
  uint32_t max_streams;
  int max_txn_ops;
  uint64_t max_request_bytes;
  uint64_t max_response_bytes;
  uint64_t progress_interval_ns;
  std::chrono::nanoseconds idle_timeout;
  std::chrono::nanoseconds send_timeout;
};

struct Environment {
  Environment(const Context& context, Store served, Tracking tracked, const Config& config)
      : options(config),
        store(served),
        tracking(tracked),
        node(context.node()),
        log(context.log()),
        requests(context.metrics().counter(
            "kvhost_etcd_requests_total",
            "Calls of etcd's API that have ended, by method and gRPC code.", {"method", "code"})),
        durations(context.metrics().histogram(
            "kvhost_etcd_request_duration_seconds",
            "Time from receiving a call's headers until its response is ready, by method. Streams "
            "are not included.",
            {"method"})),
        watches(context.metrics()
                    .gauge("kvhost_etcd_watches", "Open watches of the etcd transport.")
                    .series()) {}

  uint64_t request_timeout_ns() const {
    return static_cast<uint64_t>(node.request_timeout.count());
  }

  const EtcdOptions options;
  const Store store;
  const Tracking tracking;
  const NodeInfo node;
  const Log log;
  const JsonCodec json;
  const Family requests;
  const Family durations;
  const Series watches;
  std::unique_ptr<ResponseLimits> responses;  // set before the loops start
  std::atomic<bool> is_stopping{false};
};

}  // namespace kvhost::etcd
