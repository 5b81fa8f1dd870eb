// Help and the reference page, made from the command table.
#include <algorithm>

#include "kvhost/assert.hpp"
#include "support/edit_distance.hpp"
#include "text.hpp"
#include "tools/commands.hpp"

namespace kvhost::kvctl {

namespace {

constexpr std::string_view kGroups[] = {"data",     "leases",  "node",    "cluster", "shards",
                                        "security", "backups", "offline", "plugins", "tools"};

std::string option_text(const OptionSpec& option) {
  std::string text = "--" + std::string(option.name);
  if (!option.value.empty()) text += " " + std::string(option.value);
  return text;
}

std::string option_lines(const std::vector<OptionSpec>& options) {
  std::size_t width = 0;
  for (const auto& option : options) width = std::max(width, display_width(option_text(option)));
  std::string text;
  for (const auto& option : options) {
    const std::string left = option_text(option);
    text += "  " + left + std::string(width - display_width(left) + 2, ' ') +
            std::string(option.doc) + "\n";
  }
  return text;
}

// A cell of a Markdown table.
std::string cell(std::string_view text) {
  std::string safe;
  for (const char c : text) {
    if (c == '|') safe += '\\';
    safe += c;
  }
  return safe;
}

}  // namespace

std::string nearest(std::string_view wrong, const std::vector<std::string>& known) {
  std::string best;
  std::size_t best_distance = std::max<std::size_t>(1, wrong.size() / 3) + 1;
  for (const auto& name : known) {
    const std::size_t distance = support::edit_distance(wrong, name);
    if (distance < best_distance) {
      best_distance = distance;
      best = name;
    }
  }
  return best;
}

std::string usage_line(const CommandSpec& command) {
  KVHOST_ASSERT(std::ranges::count(kGroups, command.group) == 1,
                "the help lacks a command's group");
  std::string text = "kvctl " + std::string(command.name);
  // An option after "--" would be an argument.
  const std::string_view own = command.arguments.substr(0, command.arguments.find(" -- "));
  if (!own.empty()) text += " " + std::string(own);
  for (const auto& option : command.options) text += " [" + option_text(option) + "]";
  return text + std::string(command.arguments.substr(own.size()));
}

std::string help_text(const CommandSpec& command) {
  std::string text = usage_line(command) + "\n\n" + std::string(command.summary) + "\n";
  if (!command.details.empty()) text += std::string(command.details) + "\n";
  if (!command.options.empty()) text += "\n" + option_lines(command.options);
  return text;
}

std::string help_text() {
  std::string text = "kvctl [OPTIONS] COMMAND\n";
  for (const auto group : kGroups) {
    text += "\n" + std::string(group) + "\n";
    for (const auto& command : command_table()) {
      if (command.group != group) continue;
      std::string left = std::string(command.name) + " " + std::string(command.arguments);
      left.append(display_width(left) < 26 ? 27 - display_width(left) : 2, ' ');
      text += "  " + left + std::string(command.summary) + "\n";
    }
  }
  text += "\noptions\n" + option_lines(global_options());
  text +=
      "\n"
      "Run `kvctl help COMMAND` for details.\nThe environment variables KVCTL_ENDPOINT, "
      "KVCTL_USER, "
      "KVCTL_CACERT, KVCTL_CERT and KVCTL_KEY set the\ndefaults for these options. KVCTL_TOKEN "
      "holds "
      "a token or password.\n";
  return text;
}

std::string group_help_text(const std::string& group) {
  std::string text;
  for (const auto& command : command_table()) {
    if (!command.name.starts_with(group + " ")) continue;
    text += (text.empty() ? "" : "\n") + help_text(command);
  }
  return text;
}

std::string reference_page() {
  std::string text =
      "# kvctl\n\n"
      "Generated from the command table; a test fails when it is out of date.\n\n"
      "`kvctl [OPTIONS] COMMAND`. Options can come before or after the command, and `--` ends "
      "them. The environment variables `KVCTL_ENDPOINT`, `KVCTL_USER`, `KVCTL_CACERT`, "
      "`KVCTL_CERT` and "
      "`KVCTL_KEY` set the defaults for the options of those names. `KVCTL_TOKEN` holds a token or "
      "password. Errors "
      "go to stderr, as does progress if stderr is a terminal. `NO_COLOR` turns colour off.\n\n";
  text += "| option | meaning |\n|---|---|\n";
  for (const auto& option : global_options()) {
    text += "| `" + cell(option_text(option)) + "` | " + cell(option.doc) + " |\n";
  }
  text +=
      "\n"
      "## Exit codes\n\n"
      "| code | meaning |\n"
      "|---|---|\n"
      "| 0 | success |\n"
      "| 1 | any other error |\n"
      "| 2 | cannot connect |\n"
      "| 3 | the key does not exist (get, delete) |\n"
      "| 4 | timeout, or outcome unknown |\n"
      "| 5 | I/O error or corruption |\n"
      "| 6 | a condition failed |\n"
      "| 7 | no quorum or no leader |\n"
      "| 64 | usage error |\n";
  for (const auto group : kGroups) {
    text += "\n## " + std::string(group) + "\n";
    for (const auto& command : command_table()) {
      if (command.group != group) continue;
      text += "\n### " + std::string(command.name) + "\n\n`" + usage_line(command) + "`\n\n" +
              std::string(command.summary);
      text += command.details.empty() ? ".\n" : ". " + std::string(command.details) + "\n";
      if (command.options.empty()) continue;
      text += "\n| option | meaning |\n|---|---|\n";
      for (const auto& option : command.options) {
        text += "| `" + cell(option_text(option)) + "` | " + cell(option.doc) + " |\n";
      }
    }
  }
  return text;
}

}  // namespace kvhost::kvctl
