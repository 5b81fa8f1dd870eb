// The filter quota: limits the bytes under prefixes and the write rates of users.
#define KVHOST_PLUGIN_REQUIRES_MINOR 3
#include "kvhost/plugin.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>

#include "rate_limits.hpp"
#include "size_limits.hpp"
#include "size_meter.hpp"

namespace kvhost::quota {
namespace {

Result<std::vector<PrefixSize>> read_prefixes(const Config& config, uint64_t max_key_bytes) {
  std::vector<PrefixSize> all;
  for (std::size_t i = 0; i < config.count("prefixes"); ++i) {
    const std::string at = Config::element("prefixes", i) + ".";
    PrefixSize next{static_cast<uint32_t>(config.integer(at + "space")),
                    config.string(at + "prefix"), config.bytes(at + "max_size")};
    if (next.prefix.size() > max_key_bytes) {
      return config.fail(at + "prefix", "is longer than any key");
    }
    for (const PrefixSize& other : all) {
      if (!other.contains(next.space, next.prefix) && !next.contains(other.space, other.prefix)) {
        continue;
      }
      return config.fail(at + "prefix", next.describe() + " overlaps " + other.describe() +
                                            ". To apply both limits, put one of them into a second "
                                            "[[filter]] section");
    }
    all.push_back(std::move(next));
  }
  return all;
}

Result<std::vector<UserRate>> read_users(const Config& config) {
  std::vector<UserRate> all;
  for (std::size_t i = 0; i < config.count("users"); ++i) {
    const std::string at = Config::element("users", i) + ".";
    UserRate next{config.string(at + "user"),
                  static_cast<uint64_t>(config.integer(at + "writes_per_second")),
                  config.bytes(at + "write_rate")};
    if (next.user.empty()) {
      return config.fail(at + "user", "must be the name of a user, or \"*\" for each other user");
    }
    if (std::ranges::count(all, next.user, &UserRate::user) != 0) {
      return config.fail(at + "user", "\"" + next.user + "\" is listed twice");
    }
    if (next.writes_per_second == kUnlimitedWrites && next.bytes_per_second == kUnlimitedBytes) {
      return config.fail(at + "user", "\"" + next.user +
                                          "\" has no limit. Set writes_per_second, write_rate or "
                                          "both below their defaults");
    }
    all.push_back(std::move(next));
  }
  return all;
}

class QuotaFilter final : public WriteFilter {
 public:
  static constexpr auto kPrefixMembers = options(
      string("prefix").required().doc("the beginning of the keys; \"\" means all keys"),
      size("max_size", {}).required().min("1B").doc("the limit for these keys and their values"),
      integer("space", 0)
          .min(0)
          .max(15)
          .doc("the key space, which Redis clients call the database"));
  static constexpr auto kUserMembers = options(
      string("user").required().doc(
          "the user's name; \"*\" means each other user, or all clients together without logins"),
      integer("writes_per_second", kUnlimitedWrites)
          .min(1)
          .max(kUnlimitedWrites)
          .doc("the limit for operations other than deletes; the default sets no limit"),
      size("write_rate", "1TiB")
          .min("1B")
          .max("1TiB")
          .doc("the limit for their keys and values in a second; the default sets no limit"));
  static constexpr auto kOptions =
      options(tables("prefixes", kPrefixMembers).reloadable().doc("the limits of stored bytes"),
              tables("users", kUserMembers).reloadable().doc("the limits of write rates"),
              duration("measure_interval", "10s")
                  .min("10ms")
                  .max("24h")
                  .reloadable()
                  .doc("the shortest pause between two measurements of the prefixes"));

  static Result<std::unique_ptr<QuotaFilter>> create(Context& context, const Config& config) {
    KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
    auto prefixes = read_prefixes(config, context.node().max_key_bytes);
    KVHOST_TRY_ASSIGN(const auto users, read_users(config));
    KVHOST_TRY(prefixes.status());
    if (prefixes->empty() && users.empty()) {
      context.log().warning(
          "nothing is limited, because the options list neither prefixes nor users");
    }
    for (const PrefixSize& one : *prefixes) {
      if (!one.prefix.ends_with('*')) continue;
      context.log().warning(one.describe() +
                            " matches only keys that have this \"*\", which is not a wildcard");
    }
    return std::make_unique<QuotaFilter>(store, context.log(), std::move(*prefixes), users,
                                         config.duration("measure_interval"));
  }
  QuotaFilter(Store store, Log log, std::vector<PrefixSize> prefixes,
              const std::vector<UserRate>& users, std::chrono::nanoseconds interval)
      : log_(log),
        rates_(users),
        sizes_(std::move(prefixes)),
        meter_(store, log, sizes_, interval) {}

  Status start() override { return meter_.start(); }
  void stop(Deadline /*deadline*/) override { meter_.stop(); }

  Status check_write(const FilteredWrite& write) override {
    // An administrator must be able to repair the data, whatever the tenants have done.
    if (write.has_role("root")) {
      warn_if_limited(write.user());
      return {};
    }
    // The rate comes first, so that it also slows a client that keeps writing to a full prefix.
    KVHOST_TRY(rates_.admit(write));
    return sizes_.admit(write);
  }
  std::vector<FilterLimit> limits() const override {
    std::vector<FilterLimit> all;
    sizes_.report(all);
    const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
    rates_.report(static_cast<uint64_t>(now.count()), all);
    return all;
  }

 private:
  // Only a login shows a user's roles, so the options cannot be checked for this.
  void warn_if_limited(std::string_view user) {
    if (has_warned_ || !rates_.names(user) || has_warned_.exchange(true)) return;
    log_.warning("the limit of the user \"" + std::string(user) +
                 "\" has no effect, because that user has the role root");
  }

  const Log log_;
  std::atomic<bool> has_warned_{false};
  RateLimits rates_;
  SizeLimits sizes_;
  SizeMeter meter_;
};

}  // namespace
}  // namespace kvhost::quota

KVHOST_PLUGIN("org.kvhost.filter-quota", KVHOST_VERSION,
              kvhost::filter<kvhost::quota::QuotaFilter>(
                  "quota", "limits the bytes under prefixes and the write rates of users"));
