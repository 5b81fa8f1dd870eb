// Nodes of kvhost under either strategy, as processes on loopback addresses of their own, so that
// several tests can run concurrently, or on machines that the test provides.
//
// Threads:   one; clients may be used by others.
// Lifetime:  the destructor kills what still runs and removes the data.
#pragma once

#include <chrono>
#include <csignal>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/node_process.hpp"
#include "kvhost/client/client.hpp"
#include "support/temporary_directory.hpp"

namespace kvhost::testing {

// Waits until `is` holds, for a minute at most.
bool eventually(const std::function<bool()>& is);

enum class Strategy { kRaft, kLeaderFollower };

// Where a node runs, such as a network namespace with a disk of its own.
struct NodeMachine {
  std::string address;
  std::string data_dir;
  std::vector<std::string> wrapper;  // a command that executes its arguments there
  std::string sections;              // further sections of the node's configuration
};

class ProcessCluster {
 public:
  // node1 … nodeN, written but not started. `options` are lines of [replication.options].
  ProcessCluster(Strategy strategy, int nodes, std::string options = "");
  // One node on each machine.
  ProcessCluster(Strategy strategy, const std::vector<NodeMachine>& machines, std::string options);
  ~ProcessCluster();
  ProcessCluster(const ProcessCluster&) = delete;
  ProcessCluster& operator=(const ProcessCluster&) = delete;

  // Another node, which knows the others. `more` are further lines of [replication.options].
  std::string add_node(const std::string& more = "");
  void write_config(const std::string& name, const std::string& more = "",
                    const std::string& cluster_id = "test", const std::string& node_id = "");
  void start(const std::string& name);
  // Returns how the node ended, if it did not become ready.
  std::optional<host::testing::Finished> try_start(const std::string& name);
  void start_all();
  host::testing::Finished kill(const std::string& name, int signal_number = SIGKILL);
  void signal(const std::string& name, int number);
  // SIGTERM; the exit code.
  int stop(const std::string& name);
  bool runs(const std::string& name) const { return processes_.contains(name); }
  pid_t process_id(const std::string& name) const { return processes_.at(name)->id(); }
  // Starts a node that is expected to end by itself.
  host::testing::Finished run(const std::string& name);
  void wipe(const std::string& name);
  std::string data_dir(const std::string& name) const;
  std::string config_path(const std::string& name) const;
  std::string directory_of(const std::string& name) const;
  std::string log(const std::string& name) const;
  // Waits until the node has logged `text`.
  bool logs(const std::string& name, const std::string& text) const;

  const std::vector<std::string>& names() const { return names_; }
  std::string address(const std::string& name) const;
  std::string peer_address(const std::string& name) const { return address(name) + ":7400"; }
  std::string tcp_address(const std::string& name) const { return address(name) + ":7401"; }

  // A new connection to one node; none when it does not answer.
  std::optional<client::Client> connect(
      const std::string& name, std::chrono::milliseconds patience = std::chrono::seconds(5)) const;
  // Fails the test when it does not come to be within a minute.
  void put(const std::string& name, const std::string& key, const std::string& value);
  std::string get(const std::string& name, const std::string& key);
  bool takes_writes(const std::string& name);
  std::string command(const std::string& name, const std::string& command,
                      const std::string& arguments);
  // The strategy's status; empty when the node does not answer.
  std::string status(const std::string& name);
  // One that all reachable nodes would name; waits for it.
  std::string leader();
  std::string follower();
  // Waits until all running nodes have the same digest of their state.
  bool digests_agree();

 private:
  NodeMachine machine_of(const std::string& name) const;

  engine::testing::TemporaryDirectory directory_;
  const Strategy strategy_;
  const std::string options_;
  std::string network_;
  int first_host_ = 0;
  std::vector<std::string> names_;
  std::map<std::string, NodeMachine> machines_;
  std::map<std::string, std::unique_ptr<host::testing::NodeProcess>> processes_;
};

// The member of a JSON object, as text without quotes; found by its first mention.
std::string member_of(const std::string& json, const std::string& key);

}  // namespace kvhost::testing
