#include <kvhost/testing.hpp>

using namespace kvhost::testing;
using kvhost::WriteRequest;

namespace {

template <typename Fill>
bool admits(Fill fill) {
  FakeHost host;
  FilterUnderTest filter(std::move(*Component::create(
      *find_component(kvhost_plugin_v1(), "write-once"), host, {{"prefix", "log/"}})));
  WriteRequest request;
  fill(request);
  return filter.component().start().is_ok() && filter.check(request).is_ok();
}

bool admits_put_if(const kvhost::Comparison& comparison, uint64_t ttl_ms = 0) {
  return admits([&](WriteRequest& request) {
    request.require(comparison);
    request.put("log/1", "v", ttl_ms);
  });
}

}  // namespace

KVHOST_TEST(a_key_is_only_created) {
  KVHOST_CHECK(!admits([](WriteRequest& request) { request.put("log/1", "v"); }));
  KVHOST_CHECK(admits_put_if({.key = "log/1", .field = KVH_FIELD_CREATED}));
  KVHOST_CHECK(admits_put_if({.key = "log/1", .relation = KVH_RELATION_LESS, .number = 1}));
  KVHOST_CHECK(admits_put_if(
      {.key = "log/1", .relation = KVH_RELATION_GREATER, .flags = KVH_COMPARE_NEGATED}));
  KVHOST_CHECK(!admits_put_if({.key = "log/1", .flags = KVH_COMPARE_NEGATED}));
  KVHOST_CHECK(!admits_put_if({.key = "log/1", .field = KVH_FIELD_LEASE}));
  KVHOST_CHECK(!admits_put_if({.key = "log/1", .number = 7}));
  KVHOST_CHECK(!admits_put_if({.key = "log/2"}));
  KVHOST_CHECK(!admits_put_if({.key = "log/1"}, /*ttl_ms=*/1000));
}

KVHOST_TEST(no_delete_reaches_the_prefix) {
  KVHOST_CHECK(!admits([](WriteRequest& request) { request.erase("log/1"); }));
  KVHOST_CHECK(!admits([](WriteRequest& request) { request.erase_range("", std::nullopt); }));
  KVHOST_CHECK(!admits([](WriteRequest& request) { request.erase_range("a", "log/0"); }));
  KVHOST_CHECK(admits([](WriteRequest& request) { request.erase_range("a", "log/"); }));
  KVHOST_CHECK(admits([](WriteRequest& request) { request.erase_range("log0", std::nullopt); }));
}

KVHOST_TEST_MAIN()
