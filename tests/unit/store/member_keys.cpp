// When members may change their encryption key, and when they must keep one.
#include <boost/json.hpp>
#include <catch2/catch.hpp>

#include "kvhost/engine/write_batch.hpp"
#include "replica/members.hpp"
#include "replica/state_manifest_json.hpp"

namespace kvhost::host::testing {
namespace {

constexpr engine::KeyId kOldKey = 0x11;
constexpr engine::KeyId kNewKey = 0x22;

struct KeyedPair {
  KeyedPair() {
    own.set_others({"peer"});
    peer.set_others({"own"});
  }
  Status hear() { return own.take_report("peer", peer.report()); }

  GuardedClock clock{std::chrono::minutes(1)};
  Members own{clock, {1 << 10, 1 << 20, 1 << 24}};
  Members peer{clock, {1 << 10, 1 << 20, 1 << 24}};
};

}  // namespace

TEST_CASE_METHOD(KeyedPair, "member keys: only a common key raises the level to 8") {
  CHECK(own.report().find("_key\":\"") == std::string::npos);
  own.keys().configure(kNewKey, {kNewKey});
  CHECK_THAT(own.key_disagreement(), Catch::Contains("peer has not reported"));
  REQUIRE(own.take_report("peer", "").is_ok());
  CHECK_THAT(own.key_disagreement(), Catch::Contains("upgrade kvhost"));
  REQUIRE(hear().is_ok());
  CHECK_THAT(own.key_disagreement(), Catch::Contains("peer prefers no encryption"));
  CHECK(own.keys().is_contradicted());
  CHECK(own.reachable_level(/*is_leader=*/true) == kLastAutomaticLevel);

  peer.keys().configure(kNewKey, {kNewKey});
  REQUIRE(hear().is_ok());
  CHECK(own.key_disagreement().empty());
  CHECK_FALSE(own.keys().is_contradicted());
  CHECK(own.reachable_level(/*is_leader=*/true) == kEncryptionLevel);
  CHECK(own.reachable_level(/*is_leader=*/false) == 1);
}

TEST_CASE_METHOD(KeyedPair, "member keys: no encrypted batch is proposed before an agreement") {
  engine::WriteBatch batch;
  batch.put(0, "key", "value");
  own.keys().configure(kNewKey, {kNewKey});
  REQUIRE(hear().is_ok());
  CHECK(own.admit(batch.bytes()).is_ok());
  own.keys().set_stored({kNewKey, {}});
  CHECK(own.admit(batch.bytes()).code() == StatusCode::NOT_SUPPORTED);
  peer.keys().configure(kNewKey, {kNewKey});
  REQUIRE(hear().is_ok());
  CHECK(own.admit(batch.bytes()).is_ok());
  own.keys().configure(kOldKey, {kOldKey, kNewKey});
  CHECK(own.admit(batch.bytes()).is_ok());
}

TEST_CASE_METHOD(KeyedPair, "member keys: a peer with an unknown write key is rejected") {
  peer.keys().configure(kNewKey, {kNewKey});
  CHECK(hear().is_ok());
  peer.keys().set_stored({kNewKey, {}});
  const Status rejected = hear();
  CHECK(rejected.code() == StatusCode::ENCRYPTION_KEY_MISSING);
  CHECK(rejected.detail(KVH_DETAIL_KEY_ID) == engine::key_id_text(kNewKey));
  own.keys().configure(kOldKey, {kOldKey, kNewKey});
  CHECK(hear().is_ok());

  // The peer may have acted on a report from before the reload.
  own.keys().configure(kNewKey, {kNewKey, kOldKey});
  own.keys().configure(kOldKey, {kOldKey});
  CHECK(hear().is_ok());

  boost::json::value report = boost::json::parse(peer.report());
  report.as_object()[GENERATE("preferred_key", "write_key", "older_keys")] = "not an id";
  CHECK(own.take_report("peer", boost::json::serialize(report)).code() ==
        StatusCode::PROTOCOL_ERROR);
}

TEST_CASE_METHOD(KeyedPair, "member keys: a key is kept until each member has reported its end") {
  own.keys().configure(kNewKey, {kNewKey, kOldKey});
  CHECK_THAT(own.keys().other_need_of(kOldKey), Catch::Contains("has not reported"));
  peer.keys().set_stored({kNewKey, {}});
  peer.keys().set_needed({kNewKey, kOldKey});
  REQUIRE(hear().is_ok());
  CHECK(own.keys().other_need_of(kOldKey) == "peer needs it");
  peer.keys().set_needed({kNewKey});
  REQUIRE(hear().is_ok());
  CHECK(own.keys().other_need_of(kOldKey).empty());
}

TEST_CASE("member keys: only the manifest of an encrypted checkpoint has format 2") {
  engine::StateManifest manifest;
  CHECK_THAT(manifest_to_json(manifest), Catch::StartsWith(R"({"format":1,)"));
  manifest.keys = {kOldKey, kNewKey};
  CHECK_THAT(manifest_to_json(manifest), Catch::StartsWith(R"({"format":2,)"));
  const auto read = manifest_from_json(manifest_to_json(manifest));
  REQUIRE(read.status().is_ok());
  CHECK(read->keys == manifest.keys);
}

}  // namespace kvhost::host::testing
