// Limits how many operations and bytes each user writes in a second, with token buckets that hold
// one second's allowance.
//
// Threads:   any.
// Errors:    OVERLOADED names the user and the limit.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kvhost/filter.hpp"

namespace kvhost::quota {

// The name of the rule for each user who has no rule of their own.
inline constexpr std::string_view kAnyUser = "*";
// The defaults of the options. No node reaches them, so they are not shown as limits.
inline constexpr uint64_t kUnlimitedWrites = 1'000'000'000;
inline constexpr uint64_t kUnlimitedBytes = uint64_t{1} << 40;

struct UserRate {
  std::string user;
  uint64_t writes_per_second = kUnlimitedWrites;
  uint64_t bytes_per_second = kUnlimitedBytes;
};

class RateLimits {
 public:
  // The users under kAnyUser that have buckets of their own. Any further ones share one pair.
  static constexpr std::size_t kMostTrackedUsers = 4'096;

  // The users must differ.
  explicit RateLimits(const std::vector<UserRate>& rates);

  // Charges the write to its user, unless it is refused.
  Status admit(const FilteredWrite& write);
  bool names(std::string_view user) const { return rules_.find(user) != rules_.end(); }
  // The use is that of the last whole second, or the unpaid rest of a large write. For kAnyUser, it
  // is that of the busiest user.
  void report(uint64_t now_ns, std::vector<FilterLimit>& out) const;

 private:
  using Amounts = std::array<uint64_t, 2>;  // operations and bytes

  struct Buckets {
    std::array<double, 2> drawn{};  // how far each bucket is from full; above its size, a debt
    uint64_t updated_ns = 0;
    Amounts in_this_second{};  // the second of `updated_ns`
    Amounts in_previous_second{};

    void advance(const Amounts& rates, uint64_t now_ns);
    Amounts use(const Amounts& rates, uint64_t now_ns) const;
  };
  struct NameHash {
    using is_transparent = void;
    std::size_t operator()(std::string_view name) const {
      return std::hash<std::string_view>()(name);
    }
  };
  template <typename T>
  using ByName = std::unordered_map<std::string, T, NameHash, std::equal_to<>>;

  struct Rule {
    Amounts rates{};
    mutable std::mutex mutex;
    Buckets own;  // under kAnyUser, for clients without a login and for the untracked users
    ByName<Buckets> tracked;
    uint64_t next_sweep_ns = 0;

    Buckets& track(std::string_view user, uint64_t now_ns);
  };

  std::vector<std::string> names_;  // in the order of the configuration
  ByName<Rule> rules_;
  Rule* any_user_ = nullptr;
};

}  // namespace kvhost::quota
