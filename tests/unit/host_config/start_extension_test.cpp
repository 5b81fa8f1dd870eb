#include "node/start_extension.hpp"

#include <catch2/catch.hpp>
#include <latch>
#include <vector>

namespace kvhost::host {

TEST_CASE("the start timeout is extended only after intervals with progress") {
  int intervals = 0;
  std::vector<int> extended_after;
  std::latch done(1);
  {
    const StartExtension extension(
        std::chrono::milliseconds(1),
        [&] {
          if (++intervals == 6) done.count_down();
          return intervals == 2 || intervals == 5;
        },
        [&](std::string_view) { extended_after.push_back(intervals); });
    done.wait();
  }
  CHECK(extended_after == std::vector{0, 2, 5});
}

}  // namespace kvhost::host
