// The way up of node.hpp.
#include <algorithm>

#include "kvhost/abi/compaction.h"
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/transport.h"
#include "kvhost/address.hpp"
#include "kvhost/detail/boundary.hpp"
#include "node/backup_stamp.hpp"
#include "node/node.hpp"
#include "node/strategy_record.hpp"
#include "plugin/plugin_library.hpp"
#include "plugin/plugin_words.hpp"

namespace kvhost::host {
namespace {

ServiceSettings service_settings(const NodeSettings& settings) {
  ServiceSettings services;
  services.node_id = settings.id;
  services.host_version = KVHOST_VERSION;
  services.data_dir = settings.data_dir;
  services.max_key_bytes = settings.engine.max_key_size;
  services.max_value_bytes = settings.engine.max_value_size;
  services.max_batch_bytes = settings.engine.max_batch_size;
  services.request_timeout = settings.request_timeout;
  services.network_memory_bytes = std::max(settings.engine.memory / 4, uint64_t{16} << 20);
  services.allow_insecure = settings.security.allow_insecure;
  services.requires_login = !settings.authenticators.empty();
  services.login_limits = {settings.security.login_timeout, settings.security.max_pending_logins};
  return services;
}

StoreSettings store_settings(const NodeSettings& settings) {
  StoreSettings store;
  store.max_key_bytes = settings.engine.max_key_size;
  store.max_value_bytes = settings.engine.max_value_size;
  store.max_batch_bytes = settings.engine.max_batch_size;
  store.request_timeout = settings.request_timeout;
  store.backup_dir = settings.backup_dir;
  store.requires_login = !settings.authenticators.empty();
  store.allows_insecure = settings.security.allow_insecure;
  // The defaults are these shares of the default budget. One value always fits.
  const uint64_t memory = settings.engine.memory;
  store.max_in_flight_write_bytes = std::min(store.max_in_flight_write_bytes, memory / 4);
  store.max_answer_bytes =
      std::max(std::min(store.max_answer_bytes, memory / 4), store.max_value_bytes);
  store.max_page_bytes = std::min(store.max_page_bytes, memory / 16);
  store.max_held_key_bytes = memory / 8;
  return store;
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

}  // namespace

Node::Node(NodeParts parts, Log& log, ControlQueue& control)
    : log_(log),
      control_(control),
      node_log_(log, "node"),
      engine_log_(log, "engine"),
      request_(std::move(parts.request)),
      settings_(std::move(parts.settings)),
      node_id_(settings_.id),
      backup_dir_(settings_.backup_dir),
      plan_(std::move(parts.plan)),
      registry_(std::move(parts.registry)),
      clock_(settings_.max_clock_leap),
      members_(clock_, {settings_.engine.max_key_size, settings_.engine.max_value_size,
                        settings_.engine.max_batch_size}),
      services_(service_settings(settings_), log),
      journals_(engine::posix_file_system(), settings_.data_dir + "/journals", engine_log_,
                {.syncs = &journal_syncs_}),
      security_(log, services_, members_),
      facade_(store_settings(settings_), services_.timer(), services_.executor()) {}

Result<std::unique_ptr<Node>> Node::start(NodeParts parts, Log& log, ControlQueue& control) {
  std::unique_ptr<Node> node(new Node(std::move(parts), log, control));
  if (Status status = node->run_up(); !status) {
    // What had started is stopped before the error is told.
    node.reset();
    return status;
  }
  return node;
}

Status Node::check(NodeParts parts, Log& log) {
  ControlQueue control;
  Node node(std::move(parts), log, control);
  return node.create_parts(std::move(node.plan_));
}

Status Node::run_up() {
  KVHOST_TRY(create_parts(std::move(plan_)));
  KVHOST_TRY(start_security());
  publish_pages();
  KVHOST_TRY(open_engine());
  KVHOST_TRY(start_replication());
  watch_ = std::make_unique<NodeWatch>(NodeWatch::Parts{
      *engine_, clock_, members_, ordering_.get(), settings_.data_dir, node_log_, found_, facade_});
  facade_.serve();
  for (auto& transport : transports_) KVHOST_TRY(start_transport(*transport));
  members_.set_transports(transports());
  log_exposure();
  KVHOST_TRY(start_exporter());
  publish_pages();
  is_up_ = true;
  return {};
}

Result<std::unique_ptr<Node::Part>> Node::create_part(PlannedComponent plan,
                                                      const ServiceOffer& offer,
                                                      Diagnostics& diagnostics) {
  auto part = std::make_unique<Part>();
  part->plan = std::move(plan);
  const auto& component = part->plan.component;
  const std::string doubt = plugin_file_doubt(component.file);
  if (!doubt.empty() && doubted_files_.insert(component.file).second) node_log_.warning(doubt);
  const kvh_host& host = services_.host_for(component.name, offer);
  if (offer.uses_tls && part->plan.has_host_tls_option) {
    part->encrypted_net = Context(&host).service<kvh_net>(KVH_SERVICE_NET);
  }
  auto instance = ComponentInstance::create(component, host, part->plan.values, part->plan.context,
                                            diagnostics);
  if (!instance) {
    return creation_failure(instance.error().with_context(part->plan.place.to_string()));
  }
  part->instance = std::move(*instance);
  if (component.kind == KVH_KIND_COMPACTION) {
    part->policy = std::make_shared<CompactionAdapter>(part->instance->table<kvh_compaction>(),
                                                       part->instance->self(), component.name);
  }
  return part;
}

Status Node::create_parts(NodePlan plan) {
  Diagnostics diagnostics;
  Status first;
  const auto create = [&](PlannedComponent planned, const ServiceOffer& offer) {
    auto part = create_part(std::move(planned), offer, diagnostics);
    if (part) return std::move(*part);
    if (first) first = part.status();
    return std::unique_ptr<Part>();
  };
  first_security_ =
      security_.load(settings_, plan.authenticators,
                     plan.replication ? &plan.replication->values : nullptr, diagnostics);
  if (plan.compaction) compaction_ = create(std::move(*plan.compaction), {});
  if (plan.replication) {
    const ServiceOffer offer{1, nullptr, journals_.table()};
    replication_ = create(std::move(*plan.replication), offer);
  }
  const auto shares = std::max<std::size_t>(1, plan.transports.size());
  const auto share = std::max<std::size_t>(1, settings_.io_threads / shares);
  for (auto& transport : plan.transports) {
    StoreTable& store = facade_.add_table();
    store.is_exposed = transport.exposed_option() != nullptr;
    const OptionValue* const tls = transport.values.find("tls");
    const bool opts_out = tls != nullptr && tls->type == OptionType::kBoolean && tls->integer == 0;
    const ServiceOffer offer{static_cast<uint32_t>(share), &store.table, nullptr,
                             settings_.security.has_tls() && !opts_out};
    auto part = create(std::move(transport), offer);
    if (part == nullptr) continue;
    part->store = &store;
    transports_.push_back(std::move(part));
  }
  if (plan.metrics) {
    exporter_ =
        create(std::move(*plan.metrics), {1, nullptr, nullptr, settings_.security.has_tls()});
  }
  if (!diagnostics.empty()) return diagnostics.to_status();
  return first;
}

Status Node::start_part(Part& part) {
  const Status started = part.instance->start();
  return started ? started : start_failure(started);
}

Status Node::start_security() {
  if (const Status started = NodeSecurity::start(*first_security_); !started) {
    return start_failure(started);
  }
  facade_.attach_access(security_);
  security_.apply(std::move(first_security_), facade_);
  return {};
}

Status Node::open_engine() {
  engine::Options options = settings_.engine;
  if (replication_ != nullptr) {
    const auto* table = replication_->instance->table<kvh_replication>();
    const uint64_t traits = table->traits(replication_->instance->self());
    if ((traits & KVH_TRAIT_OWN_LOG) != 0) options.wal_sync = engine::WalSync::kOff;
  }
  options.starts_at_wall_clock = false;
  engine::Environment environment;
  environment.clock = &clock_;
  environment.logger = &engine_log_;
  if (compaction_ != nullptr) {
    KVHOST_TRY(start_part(*compaction_));
    environment.policy = compaction_->policy;
    environment.policy_name = compaction_->plan.component.name;
  }
  auto engine = open_data(options, std::move(environment));
  if (!engine) {
    const auto& error = engine.error();
    // A directory that cannot hold the data is the configuration's mistake.
    return error.info().kvhost_exit == 64 || error.info().kvhost_exit == 1
               ? Status(StatusCode::CONFIG_ERROR, error.message())
               : error;
  }
  engine_ = std::move(*engine);
  engine_metrics_ = std::make_unique<EngineMetrics>(*engine_, facade_.counters(),
                                                    [this](engine::DurationHistogram& total) {
                                                      journal_syncs_.add_to(total);
                                                      if (replication_metrics_ != nullptr)
                                                        replication_metrics_->add_log_syncs(total);
                                                    });
  found_.last_backup_ms = last_backup_ms(settings_.backup_dir);
  node_metrics_ = std::make_unique<NodeMetrics>(KVHOST_VERSION, settings_.id, services_.executor());
  node_metrics_->set_readiness([this] { return facade_.is_ready(); });
  node_metrics_->set_findings([this] { return findings(); });
  node_metrics_->set_plugins([this] {
    const uint64_t faults = engine_->statistics().policy_faults;
    const std::lock_guard lock(pages_mutex_);
    auto metrics = plugin_metrics_;
    for (auto& metric : metrics) {
      if (metric.kind != KVH_KIND_COMPACTION) continue;
      // An engine whose state was replaced counts anew.
      metric.faults = faults - (faults < earlier_policy_faults_ ? 0 : earlier_policy_faults_);
    }
    return metrics;
  });
  services_.metrics().add_source(engine_metrics_.get());
  services_.metrics().add_source(node_metrics_.get());
  return {};
}

Status Node::start_replication() {
  // The first reports go out before the transports listen, so they carry the configured addresses.
  std::vector<TransportFacts> configured;
  for (const auto& transport : transports_) {
    const OptionValue* const listen = transport->plan.values.find("listen");
    if (listen == nullptr || listen->string.ends_with(":0")) continue;
    configured.push_back({transport->plan.component.name, {listen->string}, {}});
  }
  members_.set_transports(configured);
  if (replication_ != nullptr) {
    auto& instance = *replication_->instance;
    auto& files = engine::posix_file_system();
    KVHOST_TRY_ASSIGN(const bool is_seed, files.exists(settings_.data_dir + "/" + kSeedFile));
    ordering_ = std::make_unique<ReplicationAdapter>(
        instance.table<kvh_replication>(), instance.self(), instance.name(), *engine_,
        StatePlace{replaceable_, &files, settings_.data_dir, &members_, settings_.engine.memory,
                   is_seed},
        instance.calls(), services_.timer().table());
    begin_replication();
    KVHOST_TRY(start_part(*replication_));
  }
  facade_.attach(*engine_, ordering_.get(), this);
  if (ordering_ == nullptr) return {};
  const Status attached = ordering_->attach();
  is_attached_ = attached.is_ok();
  return attached ? attached : start_failure(attached);
}

Status Node::start_transport(Part& transport) {
  KVHOST_TRY(start_part(transport));
  ++listening_;
  // The option that holds its address may have any name.
  const std::vector<TransportFacts> started = transports();
  for (const std::string& text : started.back().addresses) {
    const auto address = Address::parse(text);
    if (address && !address->is_loopback()) transport.store->is_exposed = true;
  }
  if (transport.encrypted_net == nullptr ||
      net::NetService::has_listened(transport.encrypted_net)) {
    return {};
  }
  return {StatusCode::CONFIG_ERROR,
          transport.plan.component.describe() +
              " opens its own sockets, so [security.tls] cannot encrypt them. To run it without "
              "TLS, set tls = false in its options"};
}

void Node::log_exposure() {
  if (settings_.security.allow_insecure) return;
  if (replication_ != nullptr && replication_->plan.exposed_option() != nullptr &&
      !has_peer_tls(replication_->plan.values)) {
    node_log_.warning(
        "peers are not authenticated, so the replication port accepts only loopback and the "
        "addresses of known peers; set tls_ca, tls_cert and tls_key to authenticate them");
  }
  for (const auto& transport : transports_) {
    if (!transport->store->is_exposed) continue;
    const std::string& name = transport->plan.component.name;
    if (settings_.authenticators.empty()) {
      node_log_.warning("protected mode: " + name +
                        " serves only clients on this machine; to serve others, configure "
                        "[[security.authenticator]], or set [security] allow_insecure = true");
    } else if (transport->plan.has_host_tls_option && transport->encrypted_net == nullptr) {
      node_log_.warning(name + " does not use TLS, so credentials cross the network unencrypted");
    }
  }
}

Status Node::start_exporter() {
  if (exporter_ == nullptr) return {};
  KVHOST_TRY(start_part(*exporter_));
  auto& instance = *exporter_->instance;
  kvh_error error = detail::make_error();
  const int32_t code = instance.table<kvh_exporter>()->attach(
      instance.self(), services_.metrics().registry_table(), &error);
  if (code == KVH_OK) return {};
  return start_failure(
      plugin_words(code, &error).with_context(instance.component().describe() + ": attach failed"));
}

}  // namespace kvhost::host
