// The three ways to give a put keep_ttl.
#include <catch2/catch.hpp>

#include "session_harness.hpp"

using kvhost::http::testing::SessionHarness;

TEST_CASE("a put with keep_ttl keeps the expiry time") {
  SessionHarness http;
  http.ask("PUT", "/k", "", R"({"value":"old","ttl":2})");
  http.store.advance(500);
  SECTION("as a member") { http.ask("PUT", "/k", "", R"({"value":"new","keep_ttl":true})"); }
  SECTION("as a parameter") { http.ask("PUT", "/v1/raw/k?keep_ttl=true", "", "new"); }
  SECTION("with a list of ETags") {
    http.ask("PUT", "/v1/raw/k?keep_ttl", "If-None-Match: \"8\", \"9\"\r\n", "new");
  }
  SECTION("in a batch") {
    http.ask("POST", "/v1/batch", "",
             R"({"ops":[{"op":"put","key":"k","value":"new","keep_ttl":true}]})");
  }
  const auto kept = http.ask("GET", "/v1/raw/k");
  CHECK(kept.body == "new");
  CHECK(kept.header("kvhost-ttl") == "1.5");
  http.ask("PUT", "/k", "", R"({"value":"new","keep_ttl":false})");
  CHECK_FALSE(http.ask("GET", "/k").json().contains("ttl"));
}

TEST_CASE("keep_ttl is a boolean, and excludes a TTL and a lease") {
  SessionHarness http;
  for (const char* const body :
       {R"({"value":"v","keep_ttl":1})", R"({"value":"v","keep_ttl":true,"ttl":1})",
        R"({"value":"v","keep_ttl":true,"lease":1})"}) {
    INFO(body);
    CHECK(http.ask("PUT", "/k", "", body).status == 400);
  }
  for (const char* const target : {"/v1/raw/k?keep_ttl=yes", "/v1/raw/k?keep_ttl&ttl=1",
                                   "/v1/raw/k?keep_ttl&lease=1", "/k?keep_ttl"}) {
    INFO(target);
    CHECK(http.ask("PUT", target, "", R"({"value":"v"})").status == 400);
  }
  CHECK(http.ask("GET", "/k").status == 404);
}
