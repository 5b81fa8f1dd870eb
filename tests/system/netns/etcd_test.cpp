// etcd's Go client works through the transport etcd during faults. Its history must be
// linearizable, and its watches must deliver exactly the writes. tests/support/etcd_client records
// both. KVHOST_NETNS_SECONDS and KVHOST_NETNS_SEED choose a longer or another run.
#ifdef KVHOST_HAS_ETCD_CLIENT
#include <catch2/catch.hpp>
#include <sstream>

#include "faults.hpp"
#include "support/linearizability.hpp"
#include "support/skip.hpp"
#include "watchers.hpp"

namespace kvhost::testing {
namespace {

constexpr const char* kEtcdSections = R"([history]
retention = "1h"
[[transport]]
plugin = "etcd"
options.listen = "0.0.0.0:2379"
)";

// Passes the client's lines to the two checkers.
class EtcdRecord {
 public:
  EtcdRecord(const std::string& lines, Watchers& watchers) : watchers_(watchers) {
    std::istringstream input(lines);
    for (std::string kind; input >> kind;) {
      if (kind == "get" || kind == "put") read_call(input, kind == "put");
      if (kind == "watch" || kind == "event" || kind == "progress") read_watch(input, kind);
    }
    REQUIRE(input.eof());
    for (auto& [id, stretch] : stretches_) watchers_.note_stretch(std::move(stretch));
  }

  const History& history() const { return history_; }

 private:
  static Watchers::Write read_write(std::istream& input) {
    std::string key;
    std::string value;
    input >> key >> value;
    return {key, value == "-" ? std::nullopt : std::optional(value)};
  }

  void read_call(std::istream& input, bool is_write) {
    const Watchers::Write write = read_write(input);
    uint64_t begin = 0;
    uint64_t end = 0;
    input >> begin >> end;
    if (!is_write) {
      history_.end_read(history_.begin_read(write.first, begin), write.second, end);
      return;
    }
    uint64_t revision = 0;
    input >> revision;
    const History::Id id = history_.begin_write(write.first, write.second, begin);
    watchers_.note_attempt(write);
    if (end != 0) history_.end(id, end);
    if (revision != 0) watchers_.note_acknowledged(write, revision);
  }

  void read_watch(std::istream& input, const std::string& kind) {
    uint64_t id = 0;
    uint64_t revision = 0;
    input >> id >> revision;
    Watchers::Stretch& stretch = stretches_[id];
    if (kind == "watch") stretch.from = revision;
    // An event may not repeat a revision, nor follow the progress notification that covers it.
    if (revision < stretch.to + (kind == "event" ? 1 : 0)) {
      FAIL("watch " << id << ": " << kind << " " << revision << " follows " << stretch.to);
    }
    if (kind == "event") stretch.events[revision] = read_write(input);
    stretch.to = revision;
  }

  Watchers& watchers_;
  History history_;
  std::map<uint64_t, Watchers::Stretch> stretches_;
};

void check_etcd_api(const std::string& strategy) {
  if (const std::string why = Network::obstacle(); !why.empty()) {
    skip(why);
    return;
  }
  const uint64_t seed = from_environment("KVHOST_NETNS_SEED", 1);
  Network network(3);
  Nodes nodes(network, 3, strategy, "", kEtcdSections);
  std::vector<std::string> arguments = {"record"};
  for (int node = 0; node < nodes.count(); ++node) {
    nodes.start(node);
    arguments.push_back(network.address(node) + ":2379");
  }
  const engine::testing::TemporaryDirectory directory;
  host::testing::NodeProcess client(directory.path(), arguments, {},
                                    "../tests/support/etcd_client");
  // Each call of prints() waits for up to 20 s.
  const auto prints = [&](const std::string& text) {
    for (int attempt = 0; attempt < 5; ++attempt) {
      if (client.prints(text)) return true;
    }
    return false;
  };
  REQUIRE(prints("\nevent "));

  Faults faults(network, nodes, seed);
  faults.run_for(std::chrono::seconds(from_environment("KVHOST_NETNS_SECONDS", 15)));
  client.send(SIGTERM);
  const bool is_done = prints("\ndone\n");
  INFO("seed " << seed << "\n" << nodes.logs() << client.err());
  REQUIRE(faults.problem().empty());
  REQUIRE(is_done);

  Watchers watchers(nodes);
  const EtcdRecord record(client.out(), watchers);
  const std::string verdict = record.history().check() + watchers.finish();
  std::string summary;
  for (const auto& [name, count] : faults.counts()) summary += name + ", ";
  WARN(summary << record.history().ended() << " answers, " << watchers.events() << " events");
  INFO(verdict);
  CHECK(verdict.empty());
  CHECK(record.history().ended() > 100);
  CHECK(watchers.events() > 50);
}

}  // namespace

#ifdef KVHOST_HAS_RAFT
TEST_CASE("netns: etcd's API with raft") { check_etcd_api("raft"); }
#endif
#ifdef KVHOST_HAS_LEADER_FOLLOWER
TEST_CASE("netns: etcd's API with leader-follower") { check_etcd_api("leader-follower"); }
#endif

}  // namespace kvhost::testing
#endif
