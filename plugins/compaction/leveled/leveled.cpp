// The policy `leveled` as a plugin: the decision itself is the SDK's (kvhost/policy/leveled.hpp),
// which is also the engine's fallback.
#include <kvhost/plugin.hpp>
#include <kvhost/policy/leveled.hpp>
#include <memory>
#include <utility>

namespace {

class Leveled final : public kvhost::LeveledPolicy {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::integer("level0_trigger", 4)
          .min(1)
          .max(64)
          .unit("runs")
          .doc("the number of runs in level 0 that triggers a merge into level 1"),
      kvhost::size("level_base", "256MiB")
          .min("1MiB")
          .max("1TiB")
          .doc("the target size of the first level below level 0"),
      kvhost::integer("fanout", 10)
          .min(2)
          .max(100)
          .doc("each level is this many times larger than the one above"),
      kvhost::size("target_file", "64MiB")
          .min("64KiB")
          .max("4GiB")
          .doc("the target size of each output file"),
      kvhost::duration("expiry_lag", "168h")
          .min("1s")
          .max("8760h")
          .doc("the longest time that an expired record stays in its file. The "
               "file is rewritten earlier if a quarter of it has expired"),
      kvhost::duration("burst", "30s")
          .min("0s")
          .max("1h")
          .doc("how long a write burst can postpone merging level 0. The merge starts earlier if "
               "level 0 would outgrow the lower levels; 0s disables the delay"),
      kvhost::choice("last_level_compression", "default", "default", "zstd")
          .doc("zstd compresses the last level, which holds most of the data, with Zstandard "
               "instead of [engine] compression"));

  using LeveledPolicy::LeveledPolicy;

  static kvhost::Result<std::unique_ptr<Leveled>> create(kvhost::Context&,
                                                         const kvhost::Config& config) {
    kvhost::LeveledOptions options;
    options.level0_trigger = static_cast<uint32_t>(config.integer("level0_trigger"));
    options.level_base_bytes = config.bytes("level_base");
    options.fanout = static_cast<uint32_t>(config.integer("fanout"));
    options.target_file_bytes = config.bytes("target_file");
    options.expiry_lag_ms =
        static_cast<uint64_t>(config.duration("expiry_lag").count()) / 1'000'000;
    options.burst_seconds = static_cast<uint32_t>(config.duration("burst").count() / 1'000'000'000);
    if (config.string("last_level_compression") == "zstd")
      options.last_level_codec = kvhost::Codec::kZstd;
    if (options.target_file_bytes > options.level_base_bytes) {
      return config.fail("target_file", "must not exceed level_base");
    }
    return std::make_unique<Leveled>(options);
  }
};

}  // namespace

KVHOST_PLUGIN("org.kvhost.leveled", KVHOST_VERSION,
              kvhost::compaction<Leveled>("leveled",
                                          "leveled compaction: one sorted run per level"));
