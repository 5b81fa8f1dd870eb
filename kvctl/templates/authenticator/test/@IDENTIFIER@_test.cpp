// Logs in to @NAME@ as the host would.
#include <kvhost/testing.hpp>

using namespace kvhost::testing;

namespace {

struct Trial {
  FakeHost host;
  AuthenticatorUnderTest users{std::move(*Component::create(
      *find_component(kvhost_plugin_v1(), "@NAME@"), host, {{"token", "correct horse"}}))};
};

}  // namespace

KVHOST_TEST(the_token_logs_the_user_in) {
  Trial trial;
  const auto identity = trial.users.log_in({.secret = "correct horse"});
  KVHOST_CHECK(identity && identity->user == "shared");
}

KVHOST_TEST(a_wrong_token_is_refused) {
  Trial trial;
  const auto identity = trial.users.log_in({.secret = "correct house"});
  KVHOST_CHECK(identity.status().code() == kvhost::StatusCode::UNAUTHENTICATED);
}

KVHOST_TEST(another_user_is_left_to_the_next_authenticator) {
  Trial trial;
  const auto identity = trial.users.log_in({.user = "alice", .secret = "correct horse"});
  KVHOST_CHECK(identity.status().code() == kvhost::StatusCode::NOT_SUPPORTED);
}

KVHOST_TEST_MAIN()
