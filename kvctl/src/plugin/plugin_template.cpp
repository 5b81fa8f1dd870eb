#include "plugin/plugin_template.hpp"

#include <algorithm>
#include <cctype>
#include <set>

namespace kvhost::kvctl {

namespace {

// "size-tiered" becomes "SizeTiered".
std::string class_name(std::string_view name) {
  std::string result;
  bool starts_word = true;
  for (const char c : name) {
    if (c == '-') {
      starts_word = true;
      continue;
    }
    result += starts_word ? static_cast<char>(std::toupper(static_cast<unsigned char>(c))) : c;
    starts_word = false;
  }
  return result;
}

std::string replaced(std::string_view text, std::string_view name) {
  std::string identifier(name);
  std::replace(identifier.begin(), identifier.end(), '-', '_');
  const std::pair<std::string_view, std::string> marks[] = {
      {"@NAME@", std::string(name)}, {"@CLASS@", class_name(name)}, {"@IDENTIFIER@", identifier}};
  std::string result(text);
  for (const auto& [mark, value] : marks) {
    for (std::size_t at = result.find(mark); at != std::string::npos;
         at = result.find(mark, at + value.size())) {
      result.replace(at, mark.size(), value);
    }
  }
  return result;
}

struct Template {
  std::string_view kind;
  std::span<const TemplateFile> (*files)();
};
constexpr Template kTemplates[] = {
    {"compaction", &compaction_template},       {"transport", &transport_template},
    {"replication", &replication_template},     {"metrics", &metrics_template},
    {"authenticator", &authenticator_template}, {"service", &service_template},
    {"filter", &filter_template},               {"keys", &keys_template}};

bool is_component_name(std::string_view name) {
  return !name.empty() && name.size() <= 64 && name[0] >= 'a' && name[0] <= 'z' &&
         name.back() != '-' && std::all_of(name.begin(), name.end(), [](char c) {
           return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
         });
}

// Targets that CMake or its generators make themselves.
constexpr std::string_view kReservedTargets[] = {
    "all", "clean", "codegen", "depend", "help", "install", "package", "preinstall", "test"};

bool is_word_byte(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_'; }

// Whether a template's code uses `word` as a name of its own, comments left out. What stands behind
// "::" is somebody else's.
bool uses(std::string_view code, std::string_view word) {
  for (std::size_t at = code.find(word); at != std::string_view::npos;
       at = code.find(word, at + 1)) {
    const std::size_t end = at + word.size();
    if (at > 0 && (is_word_byte(code[at - 1]) || code[at - 1] == ':')) continue;
    if (end < code.size() && is_word_byte(code[end])) continue;
    const std::size_t line = code.rfind('\n', at) + 1;  // 0 in the first
    if (code.substr(line, at - line).find("//") == std::string_view::npos) return true;
  }
  return false;
}

// Why a project of that name would not build; empty when it does.
std::string obstacle(std::span<const TemplateFile> files, std::string_view name) {
  if (std::count(std::begin(kReservedTargets), std::end(kReservedTargets), name) != 0) {
    return "CMake already has a target with that name";
  }
  const std::string own_class = class_name(name);
  std::set<std::string> paths;
  for (const auto& file : files) {
    const std::string path = replaced(file.path, name);
    if (!paths.insert(path).second) return "the project already has a file " + path;
    const bool is_code = path.ends_with(".cpp") || path.ends_with(".hpp");
    if (is_code && uses(file.text, own_class)) return path + " already has a class " + own_class;
  }
  return {};
}

}  // namespace

Result<std::vector<ProjectFile>> new_plugin_project(std::string_view kind, std::string_view name) {
  const auto* const found = std::find_if(std::begin(kTemplates), std::end(kTemplates),
                                         [&](const Template& one) { return one.kind == kind; });
  if (found == std::end(kTemplates)) {
    return Status(
        StatusCode::INVALID_ARGUMENT,
        "unknown plugin kind \"" + std::string(kind) +
            "\"; expected compaction, transport, replication, metrics, authenticator, service, "
            "filter or keys");
  }
  if (!is_component_name(name)) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "\"" + std::string(name) +
                      "\" is not a valid component name: use a-z, 0-9 and -, start with a letter, "
                      "and use at most 64 characters");
  }
  if (const std::string why = obstacle(found->files(), name); !why.empty()) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "a " + std::string(kind) + " project named \"" + std::string(name) +
                      "\" would not build: " + why + "; choose another name");
  }
  std::vector<ProjectFile> files;
  for (const auto& file : found->files()) {
    files.push_back({replaced(file.path, name), replaced(file.text, name)});
  }
  return files;
}

}  // namespace kvhost::kvctl
