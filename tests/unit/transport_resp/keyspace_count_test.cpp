// How long INFO's count of keys is told again.
#include "server/keyspace_count.hpp"

#include <catch2/catch.hpp>

using namespace kvhost::resp;

namespace {
constexpr uint64_t kMs = 1'000'000;
}

TEST_CASE("resp INFO: a slow count is remembered in proportion, a quick one is not") {
  LastKeyspaceCount last;
  KeyspaceCounts counts{};
  counts[3].keys = 7;
  CHECK_FALSE(last.recall(1, 0, 0));
  last.note(counts, 0, 2 * kMs, 0, 0);
  CHECK_FALSE(last.recall(2 * kMs, 0, 0));
  last.note(counts, 0, 10 * kMs, 0, 0);
  REQUIRE(last.recall(209 * kMs, 0, 0));
  CHECK((*last.recall(209 * kMs, 0, 0))[3].keys == 7);
  CHECK_FALSE(last.recall(210 * kMs, 0, 0));
  // Another FLUSHDB has emptied what was counted.
  CHECK_FALSE(last.recall(20 * kMs, 1, 0));
  // A user with other grants must not see this count.
  CHECK_FALSE(last.recall(20 * kMs, 0, 1));
}
