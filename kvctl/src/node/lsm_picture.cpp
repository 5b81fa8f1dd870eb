#include "node/lsm_picture.hpp"

#include <algorithm>
#include <map>
#include <vector>

#include "diagnosis/node_stats.hpp"
#include "kvhost/size_text.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

struct Level {
  uint64_t runs = 0;
  uint64_t files = 0;
  uint64_t busy_files = 0;
  uint64_t bytes = 0;
  uint64_t entries = 0;
  uint64_t tombstones = 0;
};

std::map<uint64_t, Level> levels_of(const support::LsmTree& tree) {
  std::map<uint64_t, Level> levels;
  for (const support::LsmRun& run : tree.runs) {
    Level& level = levels[run.level];
    ++level.runs;
    for (const support::LsmFile& file : run.files) {
      ++level.files;
      level.bytes += file.bytes;
      level.entries += file.entries;
      level.tombstones += file.tombstones;
      level.busy_files += file.busy ? 1 : 0;
    }
  }
  return levels;
}

std::string bar(uint64_t part, uint64_t whole) {
  constexpr uint64_t kWidth = 24;
  const uint64_t filled =
      part == 0 || whole == 0 ? 0 : std::max<uint64_t>(1, kWidth * part / whole);
  return std::string(std::min(filled, kWidth), '#');
}

}  // namespace

std::string lsm_picture(const json::value& lsm) {
  if (!lsm.is_object()) return "the node reported no LSM tree\n";
  const auto tree = support::from_json<support::LsmTree>(lsm);
  const auto levels = levels_of(tree);
  uint64_t total = 0;
  uint64_t largest = 0;
  uint64_t files = 0;
  for (const auto& [depth, level] : levels) {
    total += level.bytes;
    files += level.files;
    largest = std::max(largest, level.bytes);
  }
  std::string text;
  if (!tree.policy.empty()) text += "policy " + tree.policy + ", ";
  text += count_text(files, "table") + ", " + rounded_size_text(total) + "\n\n";
  std::vector<std::vector<std::string>> rows = {
      {"", "RUNS", "FILES", "BYTES", "ENTRIES", "TOMBSTONES", ""}};
  if (tree.memtable_bytes) {
    rows.push_back({"memory", "", "", rounded_size_text(*tree.memtable_bytes), "", "", ""});
  }
  for (const auto& [depth, level] : levels) {
    std::string shape = bar(level.bytes, largest);
    if (level.busy_files != 0) shape += " " + std::to_string(level.busy_files) + " being merged";
    rows.push_back({"level " + std::to_string(depth), std::to_string(level.runs),
                    std::to_string(level.files), rounded_size_text(level.bytes),
                    std::to_string(level.entries), std::to_string(level.tombstones),
                    std::move(shape)});
  }
  return text + table(rows);
}

}  // namespace kvhost::kvctl
