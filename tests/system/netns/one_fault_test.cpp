// One fault at a time, and what a cluster does while it lasts.
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <random>
#include <thread>

#include "nodes.hpp"
#include "support/skip.hpp"

namespace kvhost::testing {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// The strategies of this build.
const std::vector<std::string> kStrategies = {
#ifdef KVHOST_HAS_LEADER_FOLLOWER
    "leader-follower",
#endif
#ifdef KVHOST_HAS_RAFT
    "raft",
#endif
};

bool is_skipped(const std::string& strategy) {
  const bool is_built = std::count(kStrategies.begin(), kStrategies.end(), strategy) > 0;
  const std::string why = is_built ? Network::obstacle() : "this build has no " + strategy;
  if (!why.empty()) skip(why);
  return !why.empty();
}

// Three nodes that serve.
struct Trio {
  explicit Trio(const std::string& strategy, const std::string& options = "")
      : nodes(network, 3, strategy, options) {
    for (int node = 0; node < 3; ++node) nodes.start(node);
    for (int node = 0; node < 3; ++node) put(node);
    find_leader();
  }

  template <typename Condition>
  void await(const std::string& what, Condition holds) const {
    for (const auto end = Clock::now() + 30s; !holds(); std::this_thread::sleep_for(20ms)) {
      if (Clock::now() > end) FAIL("waited in vain for " << what << "\n" << nodes.logs());
    }
  }
  void find_leader() {
    await("a leader", [&] { return (leader = nodes.leader().value_or(-1)) >= 0; });
    second = (leader + 1) % 3;
    third = (leader + 2) % 3;
  }
  // One attempt.
  Status try_put(int node, std::chrono::milliseconds patience, const std::string& key = "k",
                 const std::string& value = "v") const {
    auto client = nodes.connect(node, patience);
    return client ? client->put(key, value).status()
                  : Status(StatusCode::CONNECTION_FAILED, "no connection");
  }
  void put(int node, const std::string& key = "k", const std::string& value = "v") const {
    await("a write at " + Nodes::name(node), [&] { return try_put(node, 1s, key, value).is_ok(); });
  }
  void expect(int node, const std::string& key, const std::string& value) const {
    await(key + " at " + Nodes::name(node), [&] {
      auto client = nodes.connect(node, 1s);
      if (!client) return false;
      const auto entry = client->get(key);
      if (entry) REQUIRE((entry->has_value() && (*entry)->value == value));
      return entry.has_value();
    });
  }
  uint64_t term(int node) const {
    auto client = nodes.connect(node, 5s);
    REQUIRE(client);
    const auto status = client->info("status");
    REQUIRE(status);
    const std::string name = "\"term\":";
    return std::stoull(
        status->substr(status->find(name, status->find("\"status\":{"))).substr(name.size()));
  }

  Network network{3};
  Nodes nodes;
  int leader = 0;
  int second = 0;
  int third = 0;
};

// Changes a byte of `text` in every file that has it near its beginning; returns how many do.
int damage(const std::string& directory, const std::string& text) {
  int damaged = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    std::string front(1 << 20, '\0');
    if (!entry.is_regular_file()) continue;
    std::ifstream(entry.path()).read(front.data(), std::ssize(front));
    const std::size_t at = front.find(text);
    if (at == std::string::npos) continue;
    std::fstream(entry.path()).seekp(static_cast<std::streamoff>(at)).put('?');
    ++damaged;
  }
  return damaged;
}

}  // namespace

TEST_CASE("netns: a raft node that is cut off begins no term to unseat the leader with") {
  if (is_skipped("raft")) return;
  Trio trio("raft");
  for (const int other : {trio.leader, trio.second}) {
    trio.network.cut(trio.third, other);
    trio.network.cut(other, trio.third);
  }
  const uint64_t term = trio.term(trio.third);
  std::this_thread::sleep_for(2500ms);  // three election timeouts, at least
  CHECK(trio.term(trio.third) == term);
  trio.put(trio.second, "meanwhile", "written");
  trio.network.heal();
  trio.expect(trio.third, "meanwhile", "written");
}

TEST_CASE("netns: a cluster serves while a link carries one way only") {
  const std::string strategy = GENERATE(from_range(kStrategies));
  if (is_skipped(strategy)) return;
  Trio trio(strategy);
  trio.network.cut(trio.leader, trio.third);
  std::this_thread::sleep_for(1s);
  trio.put(trio.second, "meanwhile", "written");
  trio.expect(trio.second, "meanwhile", "written");
}

TEST_CASE("netns: raft goes on without a leader that cannot do its work") {
  if (is_skipped("raft")) return;
  Trio trio("raft");
  const uint64_t term = trio.term(trio.leader);
  SECTION("it hears nobody") {
    for (const int other : {trio.second, trio.third}) trio.network.cut(other, trio.leader);
  }
  SECTION("its disk is full") { REQUIRE(trio.nodes.fill_disk(trio.leader)); }
  SECTION("its disk hangs") {
    if (!SlowDisk::is_to_be_had()) return skip(SlowDisk::obstacle());
    REQUIRE(trio.nodes.slow_disk(trio.leader, 5s));
  }
  trio.await("a write in a new term", [&] {
    const bool is_new = trio.term(trio.second) > term;
    return trio.try_put(trio.second, 1s).is_ok() && is_new;
  });
  CHECK(trio.term(trio.third) > term);
}

TEST_CASE("netns: a member whose log is corrupt replaces itself, and nothing is lost") {
  const std::string strategy = GENERATE(from_range(kStrategies));
  if (is_skipped(strategy)) return;
  Trio trio(strategy);
  const std::string value = "what must not change";
  trio.put(trio.leader, "precious", value);
  // What follows it in the log proves that this is no torn tail.
  for (int i = 0; i < 20; ++i) {
    trio.put(trio.leader);
    trio.expect(trio.third, "precious", value);
  }
  const std::filesystem::path data = trio.nodes.data_of(trio.third);
  trio.await("the member has stored a feature level that lets it heal", [&] {
    std::string word;
    int format = 0;
    int level = 0;
    std::ifstream(data / "data/LEVEL") >> word >> format >> level;
    return level >= 7;
  });
  trio.nodes.kill(trio.third);
  REQUIRE(damage(trio.nodes.data_of(trio.third), value) > 0);
  const auto ended = trio.nodes.try_start(trio.third);
  if (ended) FAIL(strategy << ": " << ended->err);
  trio.await("the old files are set aside", [&] { return exists(data / "data/damaged"); });
  for (int node = 0; node < 3; ++node) trio.expect(node, "precious", value);
}

TEST_CASE("netns: no write is refused during a rolling restart") {
  const std::string strategy = GENERATE(from_range(kStrategies));
  if (is_skipped(strategy)) return;
  Trio trio(strategy);
  for (const int node : {trio.second, trio.third, trio.leader}) {
    const int stays = (node + 1) % 3;
    Status outcome;
    int written = 0;
    {
      const std::jthread writer([&](const std::stop_token& stop) {
        for (; outcome.is_ok() && !stop.stop_requested(); ++written) {
          outcome = trio.try_put(stays, 10s, "k", std::to_string(written));
          std::this_thread::sleep_for(2ms);
        }
      });
      trio.await("another leader", [&] {
        if (trio.nodes.leader().value_or(node) != node) return true;
        trio.nodes.command(node, "transfer-leader", "{\"id\":\"" + Nodes::name(stays) + "\"}");
        return false;
      });
      trio.nodes.kill(node, SIGTERM);
      trio.nodes.start(node);
      trio.put(node, "back");
    }
    INFO(strategy << ", " << Nodes::name(node) << ": " << outcome.to_string() << "\n"
                  << trio.nodes.logs());
    REQUIRE(outcome.is_ok());
    trio.expect(node, "k", std::to_string(written - 1));
  }
}

TEST_CASE("netns: a new node gets its data no faster than the rate allows") {
  const std::string strategy = GENERATE(from_range(kStrategies));
  if (is_skipped(strategy)) return;
  Trio trio(strategy,
            strategy == "raft" ? "snapshot_rate = \"1MiB\"\n" : "checkpoint_rate = \"1MiB\"\n");
  // 6 MiB that do not compress, in values that a slow machine writes within one attempt.
  std::string value(64 << 10, '\0');
  for (unsigned i = 1; i <= 96; ++i) {
    std::generate(value.begin(), value.end(), std::minstd_rand(i));
    trio.put(trio.leader, std::to_string(i), value);
  }
  trio.nodes.kill(trio.third);
  const auto begun = Clock::now();
  REQUIRE(trio.nodes.replace(trio.third) == "");
  trio.expect(trio.third, "96", value);
  CHECK(trio.nodes.check().exit_code == 0);
  // Some may go at once. A slow machine cannot fail this.
  CHECK(Clock::now() - begun > 4s);
}

}  // namespace kvhost::testing
