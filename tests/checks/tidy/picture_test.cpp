// Compares the picture in docs/ARCHITECTURE.md with the rules that layering_test.cpp enforces.
#include <catch2/catch.hpp>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <string>

#include "checks/tidy/layers.hpp"
#include "support/places.hpp"

namespace {

using Dependencies = std::map<std::string, std::set<std::string>>;

// The box of "lib/net/include" is "net".
std::string box_of(const std::string& path) {
  const std::string rest = path.starts_with("lib/") ? path.substr(4) : path;
  return rest.substr(0, rest.find('/'));
}

Dependencies arrows_in_picture(const std::string& kind) {
  Dependencies arrows;
  std::ifstream page(kvhost::testing::source_dir() + "/docs/ARCHITECTURE.md");
  for (std::string line; std::getline(page, line);) {
    std::istringstream words(line);
    std::string from;
    std::string arrow;
    if (!(words >> from >> arrow) || arrow != kind) continue;
    for (std::string to; words >> to;) {
      if (to != "&") arrows[from].insert(to);
    }
  }
  return arrows;
}

void add_reachable(const Dependencies& arrows, const std::string& from, std::set<std::string>& to) {
  if (!arrows.contains(from)) return;
  for (const std::string& next : arrows.at(from)) {
    if (to.insert(next).second) add_reachable(arrows, next, to);
  }
}

}  // namespace

TEST_CASE("layering: the picture allows exactly what the rules allow") {
  Dependencies enforced;
  for (const Layer& layer : layers()) {
    const std::string box = box_of(layer.folder);
    if (box == "bench" || box == "examples") continue;
    for (const std::string& folder : layer.may_include) {
      // The picture has no arrows within a box.
      if (box_of(folder) != box) enforced[box].insert(box_of(folder));
    }
  }
  const Dependencies solid = arrows_in_picture("-->");
  Dependencies shown = arrows_in_picture("-.->");
  for (const auto& [box, targets] : solid) add_reachable(solid, box, shown[box]);
  CHECK(shown.size() == enforced.size());
  for (const auto& [box, allowed] : enforced) {
    INFO(box);
    CHECK(shown[box] == allowed);
  }
}
