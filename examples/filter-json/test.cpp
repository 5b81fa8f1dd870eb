#include <kvhost/testing.hpp>

using namespace kvhost::testing;

KVHOST_TEST(only_values_under_the_prefix_must_be_json) {
  FakeHost host;
  FilterUnderTest filter(std::move(*Component::create(
      *find_component(kvhost_plugin_v1(), "json-only"), host, {{"prefix", "config/"}})));
  KVHOST_CHECK(filter.component().start().is_ok());
  KVHOST_CHECK(filter.check_put("config/a", R"( {"a": [1, null]} )").is_ok());
  KVHOST_CHECK(filter.check_put("notes/a", "{").is_ok());
  for (const char* const value : {"", "{", "{} x", "[1,]", "\"\xff\""}) {
    const kvhost::Status verdict = filter.check_put("config/a", value);
    KVHOST_CHECK(verdict.code() == kvhost::StatusCode::INVALID_ARGUMENT);
  }
}

KVHOST_TEST_MAIN()
