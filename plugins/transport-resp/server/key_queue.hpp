// Who may read, change and write a key now: commands that do so queue up per key, so that they do
// not undo each other's work over and over. Other writers are found out by conditions. Who fails by
// them again and again holds the key: then blind writes, which take no turns, wait, too.
//
// Threads:   any.
// Lifetime:  a waiting task is posted to its mailbox when its turn has come; it must release. One
//            that waits for a held key is posted when nobody holds it, and has nothing to release.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "kvhost/assert.hpp"
#include "session/mailbox.hpp"

namespace kvhost::resp {

class KeyQueue {
 public:
  // A key as the queue knows it. Two keys with one hash merely wait for each other.
  static uint64_t hash(uint32_t space, std::string_view key) {
    return std::hash<std::string_view>()(key) + 0x9E3779B97F4A7C15u * (space + 1);
  }

  // True when it is the caller's turn at once; else the task is posted when it is.
  bool acquire(uint64_t key, Task& task, Mailbox& mailbox) {
    Shard& shard = shard_of(key);
    const std::lock_guard lock(shard.mutex);
    const auto [turn, is_new] = shard.turns.try_emplace(key);
    if (is_new) return true;
    turn->second.waiting.push_back({&task, &mailbox});
    return false;
  }
  // The answer may be outdated when the caller gets it.
  bool is_taken(uint64_t key) {
    Shard& shard = shard_of(key);
    const std::lock_guard lock(shard.mutex);
    return shard.turns.contains(key);
  }
  void release(uint64_t key) {
    Shard& shard = shard_of(key);
    std::vector<Waiter> woken;
    {
      const std::lock_guard lock(shard.mutex);
      const auto found = shard.turns.find(key);
      KVHOST_ASSERT(found != shard.turns.end(), "a key is released without having been acquired");
      Turn& turn = found->second;
      if (std::exchange(turn.is_held, false)) held_.fetch_sub(1, std::memory_order_relaxed);
      woken.swap(turn.blind);
      if (turn.waiting.empty()) {
        shard.turns.erase(found);
      } else {
        woken.push_back(turn.waiting.front());
        turn.waiting.pop_front();
      }
    }
    for (const Waiter& waiter : woken) waiter.mailbox->post(*waiter.task);
  }

  // Whose turn it is keeps blind writes away until release(). Those that are on their way may still
  // come.
  void hold(uint64_t key) {
    Shard& shard = shard_of(key);
    const std::lock_guard lock(shard.mutex);
    const auto found = shard.turns.find(key);
    KVHOST_ASSERT(found != shard.turns.end(), "a key is reserved outside its turn");
    if (std::exchange(found->second.is_held, true)) return;
    held_.fetch_add(1, std::memory_order_relaxed);
  }
  // What every blind write asks first. Who sees a moment's old answer disturbs, and harms nothing.
  bool any_held() const { return held_.load(std::memory_order_relaxed) != 0; }
  // False when nobody holds the key; else the task is posted when that is so.
  bool wait_while_held(uint64_t key, Task& task, Mailbox& mailbox) {
    Shard& shard = shard_of(key);
    const std::lock_guard lock(shard.mutex);
    const auto found = shard.turns.find(key);
    if (found == shard.turns.end() || !found->second.is_held) return false;
    found->second.blind.push_back({&task, &mailbox});
    return true;
  }

 private:
  struct Waiter {
    Task* task = nullptr;
    Mailbox* mailbox = nullptr;
  };
  struct Turn {
    std::deque<Waiter> waiting;
    std::vector<Waiter> blind;  // writes that wait until it is not held
    bool is_held = false;
  };
  struct alignas(64) Shard {
    std::mutex mutex;
    std::unordered_map<uint64_t, Turn> turns;
  };
  Shard& shard_of(uint64_t key) { return shards_[key >> 58]; }

  alignas(64) std::atomic<uint32_t> held_{0};
  std::array<Shard, 64> shards_;
};

}  // namespace kvhost::resp
