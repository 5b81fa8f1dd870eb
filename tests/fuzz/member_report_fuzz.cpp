// Feeds arbitrary member reports to a node, which evaluates all that it has heard after each one.
// Each line is a report. The members "a" and "b" and the unknown peer "c" send them in turn.
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "fuzz/property.hpp"
#include "kvhost/healing/comparisons.hpp"
#include "kvhost/healing/rejoin_desk.hpp"
#include "kvhost/healing/rejoiner.hpp"
#include "replica/members.hpp"
#include "support/crash_file_system.hpp"
#include "unit/healing/still_node.hpp"

namespace kvhost::host {
namespace {

using fuzz::require;
namespace json = boost::json;

// Passes reports to a board as DiskMonitor does, but with a clock that the input drives.
struct BoardMonitor final : ReplicaMonitor {
  json::value report() const override { return board.own().to_json(); }
  Status take_report(std::string_view id, const json::value* disk, Sender sender) override {
    return board.take({std::string(id), sender.is_member, true, node.now_ms}, disk);
  }
  uint64_t conditions() const override { return 0; }
  bool log_lost(std::string_view /*cause*/) override { return false; }
  void log_opened(uint64_t /*last_index*/) override {}
  bool may_rebuild_from(std::string_view /*id*/) const override { return false; }
  Status admit_install(uint64_t /*index*/, uint64_t /*bytes*/) override { return {}; }
  void note_removal(const std::string& /*id*/) override {}
  void compare(uint64_t /*index*/, uint64_t /*now_ms*/,
               Result<engine::DigestScan> /*scan*/) override {}
  void installed() override {}
  bool is_withdrawn() const override { return false; }
  bool may_lead() const override { return true; }

  ReportBoard board{"self", 1};
  StillNode node;
};

// The strategy of a leader that has lost its connection to "a".
struct LeaderOrdering final : Ordering {
  const std::string& name() const override { return strategy; }
  uint64_t traits() const override { return 0; }
  void propose(const kvh_call& /*call*/, std::string_view /*batch*/,
               ProposalDone /*done*/) override {}
  void read_barrier(const kvh_call& /*call*/, BarrierDone /*done*/) override {}
  void when_applied(uint64_t /*index*/, std::function<void()> /*then*/) override {}
  ReplicaFacts facts() const override { return {}; }
  Result<engine::StateDigest> digest(uint64_t /*index*/, uint64_t /*now_ms*/) override {
    return engine::StateDigest();
  }
  std::optional<std::string> leader_hint() const override { return std::nullopt; }
  std::string status() const override { return {}; }
  support::ClusterView view() const override {
    support::ClusterView cluster;
    for (const char* const id : {"a", "b"}) {
      support::ViewPeer& peer = cluster.peers.emplace_back();
      peer.id = id;
      peer.address = peer.id + ":1";
      peer.connected = peer.id != "a";
    }
    return cluster;
  }
  void command(const kvh_call& /*call*/, std::string_view command, std::string_view arguments,
               CommandDone done) override {
    require(command != "remove" || json::parse(arguments).at("node") == "a",
            "no report removes a connected member");
    done(std::string());
  }

  std::string strategy = "raft";
};

class Receiver {
 public:
  Receiver() {
    members_.set_monitor(&monitor_);
    members_.set_others({"a", "b"});
    monitor_.board.change_memory([](PulseMemory& memory) { memory.cluster = 7; });
    monitor_.board.update([](HealthReport& own) {
      own.release = "1.0";
      own.compared = {10, 20};
    });
    require(files_.create_directories("/d").is_ok(), "setup");
  }

  void take(const std::string& id, std::string_view report) {
    monitor_.node.now_ms += 1000;
    const StatusCode code = members_.take_report(id, report).code();
    require(code == StatusCode::OK || code == StatusCode::PROTOCOL_ERROR ||
                code == StatusCode::ENCRYPTION_KEY_MISSING ||
                code == StatusCode::FORMAT_UNSUPPORTED || code == StatusCode::CONFLICT,
            "the error code");
    evaluate_members();
    evaluate_disks();
    const std::string own = members_.report();
    require(own.size() <= 1024 && Members(clock_, {}).take_report("self", own),
            "the peers accept this node's report");
  }

  // A peer's clock is extrapolated, so some faults show only after time has passed.
  void evaluate_later() {
    for (const int64_t start = boot_ms(); boot_ms() == start;) continue;
    evaluate_members();
  }

 private:
  void evaluate_members() {
    static_cast<void>(members_.agreed_time_ms(/*is_leader=*/false));
    require(!members_.endpoints().contains("c"), "only members have endpoints");
    const uint64_t level = members_.reachable_level(/*is_leader=*/true);
    require(level >= 1 && level <= kFeatureLevel, "the level is one that this node supports");
    engine::WriteBatch batch;
    batch.put(0, "key", "value");
    require(members_.admit(batch.bytes()) || !members_.with_other_limits().empty(),
            "only a member with other limits rejects a small write");
    const Members::ByFreeSpace space = members_.by_free_space();
    require(space.full.size() + space.roomy.size() == 2, "each member is either full or not");
    require(members_.with_other_access().find('c') == std::string::npos, "only members differ");
  }

  void evaluate_disks() {
    PeerReports peers = monitor_.board.peers(monitor_.node.now_ms);
    for (const auto& [id, peer] : peers) {
      const auto again = HealthReport::from_json(json::parse(json::serialize(peer.to_json())));
      require(again && again->to_json() == peer.to_json() && again->pulse == peer.pulse,
              "a report survives a round trip");
    }
    require(!monitor_.board.memory().peers.contains("c"), "only members are remembered");
    const support::ClusterView view = ordering_.view();
    desk_.examine(view, peers, /*is_dialing=*/false);
    const HealthReport own = monitor_.board.own();
    const Arbiter arbiter({own, peers, view}, node_id_, monitor_.node);
    const std::vector<RejoinAnswer> answers = desk_.answer(arbiter, {own, peers, view});
    for (const RejoinAnswer& answer : answers) {
      require(!answer.is_agreed || answer.text == "a:1", "only a lost member may replace itself");
    }
    monitor_.board.update([&](HealthReport& report) { report.answers = answers; });
    if (const auto refused = arbiter.refusal_to_adopt()) {
      require(*refused == peers.at("a").process, "no refusal costs the quorum");
    }
    const bool had_stopped = monitor_.node.has_stopped;
    rejoiner_.look(ordering_, peers, 0, /*may_ask=*/true);
    if (!had_stopped && rejoiner_.end().restarts) {
      require(resume_rejoin(files_, "/d").has_value(), "the restart accepts the marker");
    }
    peers.erase("c");
    differences_.look({own, peers, view}, /*is_voter=*/true);
    require(!differences_.must_withdraw(), "one comparison does not withdraw a member");
    static_cast<void>(starter_.may_begin({own, peers, view}, false, 1, monitor_.node.now_ms));
  }

  GuardedClock clock_{std::chrono::minutes(1)};
  BoardMonitor monitor_;
  Members members_{clock_, {1 << 10, 1 << 20, 1 << 24}};
  LeaderOrdering ordering_;
  engine::testing::CrashFileSystem files_;
  RejoinDesk desk_{ordering_, monitor_.node, engine::null_logger()};
  const std::string node_id_ = "self";
  Rejoiner rejoiner_{
      {files_, "/d", "raft", monitor_.board, engine::null_logger(), "", monitor_.node}, {}};
  Differences differences_;
  ComparisonStarter starter_{1000};
};

void check_reports(std::string_view lines) {
  Receiver receiver;
  constexpr std::size_t kMostReports = 64;
  std::size_t at = 0;
  for (std::size_t count = 0; at < lines.size() && count < kMostReports; ++count) {
    const std::string_view report = lines.substr(at, lines.find('\n', at) - at);
    receiver.take({"abc"[count % 3]}, report);
    at += report.size() + 1;
  }
  // Waiting is slow, so only inputs with a number near 2^63 do it.
  if (lines.find("922337203685477") != std::string_view::npos) receiver.evaluate_later();
}

}  // namespace
}  // namespace kvhost::host

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kvhost::host::check_reports({reinterpret_cast<const char*>(data), size});
  return 0;
}
