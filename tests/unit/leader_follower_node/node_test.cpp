// A whole node in this process, over a host in memory: what it tells of itself.
#include <atomic>
#include <catch2/catch.hpp>
#include <chrono>
#include <filesystem>
#include <functional>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "kvhost/plugin.hpp"
#include "kvhost/testing/fake_state_machine.hpp"
#include "kvhost/testing/under_test.hpp"
#include "leader_follower.hpp"
#include "support/certificates.hpp"

KVHOST_PLUGIN("org.kvhost.test", "0.1.0",
              kvhost::replication<kvhost::leader_follower::LeaderFollower>("leader-follower"))

using namespace kvhost::leader_follower;
using namespace kvhost::testing;
using Catch::Matchers::Contains;
using kvhost::StatusCode;

namespace {

ReplicationUnderTest make(FakeHost& host, Values values = {}) {
  values["listen"] = "127.0.0.1:0";
  return ReplicationUnderTest(
      Component::create(*find_component(kvhost_plugin_v1(), "leader-follower"), host,
                        std::move(values))
          .value());
}

bool eventually(const std::function<bool()>& is_so) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (!is_so()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  return true;
}

bool says(const std::string& text, const std::string& words) {
  return text.find(words) != std::string::npos;
}

void put(ReplicationUnderTest& strategy, const std::string& batch) {
  const auto proposal = strategy.propose({batch});
  REQUIRE(proposal->wait());
  REQUIRE(proposal->status().to_string() == "ok");
}

bool journal_has(FakeHost& host, const std::string& batch) {
  for (const auto& entry : host.journal().entries("leader-follower")) {
    if (says(entry.payload, batch)) return true;
  }
  return false;
}

// A state machine whose calls can fail for lack of a key. Only one may exist at a time.
struct KeylessMachine {
  static inline std::atomic<bool> fails_reports;
  static inline std::atomic<bool> fails_checkpoints;
  static inline std::atomic<bool> fails_begin;
  static inline std::atomic<bool> fails_commit;
  static inline std::atomic<int> failures;
  static inline std::atomic<int> aborts;
  static inline const kvh_state_machine* real;

  template <auto kSlot, std::atomic<bool>& kFails, typename... Arguments>
  static int32_t call(Arguments... arguments) noexcept {
    if (!kFails) return (real->*kSlot)(arguments...);
    ++failures;
    return kvhost::detail::write_error(std::get<kvh_error*>(std::tuple(arguments...)),
                                       KVH_ENCRYPTION_KEY_MISSING, "key 00ab is missing");
  }

  KeylessMachine() {
    fails_reports = fails_checkpoints = fails_begin = fails_commit = false;
    failures = aborts = 0;
    real = state.table();
    table.peer_report = &call<&kvh_state_machine::peer_report, fails_reports>;
    table.peer_answer = &call<&kvh_state_machine::peer_report, fails_reports>;
    table.checkpoint_open = &call<&kvh_state_machine::checkpoint_open, fails_checkpoints>;
    table.install_begin = &call<&kvh_state_machine::install_begin, fails_begin>;
    table.install_commit = &call<&kvh_state_machine::install_commit, fails_commit>;
    table.install_suspend = real->install_abort;
    table.install_abort = [](void* self, uint64_t install) noexcept {
      ++aborts;
      real->install_abort(self, install);
    };
  }
  void attach(ReplicationUnderTest& strategy) const {
    Component& component = strategy.component();
    REQUIRE(component.start().is_ok());
    REQUIRE(component.table<kvh_replication>()->attach(component.self(), &table, nullptr) == KVH_OK);
  }

  FakeStateMachine state;
  kvh_state_machine table = *state.table();
};

}  // namespace

TEST_CASE("node: as soon as it has started it tells of the batches that its log holds") {
  FakeHost host;
  {
    // What an earlier life has acknowledged, and no leader has confirmed.
    const auto journal = kvhost::Journal::open(host.journal().table(), "leader-follower").value();
    HardState state;
    state.identity = 7;
    state.incarnation = 5;
    state.base.position = {{1, node_key("node2")}, 1};
    for (const char* const id : {"node1", "node2"}) state.base.members.insert({id, "127.0.0.1:1"});
    REQUIRE(JournalDriver::store_state(*journal, state).is_ok());
    std::vector<Entry> entries;
    std::vector<kvhost::JournalEntryView> views;
    for (uint64_t index = 2; index <= 4; ++index) {
      entries.push_back(Entry::order(index, state.base.position.epoch, EntryKind::kBatch, 0,
                                     draft_payload("batch")));
      views.push_back({index, 1, entries.back().payload.bytes});
    }
    journal->append(views, [](const kvhost::Status&) {});
  }
  FakeStateMachine machine;
  auto strategy = make(host, {{"peers[0].id", "node2"}, {"peers[0].address", "127.0.0.1:1"}});
  REQUIRE(strategy.attach(machine).is_ok());
  const std::string status = strategy.status();
  CHECK_THAT(status, Contains("\"last_batch_index\":4"));
  CHECK(machine.applied().index < 4);
}

TEST_CASE("node: its status names what was acknowledged, and waits for nobody") {
  static std::atomic<bool> is_held;
  FakeHost host;
  FakeStateMachine machine;
  // The loop asks for a stamp whenever it orders a batch.
  kvh_state_machine table = *machine.table();
  table.now_ms = [](void*) noexcept -> uint64_t {
    while (is_held) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    return 1;
  };
  auto strategy = make(host);
  Component& component = strategy.component();
  REQUIRE(component.start().is_ok());
  REQUIRE(component.table<kvh_replication>()->attach(component.self(), &table, nullptr) == KVH_OK);
  const auto first = strategy.propose({"first"});
  REQUIRE(first->wait());
  CHECK_THAT(strategy.status(), Contains("\"last_batch_index\":3"));
  is_held = true;
  const auto second = strategy.propose({"second"});
  const auto begun = std::chrono::steady_clock::now();
  for (int i = 0; i < 20; ++i) CHECK_THAT(strategy.status(), Contains("\"role\":\"leader\""));
  CHECK(std::chrono::steady_clock::now() - begun < std::chrono::seconds(1));
  is_held = false;
  REQUIRE(second->wait());
  CHECK_THAT(strategy.status(), Contains("\"last_batch_index\":4"));
}

TEST_CASE("node: a leader that refuses writes for want of room says so in its status") {
  FakeHost host;
  FakeStateMachine machine;
  auto strategy = make(host);
  REQUIRE(strategy.attach(machine).is_ok());
  const auto first = strategy.propose({"first"});
  REQUIRE(first->wait());
  REQUIRE(first->status().to_string() == "ok");
  CHECK_FALSE(says(strategy.status(), "\"obstacle\""));
  machine.fail_apply(KVH_NO_SPACE);
  const auto waiting = strategy.propose({"waiting"});
  CHECK(eventually(
      [&] { return says(strategy.status(), "the disk of the leader, node1, is full"); }));
  const auto refused = strategy.propose({"refused"});
  REQUIRE(refused->wait());
  CHECK(refused->status().code() == StatusCode::NO_SPACE);
  machine.fail_apply(KVH_OK);
  REQUIRE(waiting->wait());
  CHECK(waiting->status().is_ok());
  CHECK(eventually([&] { return !says(strategy.status(), "\"obstacle\""); }));
}

TEST_CASE("node: replay_log applies the entries above the state and reports a missing META") {
  FakeHost host;
  const bool has_meta = GENERATE(true, false);
  {
    const auto journal = kvhost::Journal::open(host.journal().table(), "leader-follower").value();
    HardState state;
    state.identity = 7;
    state.incarnation = 5;
    state.base.position = {{1, node_key("node1")}, 1};
    if (has_meta) REQUIRE(JournalDriver::store_state(*journal, state).is_ok());
    REQUIRE(journal->truncate_before(2).is_ok());
    const Entry entry =
        Entry::order(2, state.base.position.epoch, EntryKind::kBatch, 0, draft_payload("batch"));
    const std::vector<kvhost::JournalEntryView> views{{2, 1, entry.payload.bytes}};
    journal->append(views, [](const kvhost::Status&) {});
  }
  FakeStateMachine machine;
  const kvhost::Status replayed = LeaderFollower::replay_log("data", host.journal().table(),
                                                             kvhost::StateMachine(machine.table()));
  CHECK(replayed.code() == (has_meta ? StatusCode::OK : StatusCode::CORRUPTION));
  CHECK(machine.applied().index == 2);
}

TEST_CASE("node: a common base overrides bootstrap, and may be offered again") {
  FakeHost host;
  FakeStateMachine machine;
  machine.set_common_base({77, "node1", {"node1"}});
  for (uint64_t term = 1; term <= 2; ++term) {
    auto strategy = make(host, {{"bootstrap", "existing"}});
    CHECK(strategy.view()->membership == KVH_MEMBERSHIP_WAITING);
    REQUIRE(strategy.attach(machine).is_ok());
    REQUIRE(eventually([&] { return machine.applied().index > term; }));
    const kvhost::StrategyView view = strategy.view().value();
    CHECK(view.membership == KVH_MEMBERSHIP_MEMBER);
    CHECK(view.leader == "node1");
    CHECK(view.term == term);
    CHECK(view.commit_index > term);
    CHECK(machine.applied().incarnation == 77);
  }
  CHECK(machine.faults().empty());
}

TEST_CASE("node: it reports a certificate without its id, and no reload loses the id") {
  const CertificateAuthority authority;
  const std::string folder = std::filesystem::path(authority.certificate()).parent_path();
  const Values files{{"tls_ca", authority.certificate()},
                     {"tls_cert", folder + "/peer.crt"},
                     {"tls_key", folder + "/peer.key"}};
  authority.issue(folder, "node7", "127.0.0.1");
  FakeHost host;
  FakeStateMachine machine;
  auto strategy = make(host, files);
  CHECK(host.logged("lacks node1"));
  REQUIRE(strategy.attach(machine).is_ok());
  CHECK(strategy.component().reconfigure(files).is_ok());
  authority.issue(folder, "node1", "127.0.0.1");
  CHECK(strategy.component().reconfigure(files).is_ok());
  authority.issue(folder, "node7", "127.0.0.1");
  CHECK(strategy.component().reconfigure(files).code() == StatusCode::CONFIG_ERROR);
}

TEST_CASE("node: it erases an idle log once, and keeps later entries after a restart") {
  FakeHost host;
  FakeStateMachine machine;
  uint64_t index = 0;
  {
    auto strategy = make(host);
    REQUIRE(strategy.attach(machine).is_ok());
    put(strategy, "plain");
    machine.make_durable();
    CHECK(journal_has(host, "plain"));
    index = machine.applied().index;
    machine.set_erase_through(index);
    REQUIRE(eventually([&] { return strategy.view()->erased_through == index; }));
    CHECK_FALSE(journal_has(host, "plain"));
    put(strategy, "encrypted");
    machine.make_durable();
  }
  auto strategy = make(host);
  REQUIRE(strategy.attach(machine).is_ok());
  REQUIRE(eventually([&] { return strategy.view()->erased_through == index; }));
  std::this_thread::sleep_for(std::chrono::milliseconds(1200));  // one interval between cuts
  CHECK(journal_has(host, "encrypted"));
  CHECK(machine.faults().empty());
}

TEST_CASE("node: a batch with a missing key is an obstacle, and not corruption") {
  FakeHost host;
  FakeStateMachine machine;
  {
    auto strategy = make(host);
    REQUIRE(strategy.attach(machine).is_ok());
    put(strategy, "first");
    machine.fail_apply(KVH_ENCRYPTION_KEY_MISSING);
    const auto proposal = strategy.propose({"secret"});
    REQUIRE(proposal->wait());
    CHECK(proposal->status().code() == StatusCode::OUTCOME_UNKNOWN);
    REQUIRE(eventually([&] { return !strategy.view()->obstacle.empty(); }));
    CHECK(strategy.view()->corruption.empty());
  }
  CHECK(journal_has(host, "secret"));
  CHECK_FALSE(host.logged("secret"));
  const kvhost::Status replayed = LeaderFollower::replay_log("data", host.journal().table(),
                                                             kvhost::StateMachine(machine.table()));
  CHECK(replayed.code() == StatusCode::ENCRYPTION_KEY_MISSING);
}

TEST_CASE("node: a new member joins by itself once a missing key has been added") {
  std::atomic<bool>* const fails =
      GENERATE(&KeylessMachine::fails_reports, &KeylessMachine::fails_checkpoints,
               &KeylessMachine::fails_begin, &KeylessMachine::fails_commit);
  const bool is_on_leader = fails == &KeylessMachine::fails_checkpoints;
  KeylessMachine keyless;
  FakeStateMachine other;
  *fails = true;
  FakeHost first_host;
  FakeHost second_host;
  second_host.node().node_id = kvhost::detail::to_bytes("node2");
  auto follower = make(second_host, {{"leader", "node1"},
                                     {"peers[0].id", "node1"},
                                     {"peers[0].address", "127.0.0.1:1"}});
  if (is_on_leader) REQUIRE(follower.attach(other).is_ok());
  if (!is_on_leader) keyless.attach(follower);
  auto leader = make(first_host, {{"leader", "node1"},
                                  {"peers[0].id", "node2"},
                                  {"peers[0].address", follower.view()->address}});
  if (is_on_leader) keyless.attach(leader);
  if (!is_on_leader) REQUIRE(leader.attach(other).is_ok());

  REQUIRE(eventually([] { return KeylessMachine::failures >= 2; }));
  if (!is_on_leader) {
    CHECK(eventually([&] { return says(leader.view()->peers.at(0).problem, "key 00ab"); }));
  }
  if (fails == &KeylessMachine::fails_begin) {
    CHECK(eventually([&] { return says(follower.view()->obstacle, "key 00ab"); }));
    CHECK(KeylessMachine::failures < 8);
  }
  CHECK(leader.view()->corruption.empty());
  CHECK(follower.view()->corruption.empty());
  CHECK(KeylessMachine::aborts == 0);

  *fails = false;
  REQUIRE(eventually([&] { return keyless.state.installs() + other.installs() == 1; }));
  CHECK(eventually([&] {
    return follower.view()->obstacle.empty() && leader.view()->obstacle.empty() &&
           leader.view()->peers.at(0).problem.empty();
  }));
  put(leader, "batch");
}
