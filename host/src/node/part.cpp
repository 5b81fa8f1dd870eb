#include "node/part.hpp"

#include <algorithm>

#include "kvhost/abi/metrics.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"
#include "kvhost/address.hpp"
#include "kvhost/detail/boundary.hpp"
#include "plugin/plugin_library.hpp"
#include "plugin/plugin_words.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {
namespace {

template <typename Table>
std::vector<std::string> addresses_of(const ComponentInstance& instance) {
  std::vector<std::string> addresses;
  const auto* table = instance.table<Table>();
  if (!KVH_HAS(table, Table, addresses)) return addresses;
  const kvh_bytes_sink sink{
      [](void* ctx, kvh_bytes piece) noexcept -> int32_t {
        detail::swallowed([&] {
          static_cast<std::vector<std::string>*>(ctx)->emplace_back(detail::to_view(piece));
        });
        return 0;
      },
      &addresses};
  static constexpr support::CallSite kAddresses = support::blocking_call("addresses");
  const support::WatchedCall watched(kAddresses, instance.self());
  table->addresses(instance.self(), sink);
  return addresses;
}

// A component that refuses to be created is a matter of configuration, unless the machine is at
// fault.
Status creation_failure(const Status& status) {
  switch (status.info().kvhost_exit) {
    case 69:
    case 71:
    case 74:
    case 75:
    case 78:
      return status;
    default:
      return {StatusCode::CONFIG_ERROR, status.message()};
  }
}

}  // namespace

// An argument that only the start can judge, such as the name of a host, is the configuration's
// mistake. Other codes that mean nothing at start are the plugin's fault.
Status start_failure(const Status& status) {
  if (status.code() == StatusCode::INVALID_ARGUMENT) {
    return {StatusCode::CONFIG_ERROR, status.message()};
  }
  const int exit = status.info().kvhost_exit;
  if (exit != 1 && exit != 64) return status;
  return {StatusCode::PLUGIN_ERROR, status.message()};
}

std::vector<std::string> Part::addresses() const {
  if (is(KVH_KIND_TRANSPORT)) return addresses_of<kvh_transport>(*instance);
  if (is(KVH_KIND_EXPORTER)) return addresses_of<kvh_exporter>(*instance);
  return {};
}

ServiceOffer PartFactory::offer_for(Part& part, std::size_t transport_count) {
  ServiceOffer offer;
  if (part.is(KVH_KIND_REPLICATION)) offer.journal = journal_;
  const OptionValue* const tls = part.plan.values.find("tls");
  const bool opts_out = tls != nullptr && tls->type == OptionType::kBoolean && tls->integer == 0;
  offer.is_exporter = part.is(KVH_KIND_EXPORTER);
  if (offer.is_exporter) offer.uses_tls = settings_.security.has_tls() && !opts_out;
  offer.is_service = part.is(KVH_KIND_SERVICE) || part.is(KVH_KIND_FILTER);
  if (!offer.is_service && !part.is(KVH_KIND_TRANSPORT)) return offer;
  part.store = &store_.add_table();
  offer.store = &part.store->table;
  if (offer.is_service) {
    part.store->give_to_service(part.plan.component.name);
    return offer;
  }
  offer.is_behind_proxy = !part.plan.proxies.empty();
  part.store->is_exposed = part.plan.exposed_option() != nullptr || offer.is_behind_proxy;
  offer.uses_tls = settings_.security.has_tls() && !opts_out;
  offer.io_threads = settings_.io_threads / std::max<std::size_t>(1, transport_count);
  part.needs_tls = offer.uses_tls && part.plan.has_host_tls_option;
  return offer;
}

Result<std::unique_ptr<Part>> PartFactory::create(PlannedComponent plan,
                                                  std::size_t transport_count,
                                                  Diagnostics& diagnostics) {
  auto part = std::make_unique<Part>();
  part->plan = std::move(plan);
  const LoadedComponent& component = part->plan.component;
  const std::string doubt = plugin_file_doubt(component.file);
  if (!doubt.empty() && doubted_files_.insert(component.file).second) log_.warning(doubt);
  const kvh_host& host = services_.host_for(component.name, offer_for(*part, transport_count));
  if (part->is(KVH_KIND_TRANSPORT)) {
    part->net = Context(&host).service<kvh_net>(KVH_SERVICE_NET);
    net::NetService::trust_proxies(part->net, part->plan.proxies);
  }
  auto instance = ComponentInstance::create(component, host, part->plan.values, part->plan.context,
                                            diagnostics);
  if (!instance) {
    return creation_failure(instance.error().with_context(part->plan.place.to_string()));
  }
  part->instance = std::move(*instance);
  if (part->is(KVH_KIND_COMPACTION)) {
    part->policy = std::make_shared<CompactionAdapter>(part->instance->table<kvh_compaction>(),
                                                       part->instance->self(), component.name);
  }
  if (part->is(KVH_KIND_FILTER)) part->filter = std::make_shared<FilterAdapter>(*part->instance);
  return part;
}

Status PartFactory::start(Part& part) {
  ComponentInstance& instance = *part.instance;
  if (const Status started = instance.start(); !started) return start_failure(started);
  if (part.is(KVH_KIND_TRANSPORT)) return check_transport(part);
  if (!part.is(KVH_KIND_EXPORTER)) return {};
  kvh_error error = detail::make_error();
  const int32_t code = instance.table<kvh_exporter>()->attach(
      instance.self(), services_.metrics().registry_table(), &error);
  if (code == KVH_OK) return {};
  return start_failure(
      plugin_words(code, &error).with_context(instance.component().describe() + ": attach failed"));
}

Status PartFactory::check_transport(Part& transport) {
  const std::string& name = transport.plan.component.name;
  if (transport.needs_tls && !transport.listens_through_host()) {
    return {StatusCode::CONFIG_ERROR,
            transport.plan.component.describe() +
                " opens its own sockets, so [security.tls] cannot encrypt them. To run it without "
                "TLS, set tls = false in its options"};
  }
  if (!transport.plan.proxies.empty() && !transport.listens_through_host()) {
    return {StatusCode::CONFIG_ERROR,
            transport.plan.component.describe() +
                " opens its own sockets, so the node cannot read a proxy's header for it. Remove "
                "trusted_proxies from its options"};
  }
  // The option that holds its address may have any name.
  for (const std::string& text : transport.addresses()) {
    const auto address = Address::parse(text);
    if (address && !address->is_loopback()) transport.store->is_exposed = true;
  }
  if (!transport.store->is_exposed || settings_.security.allow_insecure) return {};
  if (settings_.authenticators.empty()) {
    log_.warning("protected mode: " + name +
                 " serves only clients on this machine; to serve others, configure "
                 "[[security.authenticator]], or set [security] allow_insecure = true");
  } else if (transport.plan.has_host_tls_option && !transport.needs_tls) {
    log_.warning(name + " does not use TLS, so credentials cross the network unencrypted");
  }
  return {};
}

}  // namespace kvhost::host
