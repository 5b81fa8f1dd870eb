// A node without a process: a data directory on a disk that can lose power, and a strategy whose
// log is a vector that the test shares between the members.
#pragma once

#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <vector>

#include "kvhost/datadir/data_directory.hpp"
#include "kvhost/datadir/strategy_change.hpp"
#include "kvhost/detail/boundary.hpp"
#include "support/crash_file_system.hpp"

namespace kvhost::host::testing {

struct ModelNode;

struct ModelCluster {
  std::vector<ModelNode*> nodes;  // the first one leads
  std::vector<std::string> log;
};

class ModelStrategy final : public Ordering {
 public:
  ModelStrategy(ModelNode& node, std::string name) : node_(node), name_(std::move(name)) {}

  const std::string& name() const override { return name_; }
  uint64_t traits() const override { return KVH_TRAIT_OWN_LOG | KVH_TRAIT_COMMON_BASE; }
  void propose(const kvh_call& call, std::string_view batch, ProposalDone done) override;
  void read_barrier(const kvh_call&, BarrierDone done) override { done(ReadBarrier()); }
  void when_applied(uint64_t index, std::function<void()> then) override;
  ReplicaFacts facts() const override;
  Result<engine::StateDigest> digest(uint64_t, uint64_t) override { return engine::StateDigest(); }
  std::optional<std::string> leader_hint() const override { return std::nullopt; }
  std::string status() const override { return "{}"; }
  support::ClusterView view() const override;
  void command(const kvh_call&, std::string_view, std::string_view, CommandDone) override {}

 private:
  ModelNode& node_;
  const std::string name_;
};

struct ModelNode {
  ModelNode(std::string node_id, ModelCluster& shared) : id(std::move(node_id)), cluster(shared) {
    cluster.nodes.push_back(this);
    members.set_level(kSealLevel);
  }
  ~ModelNode() { release(); }

  Status open(const std::string& name) {
    release();
    const bool has_log = name != kNoStrategy;
    engine::Options options;
    options.memory = 16 << 20;
    options.memtable_size = options.wal_segment_size = 1 << 20;
    options.wal_sync = has_log ? engine::WalSync::kOff : engine::WalSync::kAlways;
    options.starts_at_wall_clock = false;
    data = std::make_unique<DataDirectory>(
        DataDirectory::Parts{disk, "data", id, members, engine::null_logger()});
    const uint64_t traits = has_log ? KVH_TRAIT_OWN_LOG | KVH_TRAIT_COMMON_BASE : 0;
    KVHOST_TRY_ASSIGN(engine, data->open({name, traits, true}, options, {}));
    members.set_level(kSealLevel);
    if (has_log) {
      strategy = std::make_unique<ModelStrategy>(*this, name);
      state = std::make_unique<StateMachine>(*engine, name);
      const uint32_t role = cluster.nodes.front() == this ? KVH_ROLE_LEADER : KVH_ROLE_FOLLOWER;
      state->table()->role_changed(state->table()->self, role, {});
    }
    const auto read_next = [this] {
      NextStrategy next{KVH_TRAIT_OWN_LOG | KVH_TRAIT_COMMON_BASE, {}, {}, nullptr};
      next.section.shared.plugin = edited_to;
      next.check_members = [](const auto&) { return Status(); };
      return next;
    };
    change = std::make_unique<StrategyChange>(
        StrategyChange::Parts{disk, "data", id, *engine, running(), members, engine::null_logger(),
                              [name] {
                                return SectionText{name, boost::json::object()};
                              },
                              read_next, [this] { return may_stop; }},
        data->unfinished_change());
    return {};
  }

  void start(const std::string& name) {
    REQUIRE(open(name).to_string() == "ok");
    data->started(std::nullopt);
    if (name != kNoStrategy) REQUIRE(disk.create_directories("data/" + name).is_ok());
    REQUIRE(disk.sync_directory("data").is_ok());
  }

  // In the order of Node::shut_down().
  void stop() {
    if (change->needs_log()) data->judge_log(running(), std::chrono::steady_clock::now());
    change->stopping();
    REQUIRE(engine->close().is_ok());
    REQUIRE(change->stopped().is_ok());
    data->end_replication();
    release();
  }

  void lose_power() {
    disk.halt();
    release();
    disk.crash();
  }

  // Applies what it has missed, and returns the outcome of the last entry.
  WriteOutcome catch_up() {
    WriteOutcome last;
    const kvh_results_sink sink{
        [](void* ctx, uint64_t, int32_t code, const kvh_result* result, const kvh_error*) noexcept {
          *static_cast<WriteOutcome*>(ctx) =
              WriteOutcome::of(Status(static_cast<StatusCode>(code), ""), result);
        },
        &last};
    while (state->applied_index() < cluster.log.size()) {
      const kvh_position position{7, 1, state->applied_index() + 1};
      const kvh_ordered_batch batch{1000, detail::to_bytes(cluster.log[position.index - 1])};
      kvh_error error = detail::make_error();
      REQUIRE(state->table()->apply(state->table()->self, &position, &batch, 1, sizeof batch, sink,
                                    &error) == KVH_OK);
    }
    return last;
  }

  StatusCode put(const std::string& key) const {
    engine::WriteBatch batch;
    batch.put(0, key, "v");
    if (strategy == nullptr) return engine->write({}, batch)->outcome.code();
    StatusCode code = StatusCode::INTERNAL;
    strategy->propose({}, batch.bytes(),
                      [&](const auto& outcome) { code = outcome.status.code(); });
    return code;
  }

  StrategyChange::Answer step(support::ChangeStep which, uint64_t version = 0) const {
    const support::ChangeRequest request{
        name_of(which), 42, cluster.nodes.front()->id, {}, version};
    return change->run(serialize(support::to_json(request)));
  }

  bool has_key(const std::string& key) const {
    return engine->get({}, 0, key)->value.view() == "v";
  }
  bool has_file(const std::string& name) { return disk.exists("data/" + name).value(); }

  std::optional<RunningStrategy> running() const {
    if (strategy == nullptr) return std::nullopt;
    return RunningStrategy{*strategy, *state};
  }

  void release() {
    change.reset();
    state.reset();
    strategy.reset();
    engine.reset();
    data.reset();
  }

  const std::string id;
  ModelCluster& cluster;
  std::string edited_to = "new";
  bool is_connected = true;
  bool may_stop = true;
  engine::testing::CrashFileSystem disk;
  GuardedClock clock{std::chrono::hours(1)};
  Members members{clock, {}};
  std::unique_ptr<DataDirectory> data;
  std::unique_ptr<engine::Engine> engine;
  std::unique_ptr<ModelStrategy> strategy;
  std::unique_ptr<StateMachine> state;
  std::unique_ptr<StrategyChange> change;
};

inline void ModelStrategy::propose(const kvh_call& /*call*/, std::string_view batch,
                                   ProposalDone done) {
  node_.cluster.log.emplace_back(batch);
  for (ModelNode* const node : node_.cluster.nodes) {
    if (node != &node_ && node->is_connected && node->state != nullptr) node->catch_up();
  }
  done(node_.catch_up());
}

inline void ModelStrategy::when_applied(uint64_t index, std::function<void()> then) {
  node_.state->when_applied(index, std::move(then));
}

inline ReplicaFacts ModelStrategy::facts() const {
  return {.role = node_.state->role(), .applied_index = node_.state->applied_index()};
}

// The peers have no addresses, so nothing is probed.
inline support::ClusterView ModelStrategy::view() const {
  support::ClusterView view;
  for (const ModelNode* const node : node_.cluster.nodes) {
    if (node != &node_) view.peers.emplace_back().id = node->id;
  }
  node_.members.assume_alone(view.peers.empty());
  return view;
}

}  // namespace kvhost::host::testing
