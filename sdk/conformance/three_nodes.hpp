// Three nodes of a strategy, each in a process of its own, on a network that can be cut.
//
// Threads:   as node_process.hpp.
#pragma once

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "cut_network.hpp"
#include "kvhost/size_text.hpp"
#include "node_process.hpp"
#include "single_node.hpp"

namespace kvhost::conformance {

inline constexpr std::size_t kNodes = 3;

class Cluster {
  using Clock = std::chrono::steady_clock;
  using milliseconds = std::chrono::milliseconds;
  using seconds = std::chrono::seconds;

 public:
  Cluster(const Subject& subject, Report& report) : report_(report), network_(kNodes) {
    for (std::size_t i = 0; i < kNodes; ++i) {
      nodes_.push_back(std::make_unique<NodeProcess>(subject, name_of(i)));
    }
  }
  // False, and told, when the component is one node by itself.
  bool has_peers() {
    convention_ = node(0).convention();
    if (!convention_.why_not.empty()) report_.skip(convention_.why_not);
    return convention_.why_not.empty();
  }
  static std::string name_of(std::size_t node) { return "node" + std::to_string(node + 1); }
  NodeProcess& node(std::size_t i) { return *nodes_[i]; }
  CutNetwork& network() { return network_; }

  // Starts the first `count` nodes.
  bool start(std::size_t count = kNodes) {
    if (!report_.expect(network_.is_made(),
                        "could not allocate ports for the test network; check that 127.0.0.1 is "
                        "up, and that the limit on open files is not reached")) {
      return false;
    }
    std::vector<pid_t> processes;
    for (std::size_t i = 0; i < kNodes; ++i) {
      introduce(i);
      processes.push_back(node(i).process());
    }
    network_.start(processes);
    return start_nodes(0, count);
  }
  // A node that runs is restarted, and loses its state but not its log.
  bool start_nodes(std::size_t first, std::size_t end) {
    for (std::size_t i = first; i < end; ++i) node(i).begin_start();
    for (std::size_t i = first; i < end; ++i) {
      const Status started = node(i).started();
      if (!report_.expect(started.is_ok(),
                          name_of(i) + " failed to start: " + started.to_string())) {
        return false;
      }
    }
    return true;
  }
  // Proposes on each of `where` in turn until one accepts; its number, or kNodes.
  std::size_t accepting(const std::vector<std::size_t>& where, const std::string& name,
                        seconds patience) {
    const auto end = Clock::now() + patience;
    for (int attempt = 0; Clock::now() < end; ++attempt) {
      for (const std::size_t i : where) {
        if (propose(i, name + "-" + std::to_string(attempt) + "-at-" + name_of(i), seconds(2))) {
          return i;
        }
      }
      pause_ms(100);
    }
    return kNodes;
  }
  // True when it was acknowledged.
  bool propose(std::size_t i, const std::string& batch, milliseconds limit) {
    const auto proposed = node(i).propose(batch, limit);
    report_.expect(proposed.completions <= 1,
                   "\"" + batch + "\" was completed " + count_text(proposed.completions, "time"));
    if (proposed.status.is_ok()) {
      acknowledged_.push_back(batch);
      last_index_ = std::max(last_index_, proposed.index);
    } else if (promises_no_effect(proposed.status)) {
      refused_.insert(batch);
    }
    return proposed.status.is_ok();
  }
  uint64_t last_index() const { return last_index_; }
  std::size_t acknowledged() const { return acknowledged_.size(); }

  // All nodes come to have applied the same, and it is what was promised.
  void expect_agreement() {
    const auto end = Clock::now() + seconds(30);
    std::vector<std::string> one = node(0).applied();
    const auto agree = [&] {
      one = node(0).applied();
      for (std::size_t i = 1; i < kNodes; ++i) {
        if (node(i).applied() != one) return false;
      }
      return std::all_of(acknowledged_.begin(), acknowledged_.end(), [&](const auto& batch) {
        return std::find(one.begin(), one.end(), batch) != one.end();
      });
    };
    while (!agree() && Clock::now() < end) pause_ms(200);
    for (std::size_t i = 0; i < kNodes; ++i) judge(i, node(i).applied(), one);
  }
  void stop() {
    for (auto& node : nodes_) {
      report_.expect(node->stop().empty(), node->id() + " did not stop within 30 s");
    }
  }

 private:
  // Where it listens, and where the others are.
  void introduce(std::size_t i) {
    node(i).set_option("listen", network_.inner_address(i));
    if (convention_.has_address) node(i).set_option("address", network_.outer_address(i));
    std::size_t place = 0;
    for (std::size_t other = 0; other < kNodes; ++other) {
      if (other == i) continue;
      const std::string peer = "peers[" + std::to_string(place++) + "]";
      node(i).set_option(peer + ".id", name_of(other));
      node(i).set_option(peer + ".address", network_.outer_address(other));
    }
  }
  void judge(std::size_t i, const std::vector<std::string>& applied,
             const std::vector<std::string>& one) {
    const std::string who = name_of(i);
    const std::string opening = who + ": \"";
    const auto faults = node(i).faults();
    report_.expect(faults.empty(), who + ": " + faults);
    report_.expect(applied == one, who + " has applied " +
                                       count_text(applied.size(), "batch", "batches") +
                                       " that differ from the " + std::to_string(one.size()) +
                                       " on node1, 30 s after all nodes were connected");
    for (const auto& batch : acknowledged_) {
      const auto count = std::count(applied.begin(), applied.end(), batch);
      if (!report_.expect(count == 1, opening + batch + "\" was acknowledged but was applied " +
                                          count_text(count, "time"))) {
        break;
      }
    }
    for (const auto& batch : applied) {
      report_.expect(!refused_.contains(batch),
                     opening + batch + "\" was reported as not executed, but was applied");
    }
  }

  Report& report_;
  CutNetwork network_;
  std::vector<std::unique_ptr<NodeProcess>> nodes_;
  NodeProcess::Convention convention_;
  std::vector<std::string> acknowledged_;
  std::set<std::string> refused_;
  uint64_t last_index_ = 0;
};

}  // namespace kvhost::conformance
