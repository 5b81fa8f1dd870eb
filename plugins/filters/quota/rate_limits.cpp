#include "rate_limits.hpp"

#include <algorithm>
#include <cmath>

#include "kvhost/assert.hpp"
#include "kvhost/retry_after.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::quota {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr std::size_t kWrites = 0;
constexpr std::size_t kBytes = 1;

Status rate_refusal(std::string_view user, std::size_t bucket, uint64_t rate, double wait_s) {
  const std::string who = user.empty() ? "the clients of this node have reached their"
                                       : "the user \"" + std::string(user) + "\" has reached its";
  const std::string limit = bucket == kWrites
                                ? count_text(rate, "write") + " a second (writes_per_second)"
                                : exact_size_text(rate) + " a second (write_rate)";
  const auto wait =
      std::chrono::ceil<std::chrono::milliseconds>(std::chrono::duration<double>(wait_s));
  const Status refusal(StatusCode::OVERLOADED,
                       who + " limit of " + limit + "; retry in " +
                           std::to_string(std::chrono::ceil<std::chrono::seconds>(wait).count()) +
                           " s");
  return with_retry_after(refusal, wait);
}

}  // namespace

void RateLimits::Buckets::advance(const Amounts& rates, uint64_t now_ns) {
  // Pipelined writes share one time, and another thread may have brought a later one.
  if (now_ns <= updated_ns) return;
  const double seconds = static_cast<double>(now_ns - updated_ns) / kSecondNs;
  for (const std::size_t i : {kWrites, kBytes}) {
    drawn[i] = std::max(0.0, drawn[i] - seconds * static_cast<double>(rates[i]));
  }
  if (const uint64_t age = now_ns / kSecondNs - updated_ns / kSecondNs; age != 0) {
    in_previous_second = age == 1 ? in_this_second : Amounts();
    in_this_second = {};
  }
  updated_ns = now_ns;
}

RateLimits::Amounts RateLimits::Buckets::use(const Amounts& rates, uint64_t now_ns) const {
  Buckets current = *this;
  current.advance(rates, now_ns);
  Amounts used = current.in_previous_second;
  for (const std::size_t i : {kWrites, kBytes}) {
    const auto owed = static_cast<uint64_t>(current.drawn[i]);
    if (owed > rates[i]) used[i] = std::max(used[i], owed);
  }
  return used;
}

RateLimits::Buckets& RateLimits::Rule::track(std::string_view user, uint64_t now_ns) {
  if (const auto found = tracked.find(user); found != tracked.end()) return found->second;
  if (tracked.size() == kMostTrackedUsers && now_ns >= next_sweep_ns) {
    next_sweep_ns = now_ns + kSecondNs;
    // Full buckets are the same as new ones, so forgetting them gives their user nothing.
    for (auto at = tracked.begin(); at != tracked.end();) {
      at->second.advance(rates, now_ns);
      const bool is_full = at->second.drawn == std::array<double, 2>{};
      at = is_full ? tracked.erase(at) : std::next(at);
    }
  }
  return tracked.size() == kMostTrackedUsers ? own : tracked[std::string(user)];
}

RateLimits::RateLimits(const std::vector<UserRate>& rates) {
  for (const UserRate& rate : rates) {
    names_.push_back(rate.user);
    Rule& rule = rules_[rate.user];
    rule.rates = {rate.writes_per_second, rate.bytes_per_second};
    if (rate.user == kAnyUser) any_user_ = &rule;
  }
  KVHOST_INVARIANT(rules_.size() == names_.size(), "two rate limits have the same user");
}

Status RateLimits::admit(const FilteredWrite& write) {
  const std::string_view user = write.user();
  const auto named = user.empty() ? rules_.end() : rules_.find(user);
  Rule* const rule = named != rules_.end() ? &named->second : any_user_;
  if (rule == nullptr) return {};
  Amounts cost{};
  for (const FilteredOp op : write) {
    if (op.is_delete()) continue;
    ++cost[kWrites];
    cost[kBytes] += op.key.size() + op.value.size();
  }
  std::unique_lock lock(rule->mutex);
  Buckets& buckets =
      rule == any_user_ && !user.empty() ? rule->track(user, write.received_ns()) : rule->own;
  buckets.advance(rule->rates, write.received_ns());
  for (const std::size_t i : {kWrites, kBytes}) {
    // A request that is larger than the bucket passes when the bucket is full, and leaves a debt.
    const uint64_t rate = rule->rates[i];
    const double missing = buckets.drawn[i] - static_cast<double>(rate - std::min(cost[i], rate));
    if (missing <= 0) continue;
    lock.unlock();
    return rate_refusal(user, i, rate, missing / static_cast<double>(rate));
  }
  for (const std::size_t i : {kWrites, kBytes}) {
    buckets.drawn[i] += static_cast<double>(cost[i]);
    buckets.in_this_second[i] += cost[i];
  }
  return {};
}

void RateLimits::report(uint64_t now_ns, std::vector<FilterLimit>& out) const {
  for (const std::string& name : names_) {
    const Rule& rule = rules_.at(name);
    std::unique_lock lock(rule.mutex);
    Amounts used = rule.own.use(rule.rates, now_ns);
    for (const auto& [user, buckets] : rule.tracked) {
      const Amounts one = buckets.use(rule.rates, now_ns);
      used = {std::max(used[kWrites], one[kWrites]), std::max(used[kBytes], one[kBytes])};
    }
    lock.unlock();
    if (rule.rates[kWrites] != kUnlimitedWrites) {
      out.push_back({KVH_LIMIT_SCOPE_USER, name, "writes/s", used[kWrites], rule.rates[kWrites]});
    }
    if (rule.rates[kBytes] != kUnlimitedBytes) {
      out.push_back({KVH_LIMIT_SCOPE_USER, name, KVH_LIMIT_UNIT_BYTES_PER_SECOND, used[kBytes],
                     rule.rates[kBytes]});
    }
  }
}

}  // namespace kvhost::quota
