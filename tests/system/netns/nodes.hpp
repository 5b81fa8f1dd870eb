// A ProcessCluster in the namespaces of a Network, with the faults of its disks and clocks.
//
// Threads:   start, kill, signal and promote by one thread; the rest by any.
// Lifetime:  the destructor kills what still runs and removes the data.
#pragma once

#include <chrono>
#include <csignal>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/process_cluster.hpp"
#include "kvhost/client/client.hpp"
#include "network.hpp"
#include "system/crash/process/cases/machine.hpp"
#include "slow_disk.hpp"
#include "support/temporary_directory.hpp"

namespace kvhost::testing {

class Nodes {
 public:
  // `options`: lines of [replication.options]. `sections`: further sections of the configuration.
  Nodes(Network& network, int count, std::string strategy, const std::string& options,
        const std::string& sections = "");
  Nodes(const Nodes&) = delete;
  Nodes& operator=(const Nodes&) = delete;

  int count() const { return count_; }
  const std::string& strategy() const { return strategy_; }
  static std::string name(int node) { return "node" + std::to_string(node + 1); }
  std::string http_host(int node) const { return network_.address(node); }
  std::string data_of(int node) const { return disks_[static_cast<std::size_t>(node)].path(); }
  static constexpr uint16_t kHttpPort = 8080;

  void start(int node) { cluster_.start(name(node)); }
  // How it ended, if it did not become ready.
  std::optional<host::testing::Finished> try_start(int node) {
    return cluster_.try_start(name(node));
  }
  void kill(int node, int signal_number = SIGKILL);
  void signal(int node, int number) { cluster_.signal(name(node), number); }
  // Every sync of the node's takes this much longer, until quick_disks(). False: not to be had.
  bool slow_disk(int node, std::chrono::milliseconds by);
  void quick_disks() { slow_disks_.clear(); }
  // Nothing more can be written to the node's disk, until empty_disks(). False: not to be had.
  bool fill_disk(int node);
  void empty_disks();
  // A node that was killed loses its data, and comes back as the manual says: removed, emptied,
  // added. What stands in the way after half a minute; empty when it is a member again.
  std::string replace(int node);
  // How far the node's wall clock is off, now and in its later lives. False: not to be had.
  bool shift_clock(int node, std::chrono::milliseconds by);
  bool runs(int node) const { return cluster_.runs(name(node)); }

  std::optional<client::Client> connect(int node, std::chrono::milliseconds patience) const;
  std::string endpoint(int node) const { return cluster_.tcp_address(name(node)); }
  // The node that says it leads; nobody when no one does.
  std::optional<int> leader() const;
  // An administrator's command at a node; its answer or error.
  std::string command(int node, const std::string& name, const std::string& arguments) const;
  // `kvctl cluster check` over all nodes: its exit code and words.
  host::testing::Finished check();
  // The ends of all logs.
  std::string logs() const;

 private:
  bool votes(int node) const;
  std::vector<NodeMachine> make_machines(const std::string& sections);
  std::string filler_of(int node) const { return data_of(node) + "/filler"; }
  std::string clock_file(int node) const { return directory_.path() + "/clock-" + name(node); }

  Network& network_;
  const int count_;
  const std::string strategy_;
  std::vector<engine::testing::SmallDisk> disks_;
  engine::testing::TemporaryDirectory directory_;
  std::map<int, std::string> earlier_logs_;
  std::vector<std::unique_ptr<SlowDisk>> slow_disks_;
  ProcessCluster cluster_;  // last, so that the nodes end before their disks
};

}  // namespace kvhost::testing
