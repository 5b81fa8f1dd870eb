// Plugin authors test their policies against the SDK's TestTree, which has its own copy of the
// engine's admission rules. These tests give both the same jobs and compare the status codes.
#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <memory>
#include <random>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "compaction/job_admission.hpp"
#include "kvhost/testing/test_tree.hpp"
#include "version/version.hpp"

namespace kvhost::engine::agreement {
namespace {

using testing::TestFile;
using testing::TestRun;
using testing::TestTree;

TableFilePtr table_of(const TestFile& file) {
  FileMetadata metadata;
  metadata.number = file.id;
  metadata.range = {file.smallest, file.largest, false};
  metadata.bytes = file.bytes;
  metadata.entries = file.entries;
  metadata.tombstones = file.tombstones;
  metadata.range_deletes = file.range_deletes;
  metadata.ttl_entries = file.ttl_entries;
  metadata.max_expires_at_ms = file.max_expires_at_ms;
  return std::make_shared<TableFile>(metadata, std::make_shared<ObsoleteFiles>());
}

// A policy sees only that a file is busy, not the job that holds it. The running job here covers no
// keys, so it conflicts only through its files.
Result<JobPlacement> engine_verdict(const TestTree& tree, const Job& job) {
  std::vector<SortedRunPtr> runs;
  std::vector<JobPlacement> running(1);
  for (const TestRun& run : tree.runs) {
    std::vector<TableFilePtr> tables;
    for (const TestFile& file : run.files) {
      tables.push_back(table_of(file));
      if (file.busy) running[0].numbers.insert(file.id);
    }
    runs.push_back(std::make_shared<SortedRun>(run.id, run.level, std::move(tables)));
  }
  auto placed = place_job(Version(std::move(runs)), job, {tree.now_ms, tree.allow_lossy_drop});
  if (placed) KVHOST_TRY(check_conflicts(*placed, running));
  return placed;
}

std::string describe(const TestTree& tree, const Job& job) {
  std::ostringstream text;
  for (const TestRun& run : tree.runs) {
    text << "run " << run.id << " level " << run.level << ":";
    for (const TestFile& file : run.files) {
      text << " " << file.id << "[" << file.smallest << ".." << file.largest << "]"
           << (file.busy ? " busy" : "");
    }
    text << "\n";
  }
  text << "type " << static_cast<uint32_t>(job.type) << ", level " << job.target_level << ", run "
       << job.target_run << ", clip [" << job.clip_start << ", " << job.clip_end << "), inputs";
  for (const uint64_t id : job.inputs) text << " " << id;
  return text.str();
}

StatusCode common_verdict(const TestTree& tree, const Job& job) {
  const Status engine = engine_verdict(tree, job).status();
  const Status sdk = tree.check(job);
  if (engine.code() != sdk.code()) {
    FAIL(describe(tree, job) << "\nengine: " << engine.to_string() << "\nSDK: " << sdk.to_string());
  }
  return engine.code();
}

Job job_of(JobType type, std::vector<uint64_t> inputs, uint32_t level, uint64_t run = 0) {
  Job job;
  job.type = type;
  job.inputs = std::move(inputs);
  job.target_level = level;
  job.target_run = run;
  return job;
}

//   run 1  level 0  2:[a..m]
//   run 3  level 2  4:[a..e]  5:[g..k]  6:[q..z]
//   run 7  level 4  8:[a..r]
TestTree small_tree() {
  TestTree tree;
  tree.flush("a", "m");
  TestRun& middle = tree.add_run(2);
  tree.add_file(middle, "a", "e");
  tree.add_file(middle, "g", "k");
  tree.add_file(middle, "q", "z");
  tree.add_file(tree.add_run(4), "a", "r");
  return tree;
}

class RandomJobs {
 public:
  explicit RandomJobs(unsigned seed) : random_(seed) {}

  TestTree tree() {
    TestTree tree;
    tree.allow_lossy_drop = !one_in(3);
    uint32_t level = 0;
    for (uint32_t runs = 1 + below(6); runs > 0; --runs, level += below(3)) {
      TestRun& run = tree.add_run(level);
      for (uint32_t first = below(12); first < kKeys;) {
        const uint32_t last = std::min(first + below(8), kKeys - 1);
        vary(tree.add_file(run, key(first), key(last)), tree.now_ms);
        first = last + 1 + below(8);
      }
    }
    return tree;
  }

  Job job(const TestTree& tree) {
    const auto type = static_cast<JobType>(one_in(3) ? below(7) : 1 + below(2));
    const TestRun& target = tree.runs[below(tree.runs.size())];
    Job job = one_in(2) ? job_of(type, inputs(tree), target.level, target.id)
                        : job_of(type, inputs(tree), below(tree.runs.back().level + 3));
    if (one_in(40)) job.target_level = below(66);
    if (one_in(40)) job.target_run = below(40);
    if (one_in(40)) job.inputs.push_back(below(40));
    if (one_in(15)) job.clip_start = key(below(kKeys));
    if (one_in(15)) job.clip_end = key(below(kKeys));
    if (one_in(60)) job.policy_state.resize(KVH_MAX_POLICY_STATE + below(2));
    return job;
  }

 private:
  // There are few keys, so that ranges often touch or share an end.
  static constexpr uint32_t kKeys = 26;

  static std::string key(uint32_t index) { return {static_cast<char>('a' + index)}; }
  uint32_t below(std::size_t limit) { return static_cast<uint32_t>(random_() % limit); }
  bool one_in(std::size_t cases) { return below(cases) == 0; }

  void vary(TestFile& file, uint64_t now_ms) {
    file.busy = one_in(30);
    if (one_in(3)) return;
    file.ttl_entries = file.entries - (one_in(8) ? 1 : 0);
    file.max_expires_at_ms = now_ms - 1 + below(3);
    file.tombstones = one_in(8) ? 1 : 0;
    file.range_deletes = one_in(8) ? 1 : 0;
  }

  // Most files of some adjacent runs within a key range, since arbitrary sets are rarely valid.
  std::vector<uint64_t> inputs(const TestTree& tree) {
    TestFile range;
    const uint32_t first_key = one_in(3) ? 0 : below(kKeys);
    range.smallest = key(first_key);
    range.largest = key(one_in(3) ? kKeys - 1 : first_key + below(kKeys - first_key));
    std::vector<uint64_t> ids;
    std::size_t run = below(tree.runs.size());
    for (uint32_t runs = 1 + below(3); runs > 0 && run < tree.runs.size(); --runs, ++run) {
      for (const TestFile& file : tree.runs[run].files) {
        if (file.overlaps(range) && !one_in(12)) ids.push_back(file.id);
      }
    }
    std::shuffle(ids.begin(), ids.end(), random_);
    return ids;
  }

  std::mt19937 random_;
};

// Applies an admitted job. The tree must stay valid, and moved files must be where the engine
// puts them.
void check_placement(TestTree& tree, const Job& job) {
  const auto placed = engine_verdict(tree, job);
  std::size_t newer_files = 0;
  for (std::size_t run = 0; run < placed->position; ++run) {
    for (const TestFile& file : tree.runs[run].files) {
      newer_files += placed->numbers.contains(file.id) ? 0 : 1;
    }
  }
  INFO(describe(tree, job));
  REQUIRE(tree.apply(job).is_ok());
  REQUIRE(tree.fault().empty());
  if (job.type != JobType::kMove) return;
  const auto is_moved = [&job](const TestFile& file) { return file.id == job.inputs.front(); };
  std::size_t run = 0;
  std::size_t passed = 0;
  for (; std::ranges::none_of(tree.runs.at(run).files, is_moved); ++run) {
    passed += tree.runs[run].files.size();
  }
  REQUIRE(passed == newer_files);
  REQUIRE(tree.runs[run].level == placed->level);
}

TEST_CASE("the engine and TestTree agree on merges and moves") {
  const TestTree tree = small_tree();
  for (const Job& job : {job_of(JobType::kMerge, {2, 4, 5}, 2, 3),
                         job_of(JobType::kMerge, {4, 5, 6}, 3), job_of(JobType::kMerge, {8}, 63),
                         job_of(JobType::kMove, {4}, 3), job_of(JobType::kMove, {4, 5, 6}, 1)}) {
    INFO(describe(tree, job));
    CHECK(common_verdict(tree, job) == StatusCode::OK);
  }
  for (const Job& job :
       {job_of(JobType::kMerge, {}, 2), job_of(JobType::kMerge, {2, 2}, 0),
        job_of(JobType::kMerge, {42}, 2), job_of(JobType::kMerge, {8}, 64),
        job_of(JobType::kMerge, {8}, 4, 99), job_of(JobType::kMerge, {8}, 3, 7),
        job_of(JobType::kMerge, {8}, 1), job_of(JobType::kMerge, {2}, 3),
        job_of(JobType::kMerge, {4, 6}, 2, 3), job_of(JobType::kMove, {2, 4, 5}, 2),
        job_of(JobType::kMove, {4}, 2, 3), job_of(static_cast<JobType>(77), {8}, 4)}) {
    INFO(describe(tree, job));
    CHECK(common_verdict(tree, job) == StatusCode::INVALID_ARGUMENT);
  }
}

TEST_CASE("the engine and TestTree agree on unsupported and conflicting jobs") {
  TestTree tree = small_tree();
  CHECK(common_verdict(tree, job_of(JobType::kRewriteBlobs, {8}, 4)) == StatusCode::NOT_SUPPORTED);
  Job job = job_of(JobType::kMerge, {8}, 4, 7);
  job.clip_end = "r";
  CHECK(common_verdict(tree, job) == StatusCode::NOT_SUPPORTED);
  job.clip_end = "s";
  CHECK(common_verdict(tree, job) == StatusCode::OK);
  tree.runs[2].files[0].busy = true;
  CHECK(common_verdict(tree, job) == StatusCode::CONFLICT);
  job.target_level = 3;
  CHECK(common_verdict(tree, job) == StatusCode::INVALID_ARGUMENT);
}

TEST_CASE("the engine and TestTree agree on drops") {
  TestTree tree = small_tree();
  const Job lossy = job_of(JobType::kDropOldestLossy, {8}, 0);
  CHECK(common_verdict(tree, lossy) == StatusCode::OK);
  CHECK(common_verdict(tree, job_of(JobType::kDropOldestLossy, {6}, 0)) ==
        StatusCode::INVALID_ARGUMENT);
  tree.allow_lossy_drop = false;
  CHECK(common_verdict(tree, lossy) == StatusCode::INVALID_ARGUMENT);

  const Job expired = job_of(JobType::kDropExpired, {8}, 0);
  TestFile& oldest = tree.runs[2].files[0];
  oldest.ttl_entries = oldest.entries;
  oldest.max_expires_at_ms = tree.now_ms + 1;
  CHECK(common_verdict(tree, expired) == StatusCode::INVALID_ARGUMENT);
  oldest.max_expires_at_ms = tree.now_ms;
  CHECK(common_verdict(tree, expired) == StatusCode::OK);
}

TEST_CASE("the engine and TestTree agree on random jobs") {
  std::map<JobType, int> admitted;
  std::map<StatusCode, int> verdicts;
  for (unsigned seed = 1; seed <= 1000; ++seed) {
    INFO("seed " << seed);
    RandomJobs random(seed);
    TestTree tree = random.tree();
    for (int i = 0; i < 40 && !tree.runs.empty(); ++i) {
      const Job job = random.job(tree);
      const StatusCode verdict = common_verdict(tree, job);
      ++verdicts[verdict];
      if (verdict != StatusCode::OK) continue;
      ++admitted[job.type];
      check_placement(tree, job);
    }
  }
  // Agreement means little unless every kind of verdict and of admitted job is common.
  CHECK(verdicts.size() == 4);
  CHECK(admitted.size() == 4);
  for (const auto& [verdict, jobs] : verdicts) CHECK(jobs >= 30);
  for (const auto& [type, jobs] : admitted) CHECK(jobs >= 30);
}

}  // namespace
}  // namespace kvhost::engine::agreement
