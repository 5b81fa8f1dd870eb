#include "tree_text.hpp"

#include <algorithm>

#include "kvhost/shell_text.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::conformance {

std::string tree_text(const testing::TestTree& tree, std::span<const uint64_t> inputs) {
  constexpr std::size_t kMostRuns = 40;
  constexpr std::size_t kMostFiles = 20;
  const std::string line = "\n          ";
  std::string text = line + "The tree, newest run first:";
  for (const testing::TestRun& run :
       std::span(tree.runs).first(std::min(tree.runs.size(), kMostRuns))) {
    text += line + "run " + std::to_string(run.id) + ", level " + std::to_string(run.level);
    for (const testing::TestFile& file :
         std::span(run.files).first(std::min(run.files.size(), kMostFiles))) {
      text += line + "  file " + std::to_string(file.id) + ": keys " + shell_word(file.smallest) +
              " to " + shell_word(file.largest) + ", " + rounded_size_text(file.bytes);
      if (file.busy) text += ", busy";
      if (std::ranges::count(inputs, file.id) != 0) text += ", input of the job";
    }
    if (run.files.size() > kMostFiles) {
      text += line + "  and " + count_text(run.files.size() - kMostFiles, "more file");
    }
  }
  if (tree.runs.size() > kMostRuns) {
    text += line + "and " + count_text(tree.runs.size() - kMostRuns, "older run");
  }
  return text;
}

}  // namespace kvhost::conformance
