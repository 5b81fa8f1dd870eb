// The shipped leader-follower protocol, with models of what surrounds it in the plugin: the
// journal, the applying thread and the commands. Links and Copies model the rest.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "kvhost/healing/disk_monitor.hpp"
#include "unit/healing_simulation/copies.hpp"
#include "unit/healing_simulation/keys.hpp"
#include "unit/healing_simulation/links.hpp"
#include "unit/healing_simulation/world.hpp"

namespace kvhost::simulation {

class Strategy final : public host::Ordering {
 public:
  Strategy(World& in, Machine& on, Disk& with) : world(in), machine(on), disk(with) {}
  void attach(host::DiskMonitor& monitor);
  void end(Ending how);

  // Runs `then` later, unless this process has ended. A pause of the process delays it.
  void after(Nanos delay, std::function<void()> then) const;
  // Gives the Replica an input, and executes what follows from it.
  void feed(const std::function<void(lf::Replica&, lf::Actions&)>& input);
  // Calls `then` when the journal write `sequence` is durable.
  void when_durable(uint64_t sequence, std::function<void()> then);
  void install(const State& state);
  void write(std::size_t number, std::function<void(const Status&)> done);
  // `command()` is the host's way in, and this is the operator's.
  void run_command(std::string_view name, std::string_view arguments,
                   std::function<void(const Status&)> done);

  lf::Replica& replica() const { return *replica_; }
  host::DiskMonitor& monitor() const { return *monitor_; }
  const State& state() const { return state_; }
  void add_flaw(uint64_t flaw) { state_.flaw = disk.tables.flaw = flaw; }
  uint64_t now_ms() const { return 1'800'000'000'000 + world.time.now() / kMillisecond; }

  const std::string& name() const override { return name_; }
  uint64_t traits() const override;
  void propose(const kvh_call& call, std::string_view batch, ProposalDone done) override;
  host::ReplicaFacts facts() const override;
  support::ClusterView view() const override;
  void command(const kvh_call& call, std::string_view name, std::string_view arguments,
               CommandDone done) override;
  // The healing code needs none of these.
  void read_barrier(const kvh_call&, BarrierDone) override { std::abort(); }
  void when_applied(uint64_t, std::function<void()>) override { std::abort(); }
  Result<engine::StateDigest> digest(uint64_t, uint64_t) override { std::abort(); }
  std::optional<std::string> leader_hint() const override { std::abort(); }
  std::string status() const override { std::abort(); }

  World& world;
  Machine& machine;
  Disk& disk;
  Keys keys{*this};
  Links links{*this};
  Copies copies{*this};

 private:
  using Done = std::function<void(const Status&)>;
  lf::ReplicaSettings settings() const;
  void tick();
  void perform(lf::Actions actions);
  void sync_journal();
  void apply();
  void read_log(const lf::LogRead& read);
  void submit(std::string_view batch, Done done);
  lf::Origin expect(Done done);
  void finish(uint64_t request, const Status& status);

  const std::string name_ = kStrategy;
  host::DiskMonitor* monitor_ = nullptr;
  std::unique_ptr<lf::Replica> replica_;
  State state_ = disk.tables;
  std::deque<lf::JournalOp> unsynced_;
  std::multimap<uint64_t, std::function<void()>> when_durable_;
  std::deque<lf::Entry> unapplied_;
  bool has_apply_failed_ = false;
  uint64_t requests_ = 0;
  std::map<uint64_t, Done> waiting_;
  std::map<uint64_t, uint64_t> owners_;  // the request, by log index
};

}  // namespace kvhost::simulation
