// How should one of many sorted numbers be found? A table has one for each of its blocks, and
// between two searches other memory is touched, as by a read that goes on to the block.
// Usage: bench_fence_search [numbers…]   (default 2000 16000 64000); prints ns per search, the
// median of the rounds; reading the clock is a part of it.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <vector>

#include "base/random.hpp"
#include "cpu_time.hpp"
#include "format/key_head.hpp"
#include "kvbench/sample_statistics.hpp"
#include "sstable/head_tree.hpp"

namespace kvhost::engine::bench {
namespace {

constexpr std::size_t kGroup = 16;  // searches between two looks at the clock
constexpr std::size_t kGroups = 10'000;
constexpr int kRounds = 9;
constexpr std::size_t kOtherMemory = std::size_t{200} << 20;

class Experiment {
 public:
  explicit Experiment(std::size_t count) : heads_(count), wanted_(kGroup * kGroups) {
    for (uint64_t& head : heads_) head = random_.below(UINT64_MAX);
    std::sort(heads_.begin(), heads_.end());
    for (uint64_t& one : wanted_) {
      const std::size_t place = random_.below(count);
      one = heads_[place];
      places_ += place;
    }
  }

  // `touched`: other lines of memory that are read before each group.
  void run(std::size_t touched) {
    const HeadTree tree(heads_);
    std::vector<double> plain_ns, tree_ns;
    for (int round = 0; round < kRounds; ++round) {
      plain_ns.push_back(measure(touched, [&](uint64_t head) {
        return heads_below(reinterpret_cast<const char*>(heads_.data()), heads_.size(), head);
      }));
      tree_ns.push_back(measure(touched, [&](uint64_t head) { return tree.count_below(head); }));
    }
    std::printf("%6zu numbers, %3zu other lines: binary search %5.1f ns   tree %5.1f ns\n",
                heads_.size(), touched, kvbench::median(plain_ns), kvbench::median(tree_ns));
  }

 private:
  template <typename Search>
  double measure(std::size_t touched, const Search& search) {
    double spent_ns = 0;
    std::size_t found = 0;
    for (std::size_t group = 0; group < kGroups; ++group) {
      for (std::size_t i = 0; i < touched; ++i) sum_ += other_[random_.below(other_.size())];
      const double start = thread_cpu_ns();
      for (std::size_t i = 0; i < kGroup; ++i) {
        found += search(wanted_[group * kGroup + i]);
      }
      spent_ns += thread_cpu_ns() - start;
    }
    if (found != places_) std::abort();
    return spent_ns / static_cast<double>(wanted_.size());
  }

  Random random_{3};
  std::vector<uint64_t> heads_;
  std::vector<uint64_t> wanted_;
  std::size_t places_ = 0;  // of those, added up
  std::vector<char> other_ = std::vector<char>(kOtherMemory, 1);
  long sum_ = 0;
};

}  // namespace
}  // namespace kvhost::engine::bench

int main(int argc, char** argv) {
  std::vector<std::size_t> counts{2000, 16'000, 64'000};
  if (argc > 1) counts.clear();
  for (int i = 1; i < argc; ++i) counts.push_back(std::strtoull(argv[i], nullptr, 10));
  for (const std::size_t count : counts) {
    kvhost::engine::bench::Experiment experiment(count);
    for (const std::size_t touched : {0, 100, 400}) experiment.run(touched);
  }
  return 0;
}
