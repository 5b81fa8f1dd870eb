// The policy `tiered` as a plugin: the decision itself is the SDK's (kvhost/policy/tiered.hpp).
#include <kvhost/plugin.hpp>
#include <kvhost/policy/tiered.hpp>
#include <memory>

namespace {

class Tiered final : public kvhost::TieredPolicy {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::integer("fanout", 4)
          .min(2)
          .max(16)
          .unit("runs")
          .doc("the number of runs of similar size that are merged at a time"),
      kvhost::integer("size_ratio", 50)
          .min(0)
          .max(1000)
          .unit("percent")
          .doc("a run joins a merge if it is at most this many percent larger than the largest "
               "newer run in that merge"),
      kvhost::integer("max_space", 200)
          .min(1)
          .max(10000)
          .unit("percent")
          .doc("merge all runs when the newer runs exceed this percentage of the oldest run"),
      kvhost::integer("max_runs", 12)
          .min(2)
          .max(200)
          .unit("runs")
          .doc("merge runs regardless of their sizes when there are more than this many"),
      kvhost::size("target_file", "64MiB")
          .min("64KiB")
          .max("4GiB")
          .doc("the target size of each output file"),
      kvhost::duration("expiry_lag", "168h")
          .min("1s")
          .max("8760h")
          .doc("the longest time that an expired record stays in its file. The "
               "file is rewritten earlier if a quarter of it has expired"));

  using TieredPolicy::TieredPolicy;

  static kvhost::Result<std::unique_ptr<Tiered>> create(kvhost::Context&,
                                                        const kvhost::Config& config) {
    kvhost::TieredOptions options;
    options.fanout = static_cast<uint32_t>(config.integer("fanout"));
    options.size_ratio_percent = static_cast<uint32_t>(config.integer("size_ratio"));
    options.max_space_percent = static_cast<uint32_t>(config.integer("max_space"));
    options.max_runs = static_cast<uint32_t>(config.integer("max_runs"));
    options.target_file_bytes = config.bytes("target_file");
    options.expiry_lag_ms =
        static_cast<uint64_t>(config.duration("expiry_lag").count()) / 1'000'000;
    if (options.max_runs < options.fanout) {
      return config.fail("max_runs", "must be at least fanout");
    }
    return std::make_unique<Tiered>(options);
  }
};

}  // namespace

KVHOST_PLUGIN("org.kvhost.tiered", KVHOST_VERSION,
              kvhost::compaction<Tiered>(
                  "tiered", "tiered compaction: merges several runs of similar size at a time"));
