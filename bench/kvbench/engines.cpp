#include "engines.hpp"

#include <algorithm>
#include <stdexcept>

namespace fs = std::filesystem;

namespace kvbench {
namespace {

Engine engine(const fs::path& programs, const std::string& name) {
  const auto with = [&](std::string worker, std::vector<std::string> environment) {
    std::replace(worker.begin(), worker.end(), '-', '_');
    return Engine{name, programs / ("kvbench_worker_" + worker), std::move(environment)};
  };
  // The HyperClockCache is made for entries of one size.
  if (name == "rocksdb-blob") return with("rocksdb-release", {"KVBENCH_BLOBS=1", "KVBENCH_LRU=1"});
  if (name == "kvhost-history") return with("kvhost", {"KVBENCH_HISTORY=1"});
  if (name == "kvhost-encrypted") return with("kvhost", {"KVBENCH_ENCRYPTED=1"});
  if (name.starts_with("kvhost-")) {
    return with("kvhost", {"KVBENCH_POLICY=" + name.substr(name.find('-') + 1)});
  }
  return with(name, {});
}

}  // namespace

std::vector<Engine> find_engines(const fs::path& programs, std::vector<std::string> peers) {
  const bool wants_all = peers == std::vector<std::string>{"all"};
  if (wants_all || peers.empty()) {
    peers = {"rocksdb-newest", "rocksdb-release"};
    std::erase_if(peers,
                  [&](const auto& name) { return !fs::exists(engine(programs, name).worker); });
    if (peers.empty())
      throw std::invalid_argument(
          "no other engine was built for comparison; run scripts/bench to build them");
    if (!wants_all) peers.resize(1);
  }
  std::vector<Engine> found = {engine(programs, "kvhost")};
  for (const std::string& name : peers) {
    found.push_back(engine(programs, name));
    if (fs::exists(found.back().worker)) continue;
    throw std::invalid_argument("--peers " + name + ": cannot find " +
                                found.back().worker.string() + "; --help lists the peers");
  }
  return found;
}

}  // namespace kvbench
