#include "engine/statistics_counters.hpp"

namespace kvhost::engine {

namespace {

std::size_t shard_of_this_thread() {
  static std::atomic<std::size_t> next{0};
  thread_local const std::size_t mine = next.fetch_add(1, std::memory_order_relaxed);
  return mine % StatisticsCounters::kShards;
}

}  // namespace

ReadCounters& StatisticsCounters::reads() { return read_shards_[shard_of_this_thread()]; }

void StatisticsCounters::add_reads(Statistics& into) const {
  for (const ReadCounters& shard : read_shards_) {
    into.gets += shard.gets.load(std::memory_order_relaxed);
    into.get_hits += shard.get_hits.load(std::memory_order_relaxed);
    into.iterators += shard.iterators.load(std::memory_order_relaxed);
    into.filter_useful += shard.filter_useful.load(std::memory_order_relaxed);
    into.filter_passed += shard.filter_passed.load(std::memory_order_relaxed);
    into.filter_false_positives += shard.filter_false_positives.load(std::memory_order_relaxed);
  }
}

}  // namespace kvhost::engine
