#include "compaction/workloads.hpp"

#include <algorithm>
#include <cstring>
#include <random>

#include "kvhost/assert.hpp"

namespace kvhost::kvctl {
namespace {

// It uses only the raw output of the generator, which is the same in every standard library.
class WriteGenerator {
 public:
  WriteGenerator(const Workload& workload, uint64_t seed)
      : random_(seed),
        records_(std::max<uint64_t>(workload.bytes / kValueBytes, 16)),
        duration_ms_(workload.end_ms - workload.start_ms) {}

  // `kind` is an index into kWorkloadNames.
  void add(std::size_t kind, uint64_t now_ms, engine::WriteBatch& batch) {
    constexpr std::size_t kMix = kWorkloadNames.size() - 1;
    const uint64_t records = kind == kMix ? records_ / kMix : records_;
    if (kind == kMix) kind = random_() % kMix;
    if (kind == 0) {
      batch.put(0, key("user:", random_() % (records / 4)), value());
    } else if (kind == 1) {
      batch.put(0, key("event:", appended_++), value());
    } else if (kind == 2) {
      const uint64_t ttl_ms = duration_ms_ / 48 + random_() % (duration_ms_ * 11 / 48 + 1) + 1;
      const std::string session = key("session:", random_());
      batch.put(0, session, value(), engine::Expiry::at_ms(now_ms + ttl_ms));
    } else {
      batch.put(0, key("job:", queued_), value());
      if (++queued_ > records / 16) batch.erase(0, key("job:", queued_ - records / 16 - 1));
    }
  }

 private:
  static constexpr std::size_t kValueBytes = 400;

  static std::string key(const char* prefix, uint64_t number) {
    const std::string digits = std::to_string(number);
    return prefix + std::string(20 - digits.size(), '0') + digits;
  }

  std::string_view value() {
    for (std::size_t at = 0; at < kValueBytes; at += 8) {
      const uint64_t symbols = (random_() & 0x3F3F3F3F3F3F3F3F) + 0x3030303030303030;
      std::memcpy(&value_[at], &symbols, sizeof symbols);
    }
    return {value_.data(), value_.size()};
  }

  std::mt19937_64 random_;
  const uint64_t records_;
  const uint64_t duration_ms_;
  uint64_t appended_ = 0;
  uint64_t queued_ = 0;
  std::array<char, kValueBytes> value_{};
};

}  // namespace

Workload built_in_workload(std::string_view name, uint64_t bytes, uint64_t start_ms,
                           uint64_t duration_ms, uint64_t seed) {
  const auto kind =
      static_cast<std::size_t>(std::ranges::find(kWorkloadNames, name) - kWorkloadNames.begin());
  KVHOST_ASSERT(kind < kWorkloadNames.size(), "the caller checks the name of the workload");
  Workload workload{start_ms, start_ms + duration_ms, bytes};
  workload.play = [workload, kind, seed](const WriteSink& sink) -> Status {
    constexpr int kWritesPerBatch = 16;
    const double ms_per_byte = static_cast<double>(workload.end_ms - workload.start_ms) /
                               static_cast<double>(workload.bytes);
    WriteGenerator generator(workload, seed);
    engine::WriteBatch batch;
    for (uint64_t done = 0; done < workload.bytes; done += batch.bytes().size()) {
      const uint64_t now_ms =
          workload.start_ms + static_cast<uint64_t>(ms_per_byte * static_cast<double>(done));
      batch.clear();
      for (int i = 0; i < kWritesPerBatch; ++i) generator.add(kind, now_ms, batch);
      KVHOST_TRY(sink(now_ms, batch));
    }
    return {};
  };
  return workload;
}

}  // namespace kvhost::kvctl
