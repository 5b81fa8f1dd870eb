#include <catch2/catch.hpp>
#include <string>

#include "api/request_checks.hpp"
#include "rpc/framing.hpp"
#include "server/cluster_view.hpp"

namespace kvhost::etcd {
namespace {

TEST_CASE("etcd: the prefix of a gRPC message") {
  std::string prefix;
  append_prefix(prefix, 0x01fe0380);
  CHECK(prefix == std::string("\0\x01\xfe\x03\x80", kPrefixBytes));
  CHECK(message_length(prefix) == 0x01fe0380);
}

TEST_CASE("etcd: grpc-timeout") {
  CHECK(parse_grpc_timeout("7n") == 7U);
  CHECK(parse_grpc_timeout("250m") == 250'000'000U);
  CHECK(parse_grpc_timeout("2M") == 120'000'000'000U);
  CHECK(parse_grpc_timeout("99999999H") == parse_grpc_timeout("8760H"));
  for (const char* const wrong : {"", "S", "5", "5s", "-5S", "1.5S", "123456789S"}) {
    CHECK_FALSE(parse_grpc_timeout(wrong));
  }
}

TEST_CASE("etcd: an error's text is safe in a trailer and in JSON") {
  CHECK(encode_grpc_message("a b%\r\n\xff ") == "a b%25%0D%0A%FF");
  CHECK(json_error({GrpcCode::kNotFound, "\"\xff"}, "why") ==
        R"({"error":"\"%FF","code":5,"message":"\"%FF","kvhost_cause":"why"})");
}

TEST_CASE("etcd: the objects of a JSON stream are told apart") {
  CHECK(json_object_length(R"( {"a":{"b":"}\"{"}} {})") == 20);
  CHECK(json_object_length(R"({"a":"\)") == 7);
  CHECK(json_object_length("}{}") == 1);
}

TEST_CASE("etcd: a put conflicts with a put or a delete of its key, except in the other branch") {
  const JsonCodec json;
  // The keys are a, b, c, d and e.
  const std::string put_c = R"({"request_put":{"key":"Yw=="}})";
  const auto erase = [](const std::string& key, const std::string& end) {
    return R"({"request_delete_range":{"key":")" + key + R"(","range_end":")" + end + R"("}})";
  };
  const auto txn = [](const std::string& success, const std::string& failure) {
    return R"({"request_txn":{"success":[)" + success + R"(],"failure":[)" + failure + "]}}";
  };
  const auto is_valid = [&](const std::string& ops) {
    pb::TxnRequest request;
    REQUIRE(json.parse(R"({"failure":[)" + ops + "]}", request).is_ok());
    return check_request(request, 128).is_ok();
  };
  CHECK(is_valid(txn(put_c, put_c)));
  CHECK(is_valid(erase("YQ==", "Yw==") + "," + erase("ZA==", "ZQ==") + "," + put_c));
  CHECK_FALSE(is_valid(put_c + "," + txn("", put_c)));
  CHECK_FALSE(is_valid(txn(put_c, "") + "," + txn("", erase("Yw==", ""))));
  CHECK_FALSE(is_valid(erase("YQ==", "ZQ==") + "," + erase("Yg==", "Yw==") + "," + put_c));
  CHECK_FALSE(is_valid(erase("Yg==", "ZA==") + "," + erase("YQ==", "Yg==") + "," + put_c));
}

TEST_CASE("etcd: members are listed with addresses that a client can reach") {
  const ClusterView view = ClusterView::parse(R"({"node":{"id":"n1"},
    "engine":{"background_error":{"code":"no-space"}},
    "replication":{"member_endpoints":{"n2":{"etcd":"[::]:2379"},"n3":{"etcd":"a:1","etcd-tls":"a:2"}},
      "view":{"leader":"n2","term":4,"peers":[{"id":"n2","address":"db2:7000","vote":"counts"},
        {"id":"n3","vote":"never"},{"id":"n4"},{"id":"n1"}]}}})",
                                              true);
  CHECK(view.leader_id == id_of("n2"));
  CHECK(view.term == 4);
  CHECK(view.is_full);
  REQUIRE(view.others.size() == 3);
  CHECK(view.others[0].client_address == "db2:2379");
  CHECK(view.others[1].client_address == "a:2");
  CHECK_FALSE(view.others[0].is_learner);
  CHECK(view.others[1].is_learner);
  CHECK(view.others[2].client_address.empty());
}

}  // namespace
}  // namespace kvhost::etcd
