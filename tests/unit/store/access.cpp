// Access control in the store, with an authenticator that the test controls. The system tests in
// tests/system/security cover the transports.
#include <deque>
#include <random>

#include "unit/store/quiet_node.hpp"
#include "unit/store/store_fixture.hpp"

namespace kvhost::host::testing {
namespace {

// Accepts every secret as the name of a user and of a role, when the test lets it answer.
class ManualAuthenticator final : public IdentitySource {
 public:
  const std::string& name() const override { return name_; }
  void authenticate(const Credentials& credentials, Done done) override {
    const std::string user(credentials.secret);
    waiting.push_back([this, user, done] {
      done(is_revoked ? Status(StatusCode::UNAUTHENTICATED, "revoked") : Status(),
           {user, {user}, expires_at_ms});
    });
    if (!is_slow) answer();
  }
  std::optional<Identity> refresh(const Identity& earlier) override { return earlier; }
  void answer() {
    const auto next = std::move(waiting.front());
    waiting.pop_front();
    next();
  }

  std::deque<std::function<void()>> waiting;
  bool is_slow = false;
  bool is_revoked = false;
  uint64_t expires_at_ms = 0;

 private:
  const std::string name_ = "manual";
};

StoreSettings with_logins() {
  StoreSettings settings;
  settings.requires_login = true;
  return settings;
}

struct GuardedStore : StoreFixture {
  GuardedStore() : StoreFixture(with_logins()) { use(authenticator); }
  void use(const std::shared_ptr<ManualAuthenticator>& source) {
    const Role split{"split", {{0, "b", true}, {0, "d", false}, {0, "f", false}}};
    facade->set_policy(
        std::make_shared<const AccessPolicy>(AccessPolicy{{source}, {{"split", split}}}));
  }
  AnswerPtr start_login(const Call& how, std::string_view secret) const {
    auto answer = std::make_shared<Answer>();
    store().log_in(how, "", secret, [answer](const Status& status) {
      answer->status = status;
      answer->completions.add();
    });
    return answer;
  }

  const std::shared_ptr<ManualAuthenticator> authenticator =
      std::make_shared<ManualAuthenticator>();
};

// A node whose commands revoke every login before they return.
class RevokingNode final : public QuietNode, public AccessHooks {
 public:
  void add_findings(NodeFindings& findings) const override { findings.stored_users_revision = 1; }
  Status use_compaction(std::string_view /*name*/, std::string_view /*options*/) override {
    revoke();
    return {};
  }
  Result<std::string> reload_plugins(std::string_view /*name*/) override {
    revoke();
    return std::string("{}");
  }
  Result<UsersEdit> edit_users(std::string_view /*record*/,
                               std::string_view /*arguments*/) const override {
    revoke();
    return UsersEdit{std::nullopt, "{}"};
  }

  void audit(const AuditEvent& /*event*/) override {}
  std::string certificate_name(kvh_net_connection* /*connection*/) override { return {}; }
  bool is_admitted(kvh_net_connection* /*connection*/) override { return true; }
  void note_login(kvh_net_connection* /*connection*/) override {}
  void disconnect(kvh_net_connection* /*connection*/) override { note("disconnect"); }

  void note(std::string event) {
    events.push_back(std::move(event));
    noted.add();
  }

  std::function<void()> revoke;
  std::vector<std::string> events;
  Counter noted;
};

}  // namespace

TEST_CASE("access: a set of prefixes agrees with a list of all keys") {
  std::vector<std::string> keys = {""};
  for (std::size_t i = 0; keys[i].size() < 4; ++i) {
    for (const char letter : {'\0', 'a', 'b', '\xff'}) keys.push_back(keys[i] + letter);
  }
  std::mt19937 random(7);
  // The keys of up to two bytes come first.
  const auto pick = [&] { return keys[random() % 21]; };
  for (int round = 0; round < 300; ++round) {
    const std::vector<std::string> prefixes = {pick(), pick(), pick()};
    const KeySet set(prefixes);
    const KeyInterval range{pick(), random() % 4 == 0 ? std::nullopt : std::optional(pick())};
    const auto holds = [](const KeyInterval& part, const std::string& key) {
      return part.start <= key && (!part.end || key < *part.end);
    };
    const std::vector<KeyInterval> parts = set.clip(range);
    for (const std::string& key : keys) {
      const bool is_granted = std::ranges::any_of(
          prefixes, [&](const std::string& prefix) { return key.starts_with(prefix); });
      const auto copies =
          std::ranges::count_if(parts, [&](const auto& part) { return holds(part, key); });
      if (set.contains(key) == is_granted && (copies == 1) == (is_granted && holds(range, key)) &&
          (is_granted || !holds(range, key) || !set.covers(range.start, range.end))) {
        continue;
      }
      FAIL("round " << round << ", key " << Catch::Detail::stringify(key));
    }
    for (const KeyInterval& part : parts) REQUIRE(set.covers(part.start, part.end));
  }
}

TEST_CASE("access: a cursor over the granted keys crosses the gaps in both directions") {
  GuardedStore node;
  REQUIRE(node.store().authenticate(node.session, "", "root").is_ok());
  for (const char* key : {"a", "b1", "b2", "c", "e", "f1", "g"}) node.put(key, "v");
  REQUIRE(node.store().authenticate(node.session, "", "split").is_ok());
  CHECK(node.store().open_cursor(node.call(), {"b", "g"}).status().code() == StatusCode::FORBIDDEN);
  const bool reverse = GENERATE(false, true);
  const uint64_t rows = GENERATE(1u, 2u, 9u);
  const uint64_t cursor =
      node.store().open_cursor(node.call(), {"", std::nullopt, reverse, false, true}).value();
  std::string seen;
  for (int page = 0; page < 5; ++page) {
    const AnswerPtr answer = node.start_page(node.call(), cursor, rows);
    for (const auto& row : node.finished(answer).rows) seen += row.first;
  }
  CHECK(seen == (reverse ? "f1b2b1" : "b1b2f1"));
}

TEST_CASE("access: a login that a reload overtakes is checked by the new authenticator") {
  GuardedStore node;
  node.authenticator->is_slow = true;
  const AnswerPtr login = node.start_login(node.call(), "root");
  const auto successor = std::make_shared<ManualAuthenticator>();
  successor->is_revoked = true;
  node.use(successor);
  node.authenticator->answer();
  CHECK(node.finished(login).status.message() == "revoked");
  CHECK(node.put("k", "v")->status.code() == StatusCode::UNAUTHENTICATED);
}

TEST_CASE("access: an authenticator that answers too late logs nobody in") {
  GuardedStore node;
  node.authenticator->is_slow = true;
  Call call = node.call();
  call.deadline_ns = monotonic_ns() + 20'000'000;
  const AnswerPtr login = node.start_login(call, "root");
  CHECK(node.finished(login).status.code() == StatusCode::DEADLINE_EXCEEDED);
  if (!node.authenticator->waiting.empty()) node.authenticator->answer();
  CHECK(login->completions.value() == 1);
  CHECK_FALSE(node.store().is_logged_in(node.session));
}

TEST_CASE("access: a login expires without waiting for the sweep") {
  GuardedStore node;
  // On a busy machine the login can expire before its first write, so a retry gives it longer.
  bool has_written = false;
  for (uint64_t life_ms = 200; !has_written && life_ms < 10'000; life_ms *= 2) {
    node.authenticator->expires_at_ms = engine::system_clock().wall_ms() + life_ms;
    has_written = node.store().authenticate(node.session, "", "root").is_ok() &&
                  node.put("k", "v")->status.is_ok();
  }
  REQUIRE(has_written);
  CHECK(eventually([&] { return node.put("k", "v")->status.code() != StatusCode::OK; }));
  CHECK(engine::system_clock().wall_ms() >= node.authenticator->expires_at_ms);
  CHECK(node.put("k", "v")->status.code() == StatusCode::UNAUTHENTICATED);
}

TEST_CASE("access: a command that ends its caller's login is answered before the disconnect") {
  RevokingNode view;
  GuardedStore node;
  node.facade->attach(*node.engine, nullptr, &view.owners);
  node.facade->attach_access(view);
  auto* const connection = reinterpret_cast<kvh_net_connection*>(&view);
  node.session = node.store().open_session("test", "nowhere", connection).value();
  REQUIRE(node.store().authenticate(node.session, "", "root").is_ok());
  view.revoke = [&] {
    node.facade->set_policy(std::make_shared<const AccessPolicy>());
    view.note(node.store().is_logged_in(node.session) ? "access" : "no access");
  };
  const auto run = [&](std::string_view command, std::string_view arguments) {
    node.store().command(node.call(), command, arguments,
                         [&view](const Status& status, const std::string& /*json*/) {
                           view.note(status.is_ok() ? "reply" : status.to_string());
                         });
    view.noted.wait_for(3);
    return view.events;
  };
  using Events = std::vector<std::string>;
  SECTION("a change of the users, or of an authenticator") {
    CHECK(run(GENERATE("users", "plugin-reload"), "{}") ==
          Events{"no access", "reply", "disconnect"});
  }
  SECTION("other commands do not delay the disconnect") {
    CHECK(run("compaction-use", R"({"name":"any"})") == Events{"disconnect", "no access", "reply"});
  }
}

TEST_CASE("access: a new session does not inherit the login of its slot") {
  GuardedStore node;
  REQUIRE(node.store().authenticate(node.session, "", "root").is_ok());
  node.store().close_session(node.session);
  node.session = node.store().open_session("test", "nowhere").value();
  CHECK(node.put("k", "v")->status.code() == StatusCode::UNAUTHENTICATED);
  CHECK(node.store().info("status").status().code() == StatusCode::UNAUTHENTICATED);
  CHECK(node.store().info("ready").has_value());
}

TEST_CASE("access: in protected mode an exposed transport serves only loopback") {
  StoreFixture node;
  StoreTable& exposed = node.facade->add_table();
  exposed.is_exposed = true;
  const Store store(&exposed.table);
  for (const char* peer : {"127.0.0.1:5", "127.8.0.1:5", "[::1]:5", "[::ffff:127.0.0.1]:5"}) {
    CHECK(store.open_session("test", peer).has_value());
  }
  for (const char* peer : {"10.0.0.1:5", "[::ffff:10.0.0.1]:5", "[::]:5", "a client", ""}) {
    CHECK(store.open_session("test", peer).status().code() == StatusCode::FORBIDDEN);
    CHECK(node.store().open_session("test", peer).has_value());
  }
  CHECK(store.info("lsm").status().code() == StatusCode::FORBIDDEN);
  CHECK(store.info("health").has_value());
  CHECK(node.store().info("lsm").has_value());
}

}  // namespace kvhost::host::testing
