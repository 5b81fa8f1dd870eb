// Counts the data members of the host's classes. It relies on the project's style: one member in a
// declaration, and no class inside a macro.
#include <catch2/catch.hpp>
#include <regex>
#include <string>
#include <vector>

#include "checks/tidy/source_tree.hpp"

namespace {

struct ClassSize {
  std::string name;
  int members = 0;  // including those of nested classes
  bool has_functions = false;
};

// Keeps only the code, without comments, literals and directives.
std::string bare_code(const std::vector<std::string>& lines) {
  static const std::regex kNoise(R"(^\s*#.*|//.*|"(\\.|[^"\\])*"|\B'(\\.|[^'\\])+')");
  std::string code;
  for (const std::string& line : lines) code += std::regex_replace(line, kNoise, "") + ' ';
  return code;
}

void count_declaration(std::string text, ClassSize& owner) {
  static const std::regex kDecoration(
      R"(KVHOST_\w+\([^()]*\)|<[^<>]*>|\b(public|protected|private):)");
  static const std::regex kNoMember(
      R"(^\s*($|(using|static|friend|enum|(class|struct) \w+\s*$)\b))");
  static const std::regex kFunction(R"(\boperator\b|^[^=(]*\([^*])");
  while (std::regex_search(text, kDecoration)) text = std::regex_replace(text, kDecoration, "");
  if (std::regex_search(text, kFunction)) {
    owner.has_functions = true;
  } else if (!std::regex_search(text, kNoMember)) {
    ++owner.members;
  }
}

// Reads up to the brace that ends the block at `at`. `owner` is null unless the block is a class.
void read_block(const std::string& code, std::size_t& at, ClassSize* owner,
                std::vector<ClassSize>& found) {
  static const std::regex kHead(R"((^|[\s>:])(class|struct) ([\w:]+)( final)?( : [^(){}]*)?\s*$)");
  std::string declaration;
  int open_parentheses = 0;
  while (at < code.size() && code[at] != '}') {
    const char next = code[at++];
    open_parentheses += static_cast<int>(next == '(') - static_cast<int>(next == ')');
    if (next != '{' && next != ';') {
      declaration += next;
      continue;
    }
    std::smatch head;
    if (next == '{' && declaration.find("enum ") == std::string::npos &&
        std::regex_search(declaration, head, kHead)) {
      ClassSize nested{head[3]};
      read_block(code, at, &nested, found);
      found.push_back(nested);
      if (owner != nullptr) owner->members += nested.members;
    } else {
      if (next == '{') read_block(code, at, nullptr, found);
      // These braces were an argument, or they initialize a member in a constructor.
      if (next == '{' && (open_parentheses != 0 || code[at] == ',')) continue;
      if (owner != nullptr) count_declaration(declaration, *owner);
    }
    declaration.clear();
    open_parentheses = 0;
  }
  ++at;
}

std::vector<ClassSize> class_sizes(const std::vector<std::string>& lines) {
  std::vector<ClassSize> found;
  std::size_t at = 0;
  read_block(bare_code(lines), at, nullptr, found);
  return found;
}

}  // namespace

TEST_CASE("sizes: the data members of a class are counted") {
  const std::vector<ClassSize> found = class_sizes({
      "class Pool final : public Base {",
      " public:",
      "  Pool(Options options = {}) : size_{1}, name_(\"};\") { int local = '{'; }",
      "  using Done = std::function<void(int)>;",
      "  static constexpr int kLimit = 1;",
      "  enum class State : uint8_t { kOne, kTwo };",
      " private:",
      "  struct Slot { int first = 0; void (*call)(int); };  // int comment;",
      "  std::function<bool()> is_ready_ = [] { return false; };",
      "  std::map<int, std::vector<Slot>> slots_ KVHOST_GUARDED_BY(mutex_);",
      "  Clock clock_{make_clock(1)};",
      "  Time started_ = now();",
      "};",
  });
  REQUIRE(found.size() == 2);
  CHECK(found[0].members == 2);
  CHECK_FALSE(found[0].has_functions);
  CHECK(found[1].members == 6);
  CHECK(found[1].has_functions);
}

TEST_CASE("sizes: no class with behavior in the host has more than 20 data members") {
  for (const SourceFile& file : sources()) {
    if (!file.is_under("host")) continue;
    for (const ClassSize& one : class_sizes(file.lines)) {
      if (!one.has_functions || one.name.ends_with("Settings")) continue;
      INFO(file.path << ": " << one.name << " has " << one.members << " data members");
      CHECK(one.members <= 20);
    }
  }
}
