#include "node/membership_owner.hpp"

#include <filesystem>
#include <utility>

#include "diagnosis/cluster_findings.hpp"
#include "kvhost/abi/replication.h"
#include "kvhost/assert.hpp"
#include "metrics/disk_metrics.hpp"
#include "metrics/owner_metrics.hpp"
#include "metrics/replication_metrics.hpp"
#include "node/levels.hpp"
#include "node/running_section.hpp"
#include "node/self_replacement.hpp"

namespace kvhost::host {

MembershipOwner::MembershipOwner(NodeContext& context, StorageOwner& storage,
                                 std::optional<std::string> configured_strategy)
    : context_(context),
      storage_(storage),
      clock_(context.settings.max_clock_leap),
      members_(clock_,
               {context.settings.engine.max_key_size, context.settings.engine.max_value_size,
                context.settings.engine.max_batch_size},
               configured_levels()),
      configured_strategy_(std::move(configured_strategy)) {}

void MembershipOwner::adopt(std::unique_ptr<Part> strategy) {
  KVHOST_INVARIANT(state_ == State::kCreated && strategy_ == nullptr,
                   "a node gets its strategy once, before it opens the data");
  strategy_ = std::move(strategy);
  const OptionValue* const forward = strategy_ ? strategy_->plan.values.find("forward") : nullptr;
  members_.set_forwards(forward == nullptr || forward->type != OptionType::kBoolean ||
                        forward->integer != 0);
}

StrategyChoice MembershipOwner::choice() const {
  if (strategy_ == nullptr) return {.is_explicit = names_a_strategy(context_.settings.replication)};
  const ComponentInstance& instance = *strategy_->instance;
  return {instance.name(), instance.table<kvh_replication>()->traits(instance.self()), true};
}

engine::Environment MembershipOwner::engine_environment() {
  engine::Environment environment;
  environment.clock = &clock_;
  if (strategy_ == nullptr) return environment;
  environment.table_format_limit = [this] {
    return members_.level() >= kTableFormat2Level ? 2U : 1U;
  };
  return environment;
}

Status MembershipOwner::open(MembershipHooks hooks, RejoinStart rejoin) {
  KVHOST_INVARIANT(state_ == State::kCreated, "the membership is opened twice");
  if (strategy_ != nullptr) KVHOST_TRY(start_strategy());
  change_ = std::make_unique<StrategyChange>(
      StrategyChange::Parts{engine::posix_file_system(), context_.settings.data_dir, context_.id,
                            storage_.engine(), running_strategy(), members_, context_.node_log,
                            [this] { return text_of_section(context_.settings.replication); },
                            std::move(hooks.read_next_strategy),
                            [this] { return context_.request_stop(); }},
      storage_.directory().unfinished_change());
  KVHOST_TRY(open_monitor(std::move(hooks.component_hangs), std::move(rejoin)));
  context_.services.metrics().add_source(this);
  state_ = State::kOpen;
  return {};
}

Status MembershipOwner::start_strategy() {
  const NodeSettings& settings = context_.settings;
  ComponentInstance& instance = *strategy_->instance;
  KVHOST_TRY_ASSIGN(const bool is_seed, storage_.directory().is_seed());
  ordering_ = std::make_unique<ReplicationAdapter>(
      instance.table<kvh_replication>(), instance.self(), instance.name(), storage_.engine(),
      StatePlace{storage_.directory().replaceable(), &engine::posix_file_system(),
                 settings.data_dir, &members_, settings.engine.memory, is_seed,
                 context_.services.settings().request_memory},
      instance.calls(), context_.services.timer().table(), context_.id);
  storage_.journals().unlock();
  if (const Status started = instance.start(); !started) return start_failure(started);
  if (!settings.security.allow_insecure && strategy_->plan.exposed_option() != nullptr &&
      !has_peer_tls(strategy_->plan.values)) {
    context_.node_log.warning(
        "peers are not authenticated, so the replication port accepts only loopback and the "
        "addresses of known peers; set tls_ca, tls_cert and tls_key to authenticate them");
  }
  return {};
}

Status MembershipOwner::open_monitor(std::function<bool()> component_hangs, RejoinStart rejoin) {
  const NodeSettings& settings = context_.settings;
  const uint64_t traits = ordering_ == nullptr ? 0 : ordering_->traits();
  const bool has_peers = (traits & KVH_TRAIT_PEERS) != 0;
  const bool is_on_scratch = !rejoin.corruption.empty();
  LiveMonitor::Parts parts{
      storage_.engine(), has_peers ? running_strategy() : std::nullopt, context_.node_log,
      [this] { return context_.request_stop(); },
      [this, hangs = std::move(component_hangs)] { return hangs() && !ordering_->is_hung(); }};
  const auto check_interval = settings.sections.at("node").duration("check_interval");
  DiskMonitor::Settings chosen{
      is_on_scratch ? std::filesystem::path(settings.data_dir).parent_path().string()
                    : settings.data_dir,
      context_.id, std::chrono::ceil<std::chrono::milliseconds>(check_interval),
      settings.engine.allow_lossy_drop,
      configured_obstacle(settings, traits, configured_strategy().has_value())};
  KVHOST_TRY_ASSIGN(monitor_,
                    LiveMonitor::open(std::move(parts), std::move(chosen), std::move(rejoin)));
  if (has_peers) members_.set_monitor(&monitor());
  return {};
}

Status MembershipOwner::join() {
  KVHOST_INVARIANT(state_ == State::kOpen, "the membership joins before it is open");
  if (ordering_ != nullptr) {
    if (const Status attached = ordering_->attach(); !attached) return start_failure(attached);
  }
  state_ = State::kJoined;
  monitor_->start();
  note_bootstrap(context_.settings);
  if (strategy_ != nullptr && context_.settings.engine.allow_lossy_drop) {
    context_.node_log.warning(
        "[compaction] allow_lossy_drop is not safe in a cluster: each member drops other keys, so "
        "conditional writes and counters can differ between members. Use TTLs instead");
  }
  return {};
}

void MembershipOwner::mark_up() {
  KVHOST_INVARIANT(state_ == State::kJoined, "the node is up before it has joined");
  state_ = State::kUp;
  storage_.directory().started(running_strategy());
}

void MembershipOwner::look() {
  KVHOST_INVARIANT(state_ == State::kJoined || state_ == State::kUp, "the strategy does not run");
  change_->look(std::chrono::steady_clock::now());
  if (state_ == State::kUp) storage_.directory().started(running_strategy());
}

void MembershipOwner::stop_healing() {
  if (monitor_ != nullptr) monitor_->stop();
}

void MembershipOwner::stop(Deadline deadline) {
  KVHOST_INVARIANT(state_ < State::kStopped, "the membership is stopped twice");
  const bool has_joined = state_ >= State::kJoined;
  was_up_ = std::exchange(state_, State::kStopped) == State::kUp;
  context_.services.metrics().remove_source(this);
  if (change_ == nullptr || change_->needs_log()) {
    storage_.directory().judge_log(has_joined ? running_strategy() : std::nullopt, deadline);
  }
  if (was_up_) change_->stopping();
  if (strategy_ != nullptr) stop_strategy(deadline);
  if (monitor_ != nullptr) monitor_->release();
  storage_.journals().close_all();
}

void MembershipOwner::stop_strategy(Deadline deadline) {
  ComponentInstance& instance = *strategy_->instance;
  if (ordering_ != nullptr) ordering_->stopping();
  if (const Status begun = instance.begin_drain(deadline); !begun) {
    context_.node_log.warning(begun.message());
  }
  if (const Status drained = instance.finish_drain(deadline); !drained) {
    context_.node_log.warning(drained.message());
  }
  instance.stop(deadline);
  if (ordering_ != nullptr) ordering_->stopped();
}

Status MembershipOwner::finish_change() {
  KVHOST_INVARIANT(state_ == State::kStopped, "a change of strategy ends while the strategy runs");
  return was_up_ ? change_->stopped() : Status();
}

void MembershipOwner::release() {
  KVHOST_INVARIANT(state_ == State::kStopped, "the membership is released before it has stopped");
  state_ = State::kReleased;
  members_.set_monitor(nullptr);
  monitor_.reset();
  change_.reset();
  ordering_.reset();
  strategy_.reset();
}

std::optional<RunningStrategy> MembershipOwner::running_strategy() const {
  if (ordering_ == nullptr) return std::nullopt;
  return RunningStrategy{*ordering_, ordering_->state_machine()};
}

bool MembershipOwner::leads() const {
  return ordering_ == nullptr || ordering_->state_machine().role() == KVH_ROLE_LEADER;
}

// The option acts only at a start without data, so what counts is the file as it was last read.
void MembershipOwner::note_bootstrap(const NodeSettings& file) {
  if (strategy_ == nullptr || strategy_->plan.values.find("bootstrap") == nullptr) return;
  const auto& options = file.replication.options;
  const ConfigValue* const bootstrap = options ? options->find("bootstrap") : nullptr;
  may_bootstrap_ = bootstrap == nullptr || bootstrap->text != "existing";
}

void MembershipOwner::note_configured_strategy(std::optional<std::string> if_other) {
  const detail::MutexLock lock(mutex_);
  configured_strategy_ = std::move(if_other);
}

std::optional<std::string> MembershipOwner::configured_strategy() const {
  const detail::MutexLock lock(mutex_);
  return configured_strategy_;
}

void MembershipOwner::supervise_strategy() { is_expelled_ = ordering_->supervise().is_expelled(); }

int64_t MembershipOwner::measure_clock_skew_ms() {
  const auto store_ms = static_cast<int64_t>(storage_.engine().now_ms());
  return clock_skew_ms_ = static_cast<int64_t>(engine::system_clock().wall_ms()) - store_ms;
}

Status MembershipOwner::accept_clock() {
  if (members_.has_others()) {
    return {StatusCode::NOT_SUPPORTED,
            "this command does not apply to a cluster, whose clock follows the majority of its "
            "members; correct the members' system clocks instead"};
  }
  engine::Engine& database = storage_.engine();
  if (database.now_ms() >
      engine::system_clock().wall_ms() + static_cast<uint64_t>(clock_.max_leap_ms())) {
    return {StatusCode::CONFLICT,
            "the store's clock is ahead of the system clock and cannot be set back while the node "
            "runs; see `kvctl help clock rewind`"};
  }
  clock_.accept();
  database.advance_time(clock_.wall_ms());
  clock_skew_ms_ = 0;
  context_.node_log.info("the store's clock was set to the system clock by `kvctl clock accept`");
  return {};
}

Result<std::string> MembershipOwner::change_strategy(std::string_view arguments) {
  std::string answer;
  KVHOST_TRY(context_.control.call([&]() -> Status {
    KVHOST_TRY_ASSIGN(const auto fields, change_->run(arguments));
    answer = boost::json::serialize(fields);
    return {};
  }));
  return answer;
}

std::optional<std::string> MembershipOwner::replica_obstacle() const {
  if (ordering_ == nullptr) return std::nullopt;
  const StateMachine& state = ordering_->state_machine();
  if (const Status failure = state.failure(); !failure) {
    return "writes are refused: " + failure.message();
  }
  if (const Status refusal = state.install_refusal(); !refusal) return refusal.message();
  if (const Status sealed = state.seal().refusal(); !sealed) return sealed.message();
  if (const Status refusal = members_.admit_encrypted(); !refusal) return refusal.message();
  if (state.is_installing()) return "this node is copying a checkpoint from another member";
  const std::optional<std::string> configured = configured_strategy();
  if (!configured || !support::is_leaderless(ordering_->view())) return std::nullopt;
  const support::Finding cause =
      support::other_strategy_finding(ordering_->name(), *configured, false);
  return cause.found + "; " + cause.remedy;
}

void MembershipOwner::add_findings(NodeFindings& findings) const {
  findings.clock_skew_ms = clock_skew_ms_;
  findings.max_clock_leap_ms = clock_.max_leap_ms();
  findings.feature_level = members_.level();
  findings.members_with_other_limits = members_.with_other_limits();
  findings.members_with_other_forwarding = members_.with_other_forwarding();
  findings.members_ready_for_reads = members_.ready_for_reads(context_.id);
  findings.may_bootstrap = may_bootstrap_;
  if (change_ != nullptr) findings.strategy_changes = change_->seal().completed_changes;
  findings.configured_strategy = configured_strategy();
}

void MembershipOwner::add_log_syncs(engine::DurationHistogram& total) const {
  if (ordering_ != nullptr) ReplicationMetrics(*ordering_).add_log_syncs(total);
}

void MembershipOwner::collect(std::vector<MetricFamily>& out) {
  collect_membership_metrics(own_findings(), out);
  collect_disk_metrics(disk_health(), out);
  if (ordering_ != nullptr) ReplicationMetrics(*ordering_).collect(out);
}

}  // namespace kvhost::host
