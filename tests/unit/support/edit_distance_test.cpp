// The distance between two names.
#include "support/edit_distance.hpp"

#include <catch2/catch.hpp>

namespace kvhost::support {
namespace {

TEST_CASE("each insertion, deletion, replacement or swap counts once") {
  CHECK(edit_distance("kitten", "sitting") == 3);
  CHECK(edit_distance("ab", "ba") == 1);
  CHECK(edit_distance("", "abc") == 3);
  CHECK(edit_distance("abc", "") == 3);
  CHECK(edit_distance("same", "same") == 0);
}

}  // namespace
}  // namespace kvhost::support
