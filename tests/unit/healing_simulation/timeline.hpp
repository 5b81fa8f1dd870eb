// Simulated time and chance, and the account of what has happened.
//
// Threads:   one. The same seed gives the same run.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <random>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "protocol/position.hpp"

namespace kvhost::simulation {

namespace lf = leader_follower;
using lf::kMillisecond;
using lf::kSecond;
using lf::Nanos;

class Timeline {
 public:
  Timeline(uint64_t seed, bool is_verbose) : random_(seed), is_verbose_(is_verbose) {}

  Nanos now() const { return now_; }
  void after(Nanos delay, std::function<void()> run) {
    events_.push_back({now_ + delay, ++order_, std::move(run)});
    std::ranges::push_heap(events_, is_later);
  }
  // Returns early if the story has ended.
  void run_for(Nanos time) {
    const Nanos end = now_ + time;
    while (!has_ended_ && !events_.empty() && events_.front().at <= end) {
      std::ranges::pop_heap(events_, is_later);
      const Event event = std::move(events_.back());
      events_.pop_back();
      now_ = event.at;
      event.run();
    }
    now_ = end;
  }

  uint64_t number() { return random_(); }
  uint64_t below(uint64_t limit) { return random_() % limit; }
  bool one_in(uint64_t cases) { return below(cases) == 0; }
  Nanos between(Nanos least, Nanos most) { return least + below(most - least + 1); }

  void narrate(const std::string& event) {
    if (has_ended_) return;
    story_ += "  " + std::to_string((now_ - kStart) / kMillisecond) + " ms: " + event + "\n";
  }
  // Adds a line of a node's log to a verbose story.
  void trace(const std::string& node, std::string_view line) {
    if (is_verbose_) narrate("    " + node + ": " + std::string(line));
  }
  const std::string& story() const { return story_; }

  // `problem` is empty if a known fault ends the story.
  void end(const std::string& problem) {
    if (has_ended_) return;
    narrate(problem_ = problem);
    has_ended_ = true;
  }
  bool has_ended() const { return has_ended_; }
  const std::string& problem() const { return problem_; }

 private:
  static constexpr Nanos kStart = 1000 * kSecond;
  struct Event {
    Nanos at = 0;
    uint64_t order = 0;
    std::function<void()> run;
  };
  static bool is_later(const Event& a, const Event& b) {
    return std::tie(a.at, a.order) > std::tie(b.at, b.order);
  }

  std::mt19937_64 random_;
  const bool is_verbose_;
  Nanos now_ = kStart;
  uint64_t order_ = 0;
  std::vector<Event> events_;
  std::string story_;
  std::string problem_;
  bool has_ended_ = false;
};

}  // namespace kvhost::simulation
