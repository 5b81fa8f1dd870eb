#include "kvhost/shard_map.hpp"

#include <catch2/catch.hpp>

namespace kvhost {
namespace {

using namespace std::string_literals;

TEST_CASE("slots: keys have the slots that redis-server gives them") {
  CHECK(key_slot("") == 0);
  CHECK(key_slot("123456789") == 12739);
  CHECK(key_slot("foo") == 12182);
  CHECK(key_slot("{foo}.bar") == key_slot("foo"));
  CHECK(key_slot("a{foo}{b}") == key_slot("foo"));
  CHECK(key_slot("a{{foo}}") == key_slot("{foo"));
  CHECK(key_slot("foo{}{bar}") == 8363);
  CHECK(hash_tag("}{").empty());
}

TEST_CASE("slots: a set is parsed, combined and printed") {
  const SlotSet set = *SlotSet::parse("16383,0-63,64,60-70");
  CHECK(set.to_string() == "0-70,16383");
  CHECK(set.count() == 72);
  CHECK((SlotSet::all() - set).to_string() == "71-16382");
  CHECK((set & *SlotSet::parse("70-16383")).to_string() == "70,16383");
  const auto wrong = GENERATE("", "16384", "65536", "2-1", "1-", "-1", "1,", "1 2", "0x1");
  CHECK(SlotSet::parse(wrong).status().code() == StatusCode::INVALID_ARGUMENT);
}

// The bytes of format 1 must stay readable.
const std::string kStoredOwnership =
    "\1\2\0\0\0s2\1\0\0\0g\1\0\0\0f\5\0\0\0"
    "0-9,7\1\0\3\0\0\0\0\0\0\0\3\2\0\0\0"
    "10\2\0\0\0s1\x63\0\0\0\0\0\0\0"s;
const std::string kStoredMap =
    "\1\1\0\0\0c\5\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0"
    "\1\0\0\0\2\0\0\0s1\1\0\0\0g\3\0\0\0"
    "0-9\1\0\0\0\1\0\0\0n\1\0\0\0\3\0\0\0tcp\3\0\0\0h:1\1\0"
    "\1\0\0\0\3\0\0\0\0\0\0\0\2\0\0\0s1\2\0\0\0s2\1\0\0\0"
    "4\0\1\0\0\0\0\0\0\1"s;

TEST_CASE("shard records: format 1 is read") {
  const Ownership own = *decode_shard_record<Ownership>(kStoredOwnership, "record");
  CHECK(own.shard + own.group + own.first_group + own.peer == "s2gfs1");
  CHECK(own.slots.to_string() + " " + own.moving.to_string() == "0-9 10");
  CHECK((own.has_other_spaces && !own.is_suspended && own.stage == MoveStage::kReleased));
  CHECK((own.epoch == 3 && own.frozen_version == 99));

  const ShardMap map = *decode_shard_record<ShardMap>(kStoredMap, "map");
  CHECK(map.owner_of(9)->addresses("tcp") == std::vector<std::string>{"h:1"});
  CHECK(map.owner_of(10) == nullptr);
  CHECK((map.revision == 5 && map.moves.at(0).to == "s2" && map.bytes_per_second == 256));
  CHECK(encode_shard_record(map) == kStoredMap);
}

TEST_CASE("shard records: truncated, extended and newer records are refused") {
  for (std::size_t size = 0; size < kStoredMap.size(); ++size) {
    CHECK_FALSE(decode_shard_record<ShardMap>(kStoredMap.substr(0, size), "map").has_value());
  }
  CHECK_FALSE(decode_shard_record<ShardMap>(kStoredMap + "x", "map").has_value());
  CHECK(decode_shard_record<ShardMap>("\2" + kStoredMap.substr(1), "map").status().code() ==
        StatusCode::FORMAT_UNSUPPORTED);
}

TEST_CASE("shard redirects: each transport finds its own address") {
  const Status moved = ShardRedirect::to(7, "s", {"n", {{"http", "[::1]:80"}, {"tcp", "h:1"}}});
  CHECK(ShardRedirect::of(moved, "http").value_or(ShardRedirect()).address == "[::1]:80");
  CHECK(ShardRedirect::of(moved, "tcp").value_or(ShardRedirect()).slot == 7);
  CHECK_FALSE(ShardRedirect::of(moved, "resp").has_value());
  CHECK_FALSE(ShardRedirect::of({StatusCode::CONFLICT, moved.message()}, "tcp").has_value());
}

}  // namespace
}  // namespace kvhost
