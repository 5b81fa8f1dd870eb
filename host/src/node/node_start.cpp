// The way up of node.hpp.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "admin/backup_sources.hpp"
#include "diagnosis/released_strategies.hpp"
#include "kvhost/abi/compaction.h"
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"
#include "kvhost/memory_limit.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/version.h"
#include "node/backup_stamp.hpp"
#include "node/kept_history.hpp"
#include "node/levels.hpp"
#include "node/limited_users.hpp"
#include "node/next_section.hpp"
#include "node/node.hpp"
#include "node/running_section.hpp"
#include "node/self_replacement.hpp"
#include "services/process_memory.hpp"

namespace kvhost::host {
namespace {

using SharedMemory = std::shared_ptr<support::RequestMemory>;

SharedMemory make_request_memory(uint64_t engine_bytes) {
  const uint64_t limit = std::max(engine_bytes / 4, uint64_t{16} << 20);
  return std::make_shared<support::RequestMemory>(
      limit, [accounted = engine_bytes + limit] { purge_allocator_above(accounted); });
}

bool has_run_as_this_user(const std::string& data_dir) {
  struct stat lock {};
  return ::stat((data_dir + "/LOCK").c_str(), &lock) == 0 && lock.st_uid == ::geteuid();
}

ServiceSettings service_settings(const NodeSettings& settings, SharedMemory request_memory) {
  ServiceSettings services;
  services.node_id = settings.id;
  services.host_version = KVHOST_VERSION;
  services.data_dir = settings.data_dir;
  services.max_key_bytes = settings.engine.max_key_size;
  services.max_value_bytes = settings.engine.max_value_size;
  services.max_batch_bytes = settings.engine.max_batch_size;
  services.request_timeout = settings.request_timeout;
  services.request_memory = std::move(request_memory);
  services.min_send_rate = settings.sections.at("node").bytes("min_send_rate");
  services.allow_insecure = settings.security.allow_insecure;
  services.requires_login = !settings.authenticators.empty();
  services.login_limits = {settings.security.login_timeout, settings.security.max_pending_logins};
  return services;
}

StoreSettings store_settings(const NodeSettings& settings, SharedMemory request_memory) {
  StoreSettings store;
  store.request_memory = std::move(request_memory);
  store.max_key_bytes = settings.engine.max_key_size;
  store.max_value_bytes = settings.engine.max_value_size;
  store.max_batch_bytes = settings.engine.max_batch_size;
  store.request_timeout = settings.request_timeout;
  store.data_dir = settings.data_dir;
  store.backup_dir = settings.backup_dir;
  store.may_lose_keys = settings.engine.allow_lossy_drop;
  store.keeps_history = settings.engine.history_retention.count() != 0;
  store.requires_login = !settings.authenticators.empty();
  store.allows_insecure = settings.security.allow_insecure;
  // The defaults are these shares of the default budget. One value always fits.
  const uint64_t memory = settings.engine.memory;
  store.max_in_flight_write_bytes = std::min(store.max_in_flight_write_bytes, memory / 4);
  store.max_answer_bytes =
      std::max(std::min(store.max_answer_bytes, memory / 4), store.max_value_bytes);
  store.max_page_bytes = std::min(store.max_page_bytes, memory / 16);
  store.max_held_key_bytes = memory / 8;
  store.max_watch_overdraft_bytes = memory / 16;
  return store;
}

uint64_t traits_of(const Part& strategy) {
  return strategy.instance->table<kvh_replication>()->traits(strategy.instance->self());
}

void log_lowered_budget(const NodeSettings& settings, ComponentLog& log) {
  const uint64_t usual = engine::Options().memory;
  if (settings.sections.at("engine").at("memory").given || settings.engine.memory >= usual) return;
  log.info("[engine] memory is " + exact_size_text(settings.engine.memory) + " instead of " +
           exact_size_text(usual) + ", because the memory limit of the control group is " +
           rounded_size_text(cgroup_memory_limit()));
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
      base_directory_(settings_.base_directory),
      rejoin_(std::move(parts.rejoin)),
      plan_(std::move(parts.plan)),
      registry_(std::move(parts.registry)),
      clock_(settings_.max_clock_leap),
      members_(clock_,
               {settings_.engine.max_key_size, settings_.engine.max_value_size,
                settings_.engine.max_batch_size},
               configured_levels()),
      request_memory_(make_request_memory(settings_.engine.memory)),
      services_(service_settings(settings_, request_memory_), log),
      journals_(engine::posix_file_system(), settings_.data_dir + "/journals", engine_log_,
                {.syncs = &journal_syncs_}),
      security_log_(log, "security"),
      history_(settings_.history_bytes),
      facade_(store_settings(settings_, request_memory_), services_.timer(), services_.executor()),
      factory_(settings_, services_, facade_, journals_.table(), node_log_),
      running_(settings_, node_log_),
      configured_strategy_(std::move(parts.configured_strategy)) {}

Result<std::unique_ptr<Node>> Node::start(NodeParts parts, Log& log, ControlQueue& control) {
  std::unique_ptr<Node> node(new Node(std::move(parts), log, control));
  if (Status status = node->run_up(); !status) {
    // What had started is stopped before the error is told.
    node.reset();
    return status;
  }
  return node;
}

Status Node::check(NodeParts parts, Log& log, Diagnostics& diagnostics, uint64_t* traits) {
  ControlQueue control;
  Node node(std::move(parts), log, control);
  node.security_loader_.be_strict();
  const bool may_be_other_user =
      traits == nullptr && !has_run_as_this_user(node.settings_.data_dir);
  KVHOST_TRY(node.create_parts(std::move(node.plan_), diagnostics, may_be_other_user));
  // The stored users are not known without the data.
  for (const auto& part : node.unstarted_) {
    if (!part->is(KVH_KIND_FILTER) || node.settings_.security.stores_users) continue;
    warn_about_unknown_users(*part, *node.first_security_, {}, diagnostics);
  }
  if (traits != nullptr && node.replication_ != nullptr) *traits = traits_of(*node.replication_);
  return {};
}

Status Node::run_up() {
  hangs_.start();
  Diagnostics diagnostics;
  KVHOST_TRY(create_parts(plan_, diagnostics));
  // The new strategy would contact its peers before a transport could find its port in use.
  if (data_.would_leave_strategy(strategy_choice())) {
    if (const Status bound = check_ports(plan_, {}); !bound) return start_failure(bound);
  }
  for (const Diagnostic& warning : diagnostics.warnings()) node_log_.warning(warning.to_string());
  KVHOST_TRY(start_security());
  publish_pages();
  const uint64_t traits = strategy_choice().traits;
  KVHOST_TRY(mark_if_replaceable(open_engine(), traits));
  KVHOST_TRY(mark_if_replaceable(start_replication(), traits));
  monitor_->start();
  note_bootstrap(settings_);
  if (replication_ != nullptr && settings_.engine.allow_lossy_drop) {
    node_log_.warning(
        "[compaction] allow_lossy_drop is not safe in a cluster: each member drops other keys, so "
        "conditional writes and counters can differ between members. Use TTLs instead");
  }
  const auto post_look = [this] {
    if (!is_look_posted_.exchange(true)) control_.post([this] { look_after_parts(); });
  };
  watch_ = std::make_unique<NodeWatch>(NodeWatch::Parts{*engine_, clock_, members_, ordering_.get(),
                                                        settings_.data_dir, node_log_, found_,
                                                        facade_, monitor_->monitor(), post_look, reserve_bytes_});
  if (settings_.history_bytes != 0) facade_.attach_history(history_);
  security_.follow_stored_users(*engine_, facade_);
  facade_.serve();
  KVHOST_TRY(start_parts(KVH_KIND_FILTER));
  chain_filters();
  warn_about_limited_users();
  KVHOST_TRY(start_parts(KVH_KIND_TRANSPORT));
  facade_.start_expiry();
  members_.set_transports(transports());
  KVHOST_TRY(start_parts(KVH_KIND_EXPORTER));
  KVHOST_TRY(start_parts(KVH_KIND_SERVICE));
  look_after_parts();
  publish_pages();
  is_up_ = true;
  data_.started(running_strategy());
  return {};
}

Status Node::create_parts(NodePlan plan, Diagnostics& diagnostics, bool may_be_other_user) {
  Status first;
  const auto create = [&](PlannedComponent& planned) {
    auto part = factory_.create(std::move(planned), plan.transports.size(), diagnostics);
    if (may_be_other_user && part.status().reason() == KVH_REASON_PERMISSION_DENIED) {
      return diagnostics.warn(
          {}, part.error().message() + "; the node cannot start unless its own user has the right");
    }
    if (first) first = part.status();
    if (!part) return;
    ((*part)->is(KVH_KIND_REPLICATION) ? replication_ : unstarted_.emplace_back()) =
        std::move(*part);
  };
  first_security_ = security_loader_.load(settings_, plan.authenticators,
                                          plan.replication ? &plan.replication->values : nullptr,
                                          plan.services, diagnostics);
  std::string config = config_as_json(settings_, plan.pages());
  if (plan.compaction) create(*plan.compaction);
  if (plan.replication) create(*plan.replication);
  std::ranges::for_each(plan.transports, create);
  // A service can then refuse a node that does not suit it, before the data is opened.
  if (first) {
    const StrategyChoice choice = strategy_choice();
    facade_.announce({node_id_, choice.name,
                      choice.traits | support::released_strategy(choice.name).traits,
                      configured_transports(), std::move(config)});
  }
  for (auto* const list : {&plan.exporters, &plan.services, &plan.filters}) {
    std::ranges::for_each(*list, create);
  }
  if (!diagnostics.empty()) return diagnostics.to_status();
  return first;
}

Status Node::start_parts(std::string_view kind) {
  for (std::unique_ptr<Part>& part : unstarted_) {
    if (part == nullptr || !part->is(kind)) continue;
    KVHOST_TRY(factory_.start(*part));
    running_.replace(nullptr, std::move(part));
  }
  std::erase(unstarted_, nullptr);
  return {};
}

void Node::chain_filters() {
  FilterChain chain;
  for (const Part* const part : running_.of_kind(KVH_KIND_FILTER)) chain.push_back(part->filter);
  facade_.set_filters(std::move(chain));
}

std::string Node::warn_about_limited_users() {
  Diagnostics diagnostics;
  for (const Part* const part : running_.of_kind(KVH_KIND_FILTER)) {
    warn_about_unknown_users(*part, *security_.state(), security_.stored_user_names(), diagnostics);
  }
  std::string lines;
  for (const Diagnostic& warning : diagnostics.warnings()) {
    node_log_.warning(warning.to_string());
    lines.append("\n").append(warning.to_string());
  }
  return lines;
}

void Node::look_after_parts() {
  is_look_posted_ = false;
  running_.set_leader(ordering_ == nullptr || ordering_->state_machine().role() == KVH_ROLE_LEADER);
  running_.advance_retired();
  if (!is_down_) security_.follow_stored_users(*engine_, facade_);
  if (!is_down_) change_->look(std::chrono::steady_clock::now());
  if (is_up_ && !is_down_) data_.started(running_strategy());
  reread_backup_stamp();
}

Status Node::start_security() {
  if (const Status started = SecurityLoader::start(*first_security_); !started) {
    return start_failure(started);
  }
  facade_.attach_access(security_);
  security_.apply(std::move(first_security_), facade_);
  return {};
}

StrategyChoice Node::strategy_choice() const {
  if (replication_ == nullptr) return {.is_explicit = names_a_strategy(settings_.replication)};
  return {replication_->instance->name(), traits_of(*replication_), true};
}

std::vector<TransportFacts> Node::configured_transports() const {
  std::vector<TransportFacts> configured;
  for (const auto& transport : unstarted_) {
    if (!transport->is(KVH_KIND_TRANSPORT)) continue;
    const OptionValue* const listen = transport->plan.values.find("listen");
    if (listen == nullptr) continue;
    configured.push_back(
        {transport->plan.component.name, {listen->string}, {}, transport->needs_tls});
  }
  return configured;
}

Status Node::open_engine() {
  engine::Options options = settings_.engine;
  log_lowered_budget(settings_, node_log_);
  const StrategyChoice choice = strategy_choice();
  if (choice.has_own_log()) options.wal_sync = engine::WalSync::kOff;
  options.starts_at_wall_clock = false;
  plan_space_reserve(settings_.data_dir, options);
  KVHOST_TRY(keep_unconfigured_history(settings_, options, node_log_));
  reserve_bytes_ = options.reserve_bytes;
  engine::Environment environment;
  environment.clock = &clock_;
  environment.logger = &engine_log_;
  if (replication_ != nullptr) {
    environment.table_format_limit = [this] {
      return members_.level() >= kTableFormat2Level ? 2U : 1U;
    };
  }
  if (settings_.history_bytes != 0) environment.history = &history_;
  KVHOST_TRY(start_parts(KVH_KIND_COMPACTION));
  for (const Part* const part : running_.of_kind(KVH_KIND_COMPACTION)) {
    environment.policy = part->policy;
    environment.policy_name = part->plan.component.name;
    engine_policy_ = part->policy.get();
  }
  auto engine = data_.open(choice, options, std::move(environment));
  if (!engine) {
    const auto& error = engine.error();
    // A directory that cannot hold the data is the configuration's mistake.
    return error.info().kvhost_exit == 64 || error.info().kvhost_exit == 1
               ? Status(StatusCode::CONFIG_ERROR, error.message())
               : error;
  }
  engine_ = std::move(*engine);
  // A backup that was interrupted must not keep old tables on the disk.
  remove_backup_sources(settings_.data_dir);
  engine_metrics_ = std::make_unique<EngineMetrics>(*engine_, facade_.counters(),
                                                    [this](engine::DurationHistogram& total) {
                                                      journal_syncs_.add_to(total);
                                                      if (replication_metrics_ != nullptr)
                                                        replication_metrics_->add_log_syncs(total);
                                                    });
  found_.last_backup_ms = last_backup_ms(settings_.backup_dir);
  node_metrics_ = std::make_unique<NodeMetrics>(KVHOST_VERSION, settings_.id, services_.executor());
  node_metrics_->set_request_memory(request_memory_);
  node_metrics_->set_readiness([this] { return facade_.is_ready(); });
  node_metrics_->set_findings([this] { return findings(); });
  node_metrics_->set_filters([this] { return filters(); });
  node_metrics_->set_plugins([this] {
    const uint64_t faults = engine_->statistics().policy_faults;
    const auto troubles = hangs_.troubles();
    const std::lock_guard lock(pages_mutex_);
    auto metrics = plugin_metrics_;
    for (auto& metric : metrics) {
      for (const support::PluginTrouble& one : troubles) {
        if (one.plugin == metric.plugin_id && one.component == metric.component) {
          metric.faults += one.faults;
        }
      }
      if (metric.kind != KVH_KIND_COMPACTION) continue;
      // An engine whose state was replaced counts anew.
      metric.faults += faults - (faults < earlier_policy_faults_ ? 0 : earlier_policy_faults_);
    }
    return metrics;
  });
  services_.metrics().add_source(engine_metrics_.get());
  services_.metrics().add_source(node_metrics_.get());
  return {};
}

Status Node::open_monitor() {
  const OptionValues& options = settings_.sections.at("node");
  const uint64_t traits = ordering_ == nullptr ? 0 : ordering_->traits();
  const bool has_peers = (traits & KVH_TRAIT_PEERS) != 0;
  const bool is_on_scratch = !rejoin_.corruption.empty();
  LiveMonitor::Parts parts{
      *engine_, has_peers ? running_strategy() : std::nullopt, node_log_,
      [this] { return request_stop(); },
      [this] { return !hangs_.not_ready_reasons().empty() && !ordering_->is_hung(); }};
  DiskMonitor::Settings settings{
      is_on_scratch ? std::filesystem::path(settings_.data_dir).parent_path().string()
                    : settings_.data_dir,
      node_id_, std::chrono::ceil<std::chrono::milliseconds>(options.duration("check_interval")),
      settings_.engine.allow_lossy_drop,
      configured_obstacle(settings_, traits, configured_strategy_.has_value())};
  KVHOST_TRY_ASSIGN(monitor_,
                    LiveMonitor::open(std::move(parts), std::move(settings), std::move(rejoin_)));
  if (has_peers) members_.set_monitor(&monitor_->monitor());
  disk_metrics_ = std::make_unique<DiskMetrics>([this] { return disk_health(); });
  services_.metrics().add_source(disk_metrics_.get());
  return {};
}

Status Node::start_replication() {
  // The first reports go out before the transports listen, so they carry the configured addresses.
  std::vector<TransportFacts> configured = configured_transports();
  std::erase_if(configured, [](const auto& one) { return one.addresses.front().ends_with(":0"); });
  members_.set_transports(configured);
  if (replication_ != nullptr) {
    auto& instance = *replication_->instance;
    auto& files = engine::posix_file_system();
    KVHOST_TRY_ASSIGN(const bool is_seed, data_.is_seed());
    ordering_ = std::make_unique<ReplicationAdapter>(
        instance.table<kvh_replication>(), instance.self(), instance.name(), *engine_,
        StatePlace{data_.replaceable(), &files, settings_.data_dir, &members_,
                   settings_.engine.memory, is_seed, request_memory_},
        instance.calls(), services_.timer().table(), settings_.id);
    journals_.unlock();
    replication_metrics_ = std::make_unique<ReplicationMetrics>(*ordering_);
    services_.metrics().add_source(replication_metrics_.get());
    KVHOST_TRY(factory_.start(*replication_));
    if (!settings_.security.allow_insecure && replication_->plan.exposed_option() != nullptr &&
        !has_peer_tls(replication_->plan.values)) {
      node_log_.warning(
          "peers are not authenticated, so the replication port accepts only loopback and the "
          "addresses of known peers; set tls_ca, tls_cert and tls_key to authenticate them");
    }
  }
  attach_change();
  KVHOST_TRY(open_monitor());
  facade_.attach(*engine_, ordering_.get(), this);
  if (ordering_ == nullptr) return {};
  const Status attached = ordering_->attach();
  is_attached_ = attached.is_ok();
  return attached ? attached : start_failure(attached);
}

}  // namespace kvhost::host
