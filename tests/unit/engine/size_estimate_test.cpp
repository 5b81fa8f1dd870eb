// The estimated size of a range, with even and uneven values. Each case prints its error.
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <numeric>
#include <random>

#include "engine_story.hpp"

namespace kvhost::engine::testing {
namespace {

struct ValueShape {
  const char* name;
  std::size_t (*size)(std::mt19937_64& random);
  bool is_compressible;
  double tolerance;
};

std::size_t rarely_large(std::mt19937_64& random) { return random() % 2000 == 0 ? 256 << 10 : 100; }

std::size_t log_normal(std::mt19937_64& random) {
  return static_cast<std::size_t>(std::min(1e6, std::lognormal_distribution(4.0, 1.8)(random)));
}

}  // namespace

TEST_CASE("the estimate of the bytes holds with uneven values, overwrites and deletes") {
  const ValueShape shape = GENERATE(
      ValueShape{"equal", [](std::mt19937_64&) { return std::size_t{100}; }, false, 0.08},
      ValueShape{"log-normal", &log_normal, false, 0.08},
      ValueShape{"rarely large", &rarely_large, false, 0.08},
      // The stored size of a block says little about such values, so few of them are drawn.
      ValueShape{"rarely large and compressible", &rarely_large, true, 0.15});
  Options options = small_options();
  options.memtable_size = 4 << 20;
  options.compression = Codec::kLz4;
  options.wal_sync = WalSync::kOff;
  Story story(options);
  std::mt19937_64 random(GENERATE(1, 2));
  std::string noise(std::size_t{2} << 20, 0);
  std::ranges::generate(noise, [&] { return static_cast<char>(random()); });
  const auto key_of = [](std::size_t number) {
    return "shop/" + std::to_string(1'000'000 + number);
  };
  std::vector<uint64_t> bytes(150'000);
  for (int round = 0; round < 200; ++round) {
    WriteBatch batch;
    for (int i = 0; i < 1000; ++i) {
      const std::size_t number = random() % bytes.size();
      const std::size_t size = shape.size(random);
      const std::string value = shape.is_compressible && size > 100
                                    ? std::string(size, 'v')
                                    : noise.substr(random() % (1 << 20), size);
      const bool is_put = random() % 8 != 0;
      is_put ? batch.put(0, key_of(number), value) : batch.erase(0, key_of(number));
      bytes[number] = is_put ? key_of(number).size() + size : 0;
    }
    batch.put(0, "other/" + std::to_string(round), noise.substr(0, 10'000));
    story.write(batch);
  }
  story.erase_range(key_of(10'000), key_of(30'000));
  std::fill(bytes.begin() + 10'000, bytes.begin() + 30'000, 0);
  const auto live = static_cast<double>(std::reduce(bytes.begin(), bytes.end()));
  const KeyEstimate estimate = *story.engine().estimate_bytes({0, "shop/", "shop0"});
  const double error = static_cast<double>(estimate.bytes) / live - 1;
  std::printf("%s values: %+.1f %%\n", shape.name, 100 * error);
  CHECK_FALSE(estimate.is_exact);
  CHECK(std::abs(error) < shape.tolerance);
  CHECK(story.engine().estimate_bytes({0, key_of(0), key_of(9'000)})->bytes ==
        std::reduce(bytes.begin(), bytes.begin() + 9'000));
}

TEST_CASE("the estimate of the bytes finds a large value that an older version follows") {
  Options options = small_options();
  options.memtable_size = 32 << 20;
  options.wal_sync = WalSync::kOff;
  Story story(options);
  std::mt19937_64 random(1);
  const auto noise = [&](std::size_t size) {
    std::string text(size, 0);
    std::ranges::generate(text, [&] { return static_cast<char>(random()); });
    return text;
  };
  WriteBatch batch;
  for (int i = 0; i < 20'000; ++i) batch.put(0, std::to_string(10'000 + i), noise(95));
  story.write(batch);
  const auto keeps_old_versions = story.engine().snapshot();
  for (int i = 0; i < 5; ++i) story.put(std::to_string(10'000 + 4'000 * i), noise(8 << 20));
  story.flush();
  CHECK(story.engine().estimate_bytes({})->bytes == Approx(2e6 + (40 << 20)).epsilon(0.05));
}

TEST_CASE("the estimates do not walk over deleted keys for each sample") {
  Options options = small_options();
  options.memtable_size = 4 << 20;
  options.wal_sync = WalSync::kOff;
  Story story(options);
  for (int first = 100'000; first < 142'000; first += 1000) {
    WriteBatch batch;
    for (int i = first; i < first + 1000; ++i)
      batch.put(0, std::to_string(i), std::string(94, 'v'));
    story.write(batch);
  }
  const auto keeps_deleted_keys = story.engine().snapshot();
  WriteBatch deletes;
  for (int i = 100'000; i < 130'000; ++i) deletes.erase(0, std::to_string(i));
  story.write(deletes);
  story.flush();
  // The tables have about 1,200 blocks.
  story.faults.fail("read *.sst nth=100000 always EIO");
  const auto keys = story.engine().estimate_keys({});
  const auto bytes = story.engine().estimate_bytes({});
  REQUIRE(story.faults.faults() == 0);
  CHECK(keys->keys == Approx(12'000).epsilon(0.1));
  CHECK(bytes->bytes == Approx(1'200'000).epsilon(0.1));
}

}  // namespace kvhost::engine::testing
