#include "rounds.hpp"

#include <cerrno>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <stdexcept>

#include "memory_group.hpp"
#include "worker_process.hpp"

namespace fs = std::filesystem;

namespace kvbench {
namespace {

fs::path fresh_directory(const fs::path& parent) {
  fs::create_directories(parent);
  std::string path = (parent / "kvbench-data-XXXXXX").string();
  if (mkdtemp(path.data()) == nullptr) throw std::system_error(errno, std::system_category(), path);
  return path;
}

std::vector<std::string> command(const Row& row, const Engine& engine, const char* verb,
                                 const fs::path& directory, int round) {
  std::vector<std::string> words = engine.environment;
  words.insert(words.begin(), "/usr/bin/env");
  words.insert(words.end(), {engine.worker.string(), verb, row.workload, directory.string()});
  const auto add = [&](const char* name, auto value) {
    words.push_back(name + std::to_string(value));
  };
  add("keys=", row.keys);
  add("value=", row.value_bytes);
  add("data=", static_cast<int>(row.data));
  add("threads=", row.threads);
  add("operations=", row.operations);
  add("sync=", row.sync);
  add("cache_mb=", row.cache_mb);
  add("memtable_mb=", row.memtable_mb);
  add("lz4=", row.lz4);
  add("warm=", row.memory_limit_mb == 0);
  add("verify=", round == 0);
  add("seed=", round + 1);
  return words;
}

std::string run_worker(const Engine& engine, const std::vector<std::string>& words) {
  std::string output;
  if (!run_process(words, output)) throw std::runtime_error(engine.name + " has failed");
  return output;
}

// No engine changes a table that it has written, and what a spare of kvhost's log holds is never
// read.
bool may_be_shared(const fs::path& file) {
  const fs::path kind = file.extension();
  return kind == ".sst" || kind == ".blob" ||
         file.filename().string().starts_with("spare-");
}

void clone(const fs::path& from, const fs::path& to) {
  fs::create_directory(to);
  for (const fs::path one : fs::directory_iterator(from)) {
    if (fs::is_directory(one)) {
      clone(one, to / one.filename());
    } else if (may_be_shared(one)) {
      fs::create_hard_link(one, to / one.filename());
    } else {
      fs::copy_file(one, to / one.filename());
    }
  }
}

}  // namespace

Rounds::Rounds(const fs::path& parent, std::vector<Engine> engines, int count)
    : directory_(fresh_directory(parent)), engines_(std::move(engines)), count_(count) {}

Rounds::~Rounds() {
  std::error_code ignored;
  fs::remove_all(directory_, ignored);
}

fs::path Rounds::place_of_loaded(const Row& row, const Engine& engine) const {
  return directory_ /
         (engine.name + "-" + std::to_string(row.keys) + "-" + std::to_string(row.value_bytes) +
          "-" + std::to_string(static_cast<int>(row.data)));
}

// Made once for all rows of the same shape.
fs::path Rounds::loaded(const Row& row, const Engine& engine) const {
  const fs::path made = place_of_loaded(row, engine);
  if (fs::exists(made)) return made;
  Row filling;
  filling.workload = "fillrandom";
  filling.keys = row.keys;
  filling.value_bytes = row.value_bytes;
  filling.data = row.data;
  filling.lz4 = row.lz4;
  std::cerr << "  loading " << made.filename().string() << "\n";
  const fs::path begun = directory_ / "loading";
  fs::remove_all(begun);
  run_worker(engine, command(filling, engine, "load", begun, 0));
  fs::rename(begun, made);
  return made;
}

boost::json::object Rounds::run_once(const Row& row, const Engine& engine, int round) const {
  const fs::path place = directory_ / "round";
  fs::remove_all(place);
  if (!row.workload.starts_with("fill")) clone(loaded(row, engine), place);
  Engine limited = engine;
  std::optional<MemoryGroup> group;
  if (row.memory_limit_mb != 0) {
    group.emplace(row.memory_limit_mb << 20);
    limited.environment.push_back("KVBENCH_MEMORY_GROUP=" + group->path());
    drop_from_page_cache(place.string());
  }
  const std::string told = run_worker(engine, command(row, limited, "run", place, round));
  // This run has done just what loading does.
  const fs::path kept = place_of_loaded(row, engine);
  if (row.workload == "fillsustained" && !fs::exists(kept)) fs::rename(place, kept);
  return boost::json::parse(told).as_object();
}

const std::vector<Samples>& Rounds::measure(const Row& row) {
  auto asked = command(row, engines_.front(), "run", {}, 0);
  if (asked == last_command_) return last_samples_;
  std::vector<Samples> samples(engines_.size());
  for (int round = 0; round < count_; ++round) {
    for (std::size_t turn = 0; turn < engines_.size(); ++turn) {
      const std::size_t i = round % 2 == 0 ? turn : engines_.size() - 1 - turn;
      samples[i].push_back(run_once(row, engines_[i], round));
    }
  }
  last_command_ = std::move(asked);
  last_samples_ = std::move(samples);
  return last_samples_;
}

}  // namespace kvbench
