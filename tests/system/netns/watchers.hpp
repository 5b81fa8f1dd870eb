// One watcher for each node, which resumes on other nodes, and a comparison of their events with
// the writes that the clients made.
//
// Threads:   note_*() on any thread; the other methods on one.
#pragma once

#include <atomic>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "nodes.hpp"

namespace kvhost::testing {

class Watchers {
 public:
  // A key and its value, or nothing for a delete.
  using Write = std::pair<std::string, std::optional<std::string>>;

  // What one watch delivered. After COMPACTED, its watcher starts another.
  struct Stretch {
    uint64_t from = 0;
    uint64_t to = 0;
    std::map<uint64_t, Write> events;
  };

  explicit Watchers(Nodes& nodes) : nodes_(nodes) {}
  ~Watchers() { join(0); }
  Watchers(const Watchers&) = delete;
  Watchers& operator=(const Watchers&) = delete;

  void start();
  void note_attempt(const Write& write);
  void note_acknowledged(const Write& write, uint64_t version);
  // Adds a watch of another client to the comparison.
  void note_stretch(Stretch stretch);
  // Waits until the watchers have passed the last acknowledged write. Returns the first violation.
  std::string finish();
  std::size_t events() const;
  std::size_t watches() const { return stretches_.size(); }

 private:
  void run(int home);
  void follow(client::Watch& watch);
  bool is_over(uint64_t version) const;
  void join(uint64_t last_version);

  Nodes& nodes_;
  std::vector<std::thread> threads_;
  std::atomic<uint64_t> last_version_{UINT64_MAX};
  std::atomic<std::chrono::steady_clock::time_point> limit_{
      std::chrono::steady_clock::time_point::max()};
  std::mutex mutex_;
  std::set<Write> attempts_;
  std::map<uint64_t, Write> history_;
  std::list<Stretch> stretches_;
  std::string violation_;
};

}  // namespace kvhost::testing
