// The record of the stored users, and the changes that it refuses.
#include "kvhost/security/stored_users.hpp"

#include <catch2/catch.hpp>

#include "kvhost/read_file.hpp"
#include "support/places.hpp"

namespace kvhost::host {
namespace {

std::string stored_fixture() {
  std::string text =
      read_file(kvhost::testing::test_data() + "/users/stored-v1.json", 4096).value();
  text.pop_back();
  return text;
}

StatusCode outcome_of_edit(std::string_view arguments) {
  return edit_stored_users(stored_fixture(), arguments, {{"root"}, {"local"}}).status().code();
}

}  // namespace

TEST_CASE("stored users: the fixture is read and written unchanged, and a list has no hash") {
  const StoredUsers all = StoredUsers::decode(stored_fixture()).value();
  CHECK(all.encode() == stored_fixture());
  CHECK(all.logins().at(0).roles == std::vector<std::string>{"readers", "user: shop"});
  CHECK(all.all_roles().at(1).rights == KVH_RIGHT_SCRIPT);
  const UsersEdit listed = edit_stored_users(stored_fixture(), "{}", {}).value();
  CHECK_FALSE(listed.record.has_value());
  CHECK_THAT(listed.answer, Catch::Contains("shop/") && !Catch::Contains("7aeae87f"));
}

TEST_CASE("stored users: a truncated or newer record is refused") {
  const std::string whole = stored_fixture();
  for (std::size_t size = 1; size < whole.size(); ++size) {
    REQUIRE(StoredUsers::decode(whole.substr(0, size)).status().code() == StatusCode::CORRUPTION);
  }
  CHECK(StoredUsers::decode(R"({"version":2})").status().code() == StatusCode::FORMAT_UNSUPPORTED);
}

TEST_CASE("stored users: a change cannot take a name twice or leave a user without its role") {
  for (const char* conflict :
       {R"({"action":"add-user","name":"shop"})", R"({"action":"add-user","name":"root"})",
        R"({"action":"add-role","name":"readers"})", R"({"action":"add-role","name":"root"})",
        R"({"action":"add-role","name":"local"})",
        R"({"action":"remove-role","name":"readers"})"}) {
    INFO(conflict);
    CHECK(outcome_of_edit(conflict) == StatusCode::CONFLICT);
  }
  for (const char* invalid :
       {"[]", "{", R"({"action":"erase","name":"a"})", R"({"action":"add-user"})",
        R"({"action":"add-user","name":"a","roles":["none"]})",
        R"({"action":"add-user","name":"a","roles":["user: shop"]})",
        R"({"action":"add-user","name":"a","token_sha256":"kvh_plain"})",
        R"({"action":"add-user","name":"a","password_argon2id":"plain"})",
        R"({"action":"add-role","name":"user: shop"})",
        R"({"action":"add-role","name":"a","rights":["all"]})",
        R"({"action":"add-role","name":"a","grants":[{"access":"read"}]})",
        R"({"action":"add-role","name":"a","grants":[{"prefix":"","access":"read","space":16}]})",
        R"({"action":"update-user","name":"root"})",
        R"({"action":"update-user","name":"shop","roles":["none"]})",
        R"({"action":"update-role","name":"a"})", R"({"action":"remove-user","name":"root"})"}) {
    INFO(invalid);
    CHECK(outcome_of_edit(invalid) == StatusCode::INVALID_ARGUMENT);
  }
  CHECK(outcome_of_edit(R"({"action":"add-user","name":"a","roles":["local","root"]})") ==
        StatusCode::OK);
}

}  // namespace kvhost::host
