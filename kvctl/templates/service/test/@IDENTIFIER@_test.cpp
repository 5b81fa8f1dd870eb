// Runs @NAME@ on a store in memory.
#include <kvhost/testing.hpp>

using namespace kvhost::testing;

namespace {

struct Trial {
  FakeStore store;
  FakeHost host{store.table()};
  ServiceUnderTest service{std::move(*Component::create(
      *find_component(kvhost_plugin_v1(), "@NAME@"), host, {{"prefix", "user/"}}))};
};

}  // namespace

KVHOST_TEST(changes_under_the_prefix_are_counted_until_a_reset) {
  Trial trial;
  KVHOST_CHECK(trial.service.start().is_ok());
  trial.store.put("user/1", "Ada");
  trial.store.put("order/1", "a book");
  KVHOST_CHECK(trial.service.run("changes", {{"reset", "true"}}).value() == R"({"changes":1})");
  KVHOST_CHECK(trial.service.run("changes").value() == R"({"changes":0})");
}

KVHOST_TEST(nothing_is_open_after_stop) {
  Trial trial;
  KVHOST_CHECK(trial.service.start().is_ok());
  trial.service.component().stop();
  KVHOST_CHECK(trial.store.open_sessions() == 0 && trial.store.open_watches() == 0);
}

KVHOST_TEST_MAIN()
