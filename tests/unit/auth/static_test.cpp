// The users file and the authenticator `static`.
#include <catch2/catch.hpp>
#include <string>

#include "kvhost/read_file.hpp"
#include "kvhost/testing/authenticator_under_test.hpp"
#include "support/places.hpp"
#include "users_file.hpp"

using namespace kvhost;
using namespace kvhost::testing;
using users::User;

namespace {

std::string fixture_path() { return source_dir() + "/tests/data/users/v1.toml"; }
std::string fixture_text() { return read_file(fixture_path(), users::kMaxFileBytes).value(); }

struct Static {
  Static() { REQUIRE(users.component().start().is_ok()); }
  StatusCode code_of(const Credentials& credentials) {
    return users.log_in(credentials).status().code();
  }

  FakeHost host;
  AuthenticatorUnderTest users{
      Component::create(*find_component(load_plugin(STATIC_PLUGIN).value(), "static"), host,
                        {{"file", fixture_path()}})
          .value()};
};

}  // namespace

TEST_CASE("static: the users of a version 1 file log in") {
  Static node;
  CHECK(node.users.log_in({.secret = "kvh_fixture"}).value().user == "alice");
  CHECK(node.users.log_in({"carol", "correct horse"}).value().roles ==
        std::vector<std::string>{"orders", "watcher"});
  CHECK(node.users.log_in({.certificate_name = "billing service"}).value().roles.at(0) == "root");
}

TEST_CASE("static: a credential works only for its own user") {
  Static node;
  CHECK(node.code_of({"carol", "kvh_fixture"}) == StatusCode::UNAUTHENTICATED);
  CHECK(node.code_of({"alice", "correct horse"}) == StatusCode::UNAUTHENTICATED);
  CHECK(node.code_of({"billing service", ""}) == StatusCode::NOT_SUPPORTED);
  CHECK(node.code_of({"billing service", "", "alice"}) == StatusCode::NOT_SUPPORTED);
  CHECK(node.code_of({"", "wrong", "alice"}) == StatusCode::NOT_SUPPORTED);
  // The file's content is not a credential.
  const User alice = users::parse_users(fixture_text(), "").value().at(0);
  CHECK(node.code_of({"alice", alice.token_sha256}) == StatusCode::UNAUTHENTICATED);
}

TEST_CASE("static: a verified password is accepted even while guesses fill the queue") {
  Static node;
  REQUIRE(node.code_of({"carol", "correct horse"}) == StatusCode::OK);
  int overloaded = 0;
  for (int i = 0; i < 100; ++i) {
    const PendingLogin& guess = node.users.begin({"carol", "guess " + std::to_string(i)});
    overloaded += guess.end.status().code() == StatusCode::OVERLOADED ? 1 : 0;
  }
  CHECK(overloaded > 0);
  const PendingLogin& known = node.users.begin({"carol", "correct horse"});
  CHECK((known.end.is_done() && known.end.status().is_ok()));
}

TEST_CASE("users file: an edit changes one user and keeps the comments") {
  const std::string text = fixture_text();
  std::vector<User> expected = users::parse_users(text, "").value();
  expected[0] = {"alice", {"other"}};
  const std::string changed = users::with_user(text, "", "alice", expected[0]).value();
  CHECK(users::parse_users(changed, "").value() == expected);
  expected.pop_back();
  const std::string removed = users::with_user(changed, "", "billing service", {}).value();
  CHECK(users::parse_users(removed, "").value() == expected);
  CHECK_THAT(removed, Catch::StartsWith("# A users file") && Catch::Contains("# Carol is a"));
}

TEST_CASE("users file: inline tables can be edited too") {
  const auto text = R"(version = 1
user = [{ name = "a" }, { name = "b" }])";
  const std::string edited = users::with_user(text, "", "a", {}).value();
  CHECK(users::parse_users(edited, "").value() == std::vector<User>{{"b"}});
}

TEST_CASE("users file: an error names its place") {
  const auto [text, message] = GENERATE(table<std::string, std::string>(
      {{"version = 2", "f:1:11: unsupported version"},
       {"version = 1\n[=]", "f:2: invalid TOML"},
       {"version = 1\n[user]\nname = 'a'", "f:2:1: expected only"},
       {"version = 1\n[[user]]\nroles = []", "f:2:1: this user has no name"},
       {"version = 1\n[[user]]\nname = 'a:b'", "f:3:8: name: a name must"},
       {"version = 1\n[[user]]\nroles = 'root'", "f:3:9: roles: expected a list"},
       {"version = 1\n[[user]]\ntoken_sha256 = ''", "f:3:16: token_sha256: expected 64"},
       {"version = 1\n[[user]]\npassword_argon2id = 'x'", "f:3:21: password_argon2id"}}));
  CHECK_THAT(users::parse_users(text, "f").status().message(), Catch::StartsWith(message));
}
