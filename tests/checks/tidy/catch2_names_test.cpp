// The tests must also compile with Catch2 3, which CI does not have.
#include <catch2/catch.hpp>
#include <regex>
#include <set>
#include <string>

#include "checks/tidy/source_tree.hpp"

namespace {

// Returns the first group of each match in the lines that contain `marker`.
std::set<std::string> matches_in(const SourceFile& file, const char* marker,
                                 const std::regex& pattern) {
  std::set<std::string> found;
  for (const std::string& line : file.lines) {
    if (line.find(marker) == std::string::npos) continue;
    for (std::sregex_iterator at(line.begin(), line.end(), pattern), end; at != end; ++at) {
      found.insert((*at)[1]);
    }
  }
  return found;
}

}  // namespace

TEST_CASE("tests: each name in the namespace Catch exists with Catch2 3") {
  const std::string adapter = "tests/support/catch2_v3/catch2/catch.hpp";
  std::set<std::string> known = {"Approx", "Detail", "Matchers", "Session"};
  for (const auto& file : sources()) {
    if (file.path != adapter) continue;
    known.merge(matches_in(file, "Matchers::", std::regex(R"(Matchers::(\w+))")));
  }
  const std::regex use(R"(\bCatch::(\w+))");
  for (const auto& file : sources()) {
    for (const std::string& name : matches_in(file, "Catch::", use)) {
      INFO(file.path << " uses " << name << "; add it to " << adapter);
      CHECK(known.contains(name));
    }
  }
}
