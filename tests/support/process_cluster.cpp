#include "support/process_cluster.hpp"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <thread>

namespace kvhost::testing {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Clock = std::chrono::steady_clock;

bool eventually(const std::function<bool()>& is) {
  const auto end = Clock::now() + seconds(60);
  while (!is()) {
    if (Clock::now() > end) return false;
    std::this_thread::sleep_for(milliseconds(20));
  }
  return true;
}

std::string member_of(const std::string& json, const std::string& key) {
  const std::string name = "\"" + key + "\":";
  auto at = json.find(name);
  if (at == std::string::npos) return {};
  at += name.size();
  if (json[at] == '"') return json.substr(at + 1, json.find('"', at + 1) - at - 1);
  return json.substr(at, json.find_first_of(",}]", at) - at);
}

ProcessCluster::ProcessCluster(Strategy strategy, int nodes, std::string options)
    : strategy_(strategy), options_(std::move(options)) {
  // A corner of 127.0.0.0/8 for each cluster of each process.
  static std::atomic<int> counter{0};
  const auto pid = static_cast<unsigned>(getpid());
  network_ = "127." + std::to_string(16 + (pid >> 8) % 64) + "." + std::to_string(pid & 0xff) + ".";
  first_host_ = 1 + 10 * (counter.fetch_add(1) % 25);
  for (int i = 1; i <= nodes; ++i) names_.push_back("node" + std::to_string(i));
  for (const auto& name : names_) write_config(name);
}

ProcessCluster::ProcessCluster(Strategy strategy, const std::vector<NodeMachine>& machines,
                               std::string options)
    : strategy_(strategy), options_(std::move(options)) {
  for (const auto& machine : machines) {
    names_.push_back("node" + std::to_string(names_.size() + 1));
    machines_[names_.back()] = machine;
  }
  for (const auto& name : names_) write_config(name);
}

ProcessCluster::~ProcessCluster() { processes_.clear(); }

std::string ProcessCluster::add_node(const std::string& more) {
  names_.push_back("node" + std::to_string(names_.size() + 1));
  write_config(names_.back(), more);
  return names_.back();
}

std::string ProcessCluster::directory_of(const std::string& name) const {
  return directory_.path() + "/" + name;
}
std::string ProcessCluster::data_dir(const std::string& name) const {
  return std::filesystem::path(directory_of(name)) / machine_of(name).data_dir;
}
std::string ProcessCluster::config_path(const std::string& name) const {
  return directory_of(name) + "/node.toml";
}
std::string ProcessCluster::address(const std::string& name) const {
  return machine_of(name).address;
}
NodeMachine ProcessCluster::machine_of(const std::string& name) const {
  if (!machines_.empty()) return machines_.at(name);
  return {network_ + std::to_string(first_host_ + std::stoi(name.substr(4))), "data"};
}

void ProcessCluster::write_config(const std::string& name, const std::string& more,
                                  const std::string& cluster_id, const std::string& node_id) {
  std::filesystem::create_directories(directory_of(name));
  std::string peers;
  for (const auto& other : names_) {
    if (other == name || other == node_id) continue;
    peers += (peers.empty() ? "" : ", ") + ("{ id = \"" + other) + "\", address = \"" +
             peer_address(other) + "\" }";
  }
  const bool is_raft = strategy_ == Strategy::kRaft;
  const NodeMachine machine = machine_of(name);
  std::ofstream file(config_path(name));
  file << "[node]\nid = \"" << (node_id.empty() ? name : node_id) << "\"\ndata_dir = \""
       << machine.data_dir << "\"\n"
       << (is_raft && machines_.empty() ? "log_level = \"debug\"\n" : "")
       << "[engine]\nmemory = \"32MiB\"\nmemtable_size = \"1MiB\"\n[replication]\nplugin = \""
       << (is_raft ? "raft" : "leader-follower") << "\"\n[replication.options]\ncluster_id = \""
       << cluster_id << "\"\npeers = [ " << peers << " ]\n";
  if (machines_.empty()) {
    file << "listen = \"" << peer_address(name) << "\"\nadvertise = \"http://" << name
         << ".example\"\n"
         << (is_raft ? "" : "leader = \"node1\"\n");
  } else {
    // As in a container, the address on which a node listens is of no use to its peers.
    file << "listen = \"0.0.0.0:7400\"\n";
  }
  file << options_ << more << "[[transport]]\nplugin = \"tcp\"\n[transport.options]\nlisten = \""
       << tcp_address(name) << "\"\n[metrics]\nplugin = \"none\"\n"
       << machine.sections;
}

void ProcessCluster::start(const std::string& name) {
  if (const auto ended = try_start(name)) FAIL(name << ": " << ended->err);
}

std::optional<host::testing::Finished> ProcessCluster::try_start(const std::string& name) {
  auto process = std::make_unique<host::testing::NodeProcess>(
      directory_of(name), std::vector<std::string>{"--config", "node.toml"},
      machine_of(name).wrapper);
  const bool is_ready = process->prints("ready\n") || process->prints("ready\n");
  if (!is_ready) return process->wait();
  processes_[name] = std::move(process);
  return std::nullopt;
}

void ProcessCluster::start_all() {
  for (const auto& name : names_) start(name);
  for (const auto& name : names_) REQUIRE(takes_writes(name));
}

host::testing::Finished ProcessCluster::kill(const std::string& name, int signal_number) {
  signal(name, signal_number);
  return processes_.extract(name).mapped()->wait();
}

void ProcessCluster::signal(const std::string& name, int number) {
  processes_.at(name)->send(number);
}

int ProcessCluster::stop(const std::string& name) {
  const auto finished = kill(name, SIGTERM);
  UNSCOPED_INFO(
      finished.err.substr(finished.err.size() - std::min<std::size_t>(finished.err.size(), 3000)));
  return finished.exit_code;
}

host::testing::Finished ProcessCluster::run(const std::string& name) {
  return host::testing::run_kvhost(directory_of(name), {"--config", "node.toml"});
}

void ProcessCluster::wipe(const std::string& name) { std::filesystem::remove_all(data_dir(name)); }

std::string ProcessCluster::log(const std::string& name) const {
  const auto found = processes_.find(name);
  return found == processes_.end() ? "" : found->second->err();
}

bool ProcessCluster::logs(const std::string& name, const std::string& text) const {
  const bool does = eventually([&] { return log(name).find(text) != std::string::npos; });
  if (!does) UNSCOPED_INFO(log(name));
  return does;
}

std::optional<client::Client> ProcessCluster::connect(const std::string& name,
                                                      milliseconds patience) const {
  client::ClientOptions options;
  options.endpoints = {tcp_address(name)};
  options.request_timeout = patience;
  auto client = client::Client::connect(options);
  if (!client) return std::nullopt;
  return std::move(*client);
}

void ProcessCluster::put(const std::string& name, const std::string& key,
                         const std::string& value) {
  std::string last = "no connection";
  const bool is_done = eventually([&] {
    auto client = connect(name);
    if (!client) return false;
    const auto version = client->put(key, value);
    if (!version) last = version.error().to_string();
    return static_cast<bool>(version);
  });
  INFO("put " << key << " at " << name << ": " << last << "\n" << log(name));
  REQUIRE(is_done);
}

std::string ProcessCluster::get(const std::string& name, const std::string& key) {
  std::string value = "(no answer)";
  const bool is_done = eventually([&] {
    auto client = connect(name);
    if (!client) return false;
    const auto entry = client->get(key);
    if (!entry) return false;
    value = *entry ? (*entry)->value : "(absent)";
    return true;
  });
  INFO("get " << key << " at " << name << "\n" << log(name));
  REQUIRE(is_done);
  return value;
}

bool ProcessCluster::takes_writes(const std::string& name) {
  const bool does = eventually([&] {
    auto client = connect(name);
    return client && client->put("probe", name);
  });
  if (!does) UNSCOPED_INFO(name << " takes no writes:\n" << log(name));
  return does;
}

std::string ProcessCluster::command(const std::string& name, const std::string& command,
                                    const std::string& arguments) {
  auto client = connect(name, seconds(30));
  if (!client) return "no connection";
  const auto answer = client->command("cluster-" + command, arguments);
  return answer ? *answer : answer.error().to_string();
}

std::string ProcessCluster::status(const std::string& name) {
  auto client = connect(name);
  if (!client) return {};
  const auto text = client->info("status");
  // The strategy's own object stands inside the node's.
  const auto at = text ? text->find("\"status\":{") : std::string::npos;
  return at == std::string::npos ? std::string() : text->substr(at);
}

std::string ProcessCluster::leader() {
  std::string leader;
  const bool is_found = eventually([&] {
    for (const auto& [name, process] : processes_) {
      const std::string text = status(name);
      if (member_of(text, "role") == "leader") {
        leader = name;
        return true;
      }
    }
    return false;
  });
  REQUIRE(is_found);
  return leader;
}

std::string ProcessCluster::follower() {
  const std::string leading = leader();
  const auto found = std::find_if(names_.begin(), names_.end(), [&](const std::string& name) {
    return name != leading && runs(name);
  });
  REQUIRE(found != names_.end());
  return *found;
}

bool ProcessCluster::digests_agree() {
  std::string last;
  const bool agree = eventually([&] {
    last.clear();
    // The same index everywhere: the newest that the first one has.
    const std::string index = member_of(status(processes_.begin()->first), "applied_index");
    if (index.empty()) return false;
    std::vector<std::string> digests;
    for (const auto& [name, process] : processes_) {
      const std::string answer = command(name, "digest", "{\"index\":" + index + ",\"now_ms\":1}");
      last += name + ": " + answer + "\n";
      digests.push_back(member_of(answer, "digest"));
    }
    return !digests.front().empty() &&
           std::all_of(digests.begin(), digests.end(),
                       [&](const std::string& digest) { return digest == digests.front(); });
  });
  if (!agree) UNSCOPED_INFO(last);
  return agree;
}

}  // namespace kvhost::testing
