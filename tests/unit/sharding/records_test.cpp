// The bytes of the records and messages of admission, which later releases must keep reading.
#include <catch2/catch.hpp>
#include <string>

#include "kvhost/base64.hpp"
#include "registry.hpp"
#include "support/golden_file.hpp"
#include "users_copy.hpp"

namespace kvhost::sharding {
namespace {

template <typename Record>
void check_fixture(const std::string& name, const Record& record) {
  const std::string bytes = encode_shard_record(record);
  const std::string text = encode_base64(bytes) + "\n";
  REQUIRE(testing::golden_text("tests/data/sharding/" + name + ".base64", text) == text);
  const Result<Record> decoded = decode_shard_record<Record>(bytes, name);
  REQUIRE(decoded);
  REQUIRE(encode_shard_record(*decoded) == bytes);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    REQUIRE(!decode_shard_record<Record>(bytes.substr(0, size), name));
  }
}

}  // namespace

TEST_CASE("records: the lineage of the users keeps format 1") {
  check_fixture("users-lineage", UsersLineage{3, {"older", "newer"}});
}

TEST_CASE("records: admission keeps format 1") {
  const SlotSet slots = SlotSet().add({63, 64}).add({100, 16383});
  REQUIRE(slots.to_string() == "63-64,100-16383");
  const Shard shard{"shard1", "group", slots, {{"node1", {{"tcp", "10.0.0.1:9090"}}}}};
  const Registry registry{1,       2,        {{"shard1", "new", "newer", Grant{3, slots, 4}}},
                          {"old"}, {"gone"}, "shard9"};
  const Topology topology{{"orders", 5, 6, {shard}, {}}, registry};
  Attendance attendance{
      {"orders", {}, shard.nodes, 7}, "new", {"old"}, 8, 9, true, false, true, 10, 11};
  attendance.topology = topology;

  check_fixture("standing", Standing{kHalted, true, false, {shard}});
  check_fixture("registry", registry);
  check_fixture("attendance", attendance);
  check_fixture("verdict", Verdict{Verdict::Kind::kHalt, "problem", topology});
  check_fixture("inquiry", Inquiry{{"10.0.0.1:9090"}});
  check_fixture("replacement",
                Replacement{"shard1", "10.0.0.2:9090", true, false, {"10.0.0.3:9090"}});
  check_fixture("replacement-plan", ReplacementPlan{"new", slots, {}, SlotSet::all() - slots});
}

}  // namespace kvhost::sharding
