#include "nodes.hpp"

#include <signal.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <thread>

namespace kvhost::testing {
namespace {

using std::chrono::milliseconds;
constexpr std::size_t kTailBytes = 6000;

std::string tail(const std::string& text) {
  return text.size() <= kTailBytes ? text : text.substr(text.size() - kTailBytes);
}

}  // namespace

Nodes::Nodes(Network& network, int count, std::string strategy, const std::string& options,
             const std::string& sections)
    : network_(network),
      count_(count),
      strategy_(std::move(strategy)),
      disks_(static_cast<std::size_t>(count)),
      cluster_(strategy_ == "raft" ? Strategy::kRaft : Strategy::kLeaderFollower,
               make_machines(sections), options) {}

std::vector<NodeMachine> Nodes::make_machines(const std::string& sections) {
  std::vector<NodeMachine> machines;
  for (int node = 0; node < count_; ++node) {
    REQUIRE(disks_[static_cast<std::size_t>(node)].mount_tmpfs("size=400m"));
    (void)shift_clock(node, milliseconds(0));
    auto wrapper = network_.inside(node);
#ifdef KVHOST_SHIFTED_CLOCK
    wrapper.insert(wrapper.end(), {"env", "LD_PRELOAD=" KVHOST_SHIFTED_CLOCK,
                                   "KVHOST_CLOCK_SHIFT=" + clock_file(node)});
#endif
    const std::string http = "[[transport]]\nplugin = \"http\"\n[transport.options]\nlisten = \"" +
                             http_host(node) + ":" + std::to_string(kHttpPort) + "\"\n";
    machines.push_back({network_.address(node), data_of(node) + "/data", wrapper,
                        "[security]\nallow_insecure = true\n" + http + sections});
  }
  return machines;
}

void Nodes::kill(int node, int signal_number) {
  earlier_logs_[node] = tail(cluster_.kill(name(node), signal_number).err);
}

bool Nodes::slow_disk(int node, milliseconds by) {
  if (!SlowDisk::is_to_be_had() || !runs(node)) return false;
  slow_disks_.push_back(std::make_unique<SlowDisk>(cluster_.process_id(name(node)), by));
  return true;
}

bool Nodes::fill_disk(int node) {
  std::ofstream filler(filler_of(node), std::ios::binary | std::ios::app);
  const std::string piece(1 << 20, 'x');
  while (filler.write(piece.data(), static_cast<std::streamsize>(piece.size())).flush()) {
  }
  return true;
}

void Nodes::empty_disks() {
  for (int node = 0; node < count_; ++node) std::filesystem::remove(filler_of(node));
}

std::string Nodes::replace(int node) {
  cluster_.wipe(name(node));
  const int asked = (node + 1) % count_;
  const std::string id = "{\"id\":\"" + name(node) + "\"";
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  // An answer that was lost shows by the next: no such member, or a member already.
  const auto insist = [&](const std::string& order, const std::string& arguments,
                          const std::vector<std::string>& done) {
    for (std::string answer;;) {
      answer = command(asked, order, arguments);
      for (const std::string& words : done) {
        if (answer.find(words) != std::string::npos) return std::string();
      }
      if (std::chrono::steady_clock::now() > end) return order + ": " + answer;
      // Where nobody is elected another than a lost leader is promoted: whoever has the newest log.
      if (answer.find("no leader") != std::string::npos && strategy_ != "raft") {
        for (int other = 1; other < count_; ++other) {
          (void)command((node + other) % count_, "promote", "{}");
        }
      }
      std::this_thread::sleep_for(milliseconds(200));
    }
  };
  std::string problem =
      insist("remove", id + "}", {"{", "the node is not a member", "is not a member"});
  if (!problem.empty()) return problem;
  if (strategy_ == "raft") cluster_.write_config(name(node), "bootstrap = \"existing\"\n");
  start(node);
  problem = insist("add", id + ",\"address\":\"" + cluster_.peer_address(name(node)) + "\"}",
                   {"{", "is already a member"});
  // Until it votes, another disk that is lost would take the majority with it, for good.
  while (problem.empty() && strategy_ == "raft" && !votes(node)) {
    if (std::chrono::steady_clock::now() > end) problem = name(node) + " stays a learner";
    std::this_thread::sleep_for(milliseconds(50));
  }
  return problem;
}

bool Nodes::votes(int node) const {
  // Who can read knows the members, and so its own role.
  auto client = connect(node, milliseconds(1000));
  if (!client || !client->get("any")) return false;
  const auto status = client->info("status");
  return status && status->find("\"learner\"") == std::string::npos;
}

bool Nodes::shift_clock(int node, milliseconds by) {
#ifdef KVHOST_SHIFTED_CLOCK
  const int64_t shift = by.count();
  std::fstream file(clock_file(node), std::ios::in | std::ios::out | std::ios::binary);
  if (!file) file.open(clock_file(node), std::ios::out | std::ios::binary);
  file.write(reinterpret_cast<const char*>(&shift), sizeof(shift));
  return static_cast<bool>(file);
#else
  (void)node;
  (void)by;
  return false;
#endif
}

std::optional<client::Client> Nodes::connect(int node, milliseconds patience) const {
  client::ClientOptions options;
  options.endpoints = {endpoint(node)};
  options.connect_timeout = std::min(patience, milliseconds(1000));
  options.request_timeout = patience;
  auto client = client::Client::connect(options);
  if (!client) return std::nullopt;
  return std::move(*client);
}

std::optional<int> Nodes::leader() const {
  for (int node = 0; node < count_; ++node) {
    auto client = connect(node, milliseconds(300));
    if (!client) continue;
    const auto text = client->info("status");
    const auto at = text ? text->find("\"status\":{") : std::string::npos;
    if (at != std::string::npos &&
        text->find("\"role\":\"leader\"", at) < text->find("\"peers\"", at)) {
      return node;
    }
  }
  return std::nullopt;
}

std::string Nodes::command(int node, const std::string& command,
                           const std::string& arguments) const {
  auto client = connect(node, milliseconds(4000));
  if (!client) return "no connection";
  const auto answer = client->command("cluster-" + command, arguments);
  return answer ? *answer : answer.error().to_string();
}

host::testing::Finished Nodes::check() {
  std::string endpoints;
  for (int node = 0; node < count_; ++node) {
    endpoints += (node == 0 ? "" : ",") + endpoint(node);
  }
  return host::testing::NodeProcess(
             directory_.path(), {"--endpoint", endpoints, "--timeout", "20s", "cluster", "check"},
             {}, "kvctl")
      .wait();
}

std::string Nodes::logs() const {
  std::string all;
  for (int node = 0; node < count_; ++node) {
    all += name(node) + ":\n";
    if (const auto earlier = earlier_logs_.find(node); earlier != earlier_logs_.end()) {
      all += earlier->second + "--- killed\n";
    }
    all += tail(cluster_.log(name(node)));
  }
  return all;
}

}  // namespace kvhost::testing
