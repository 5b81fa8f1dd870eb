// Checks every #include against the dependencies that docs/ARCHITECTURE.md allows.
#include <algorithm>
#include <catch2/catch.hpp>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "checks/tidy/layers.hpp"
#include "checks/tidy/source_tree.hpp"

namespace {

bool starts_with(const std::string& text, const std::string& prefix) {
  return text.rfind(prefix, 0) == 0;
}

const Layer* layer_of(const std::string& path) {
  for (const Layer& layer : layers()) {
    if (starts_with(path, layer.folder + "/")) return &layer;
  }
  return nullptr;
}

// The folder whose files count as the file's own. Every plugin and every example is separate.
std::string own_folder(const std::string& path, const Layer& layer) {
  if (layer.folder != "plugins" && layer.folder != "examples") return layer.folder;
  for (auto folder = std::filesystem::path(path).parent_path(); folder.has_parent_path();
       folder = folder.parent_path()) {
    const auto parent = folder.parent_path().string();
    if (parent == layer.folder || parent == "plugins/compaction" ||
        parent == "plugins/replication" || parent == "plugins/auth" ||
        parent == "plugins/services" || parent == "plugins/filters") {
      return folder.string();
    }
  }
  return layer.folder;
}

// Returns why the file at `path` must not have the #include `line`, or nothing if it may. Several
// folders have a "wire/frame.hpp", so one permitted match is enough.
std::string include_violation(const std::string& path, const std::string& line) {
  const std::string target = included(line);
  if (target.empty()) return {};
  const Layer* const layer = layer_of(path);
  if (layer == nullptr) return "its folder is not in the table of layers";
  for (const auto& library : layer->banned_libraries) {
    if (starts_with(target, library)) return layer->folder + " must not use " + library;
  }
  if (line.find('<') != std::string::npos && !starts_with(target, "kvhost/")) return {};
  const std::string beside =
      (std::filesystem::path(path).parent_path() / target).lexically_normal().string();
  std::vector<std::string> permitted = layer->may_include;
  permitted.push_back(own_folder(path, *layer));
  std::string violation;
  for (const auto& header : sources()) {
    if (header.path != beside && !header.path.ends_with("/" + target)) continue;
    const auto holds_header = [&header](const std::string& folder) {
      return header.is_under(folder);
    };
    if (std::ranges::any_of(permitted, holds_header)) return {};
    violation = permitted.back() + " must not include " + header.path;
  }
  return violation;
}

// A folder may include itself and the folders whose rank is lower.
void check_folder_order(const std::string& root, const std::map<std::string, int>& rank) {
  for (const auto& file : sources()) {
    if (!file.is_under(root)) continue;
    const std::string rest = file.path.substr(root.size() + 1);
    const std::string folder = rest.substr(0, rest.find('/'));
    INFO(file.path);
    REQUIRE(rank.count(folder) == 1);
    for (const auto& line : file.lines) {
      const std::string target = included(line);
      const std::string other = target.substr(0, target.find('/'));
      if (rank.count(other) == 0 || other == folder) continue;
      INFO("includes " << target);
      CHECK(rank.at(other) < rank.at(folder));
    }
  }
}

}  // namespace

TEST_CASE("layering: every layer includes only the layers that it may depend on") {
  for (const auto& file : sources()) {
    if (file.is_under("tests")) continue;
    for (const auto& line : file.lines) {
      const std::string violation = include_violation(file.path, line);
      if (!violation.empty()) FAIL_CHECK(file.path << ": " << line << ": " << violation);
    }
  }
}

TEST_CASE("layering: forbidden includes are recognised") {
  const std::vector<std::pair<std::string, std::string>> forbidden = {
      {"sdk/include/kvhost/x.hpp", "<boost/json.hpp>"},
      {"sdk/include/kvhost/x.hpp", "\"kvhost/engine/engine.hpp\""},
      {"core/src/base/x.cpp", "\"support/units.hpp\""},
      {"lib/support/src/x.cpp", "<kvhost/engine/engine.hpp>"},
      {"lib/store/src/admin/x.cpp", "\"config/address.hpp\""},
      {"lib/store/src/admin/x.cpp", "\"version/version.hpp\""},
      {"lib/net/src/x.cpp", "\"request/store_core.hpp\""},
      {"host/src/node/x.cpp", "\"kvhost/client/client.hpp\""},
      {"client/src/x.cpp", "\"../../plugins/transport-tcp/session.hpp\""},
      {"kvctl/src/x.cpp", "\"config/address.hpp\""},
      {"plugins/transport-http/x.cpp", "\"support/units.hpp\""},
      {"plugins/transport-http/x.cpp", "\"wire/request_parser.hpp\""},
      {"plugins/transport-tcp/x.cpp", "\"src/channel.hpp\""},
      {"plugins/replication/raft/x.cpp", "\"protocol/entry.hpp\""},
  };
  for (const auto& [path, target] : forbidden) {
    INFO(path << " includes " << target);
    CHECK_FALSE(include_violation(path, "#include " + target).empty());
  }
}

TEST_CASE("layering: inside core, includes go to the left only") {
  const std::map<std::string, int> rank = {
      {"base", 0},    {"file", 1},       {"format", 1},  {"cache", 1},   {"encryption", 2},
      {"log", 3},     {"memtable", 3},   {"sstable", 3}, {"journal", 4}, {"version", 4},
      {"history", 4}, {"compaction", 5}, {"verify", 5},  {"repair", 6},  {"backup", 7},
      {"state", 8},   {"engine", 8}};
  check_folder_order("core/src", rank);
}

TEST_CASE("layering: inside the store, includes go to the left only") {
  const std::map<std::string, int> rank = {
      {"activity", 0},
      {"runtime", 0}, {"request", 1}, {"access", 2}, {"idempotency", 2}, {"replica", 2},
      {"shard", 2},   {"lease", 3},   {"watch", 3},  {"admin", 3},       {"entry", 4}};
  check_folder_order("lib/store/src", rank);
}

TEST_CASE("layering: other libraries include only these headers of the store") {
  const std::set<std::string> offered = {
      "access/access_policy.hpp",     "admin/backup_sources.hpp",       "admin/command_arguments.hpp",
      "entry/store_facade.hpp",       "idempotency/request_record.hpp", "replica/members.hpp",
      "replica/proposal_gate.hpp",    "replica/replica_monitor.hpp",    "replica/state_machine.hpp",
      "request/activity_count.hpp",   "request/filter_chain.hpp",       "request/node_facts.hpp",
      "request/node_owners.hpp",      "request/ordering.hpp",           "request/pending_call.hpp",
      "request/permissions.hpp",      "request/request_checks.hpp",     "request/store_counters.hpp",
      "runtime/executor_service.hpp", "runtime/timer_service.hpp",      "replica/member_keys.hpp",
      "replica/encrypted_batches.hpp"};
  std::set<std::string> paths;
  for (const auto& file : sources()) paths.insert(file.path);
  std::set<std::string> used;
  for (const auto& file : sources()) {
    if (file.is_under("lib/store") || file.is_under("tests") || file.is_under("plugins")) continue;
    for (const auto& line : file.lines) {
      if (paths.contains("lib/store/src/" + included(line))) used.insert(included(line));
    }
  }
  CHECK(used == offered);
}

TEST_CASE("layering: the libraries that one file alone may know") {
  const std::map<std::string, std::string> homes = {{"toml++/", "host/src/config/"},
                                                    {"boost/dll", "host/src/plugin/"},
                                                    {"spdlog/", "host/src/logging/"},
                                                    {"prometheus/", "plugins/metrics-prometheus/"}};
  for (const auto& file : sources()) {
    // The SDK's wrapper configures TOML++ for the host and for plugins that read TOML files.
    if (file.is_under("tests") || file.path == "sdk/include/kvhost/toml.hpp") continue;
    for (const auto& line : file.lines) {
      for (const auto& [prefix, home] : homes) {
        const std::string target = included(line);
        if (!starts_with(target, prefix)) continue;
        INFO(file.path << " includes " << target << "; only " << home << " may");
        CHECK(starts_with(file.path, home));
      }
    }
  }
}

TEST_CASE("layering: only one layer imports etcd's Go packages") {
  for (const auto& file : sources()) {
    if (!file.path.ends_with(".go")) continue;
    if (file.is_under("plugins/replication/raft/core/src/kvhost/etcd")) continue;
    for (const char* prefix : {"\"go.etcd.io/", "\"github.com/coreos/"}) {
      INFO(file.path << " imports " << prefix << "; use kvhost/etcd");
      CHECK(file.text.find(prefix) == std::string::npos);
    }
  }
}

TEST_CASE("layering: only the public headers of libraries are included") {
  for (const auto& file : sources()) {
    for (const auto& line : file.lines) {
      const std::string target = "/" + included(line);
      if (target == "/" || starts_with(target, "/kvhost/")) continue;
      // Asio's manual prescribes these two for separate compilation.
      if (target == "/boost/asio/impl/src.hpp" || target == "/boost/asio/ssl/impl/src.hpp")
        continue;
      INFO(file.path << ": " << line);
      for (const char* folder : {"/impl/", "/detail/", "/details/", "/internal/", "/bits/"}) {
        CHECK(target.find(folder) == std::string::npos);
      }
    }
  }
}

TEST_CASE("layering: plugins have no relative includes") {
  for (const auto& file : sources()) {
    if (!file.is_under("plugins")) continue;
    for (const auto& line : file.lines) {
      INFO(file.path << ": " << line);
      CHECK(included(line).find("../") == std::string::npos);
    }
  }
}
