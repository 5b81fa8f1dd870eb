// The nodes of one cluster, each in its namespace of a Network.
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

#include "support/node_process.hpp"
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
        std::string sections = "");
  ~Nodes() { processes_.clear(); }
  Nodes(const Nodes&) = delete;
  Nodes& operator=(const Nodes&) = delete;

  int count() const { return count_; }
  const std::string& strategy() const { return strategy_; }
  static std::string name(int node) { return "node" + std::to_string(node + 1); }
  std::string http_host(int node) const { return network_.address(node); }
  std::string data_of(int node) const { return disks_[static_cast<std::size_t>(node)].path(); }
  static constexpr uint16_t kHttpPort = 8080;

  void start(int node);
  // How it ended, if it did not become ready.
  std::optional<host::testing::Finished> try_start(int node);
  void kill(int node, int signal_number = SIGKILL);
  void signal(int node, int number);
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
  bool runs(int node) const { return processes_.contains(node); }

  std::optional<client::Client> connect(int node, std::chrono::milliseconds patience) const;
  std::string endpoint(int node) const { return network_.address(node) + ":9090"; }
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
  void configure(int node, const std::string& more);
  std::string filler_of(int node) const { return data_of(node) + "/filler"; }
  std::string clock_file(int node) const { return directory_of(node) + "/clock"; }
  std::string directory_of(int node) const { return directory_.path() + "/" + name(node); }

  Network& network_;
  const int count_;
  const std::string strategy_;
  const std::string options_;
  const std::string sections_;
  std::vector<engine::testing::SmallDisk> disks_;
  engine::testing::TemporaryDirectory directory_;
  std::map<int, std::unique_ptr<host::testing::NodeProcess>> processes_;
  std::map<int, std::string> earlier_logs_;
  std::vector<std::unique_ptr<SlowDisk>> slow_disks_;
};

}  // namespace kvhost::testing
