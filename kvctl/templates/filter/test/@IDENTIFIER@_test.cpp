// Passes writes to @NAME@ as the host would.
#include <kvhost/testing.hpp>

using namespace kvhost::testing;

namespace {

struct Trial {
  Trial() { KVHOST_CHECK(filter.component().start().is_ok()); }

  FakeHost host;
  FilterUnderTest filter{std::move(*Component::create(
      *find_component(kvhost_plugin_v1(), "@NAME@"), host, {{"max_value_size", "4B"}}))};
};

}  // namespace

KVHOST_TEST(a_small_value_is_admitted) {
  Trial trial;
  KVHOST_CHECK(trial.filter.check_put("key", "1234").is_ok());
}

KVHOST_TEST(one_large_value_fails_its_batch) {
  Trial trial;
  kvhost::WriteRequest batch;
  batch.put("first", "1");
  batch.put("second", "12345");
  KVHOST_CHECK(trial.filter.check(batch).code() == kvhost::StatusCode::INVALID_ARGUMENT);
}

KVHOST_TEST_MAIN()
