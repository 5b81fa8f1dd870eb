#include "replica/catch_up.hpp"

#include <catch2/catch.hpp>

namespace kvhost::host {

TEST_CASE("a replica has caught up while it lags by less than a few seconds") {
  constexpr uint64_t kOneSecondNs = 1'000'000'000;
  CatchUp replica;
  const auto at = [&](uint64_t second, uint64_t applied, uint64_t leader_commit) {
    return replica.sample(leader_commit, applied, second * kOneSecondNs);
  };
  CHECK_FALSE(at(1, 4, 0));
  CHECK_FALSE(at(2, 4, 325));
  // It has reached an old goal, and the leader is far ahead again.
  CHECK_FALSE(at(30, 325, 900));
  // Under steady writes, it never has the leader's newest entry.
  CHECK(at(31, 900, 950));
  CHECK(at(32, 940, 0));
  CHECK_FALSE(at(36, 940, 2000));
  CHECK(at(60, 2000, 2000));
}

}  // namespace kvhost::host
