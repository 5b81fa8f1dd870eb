// help, and the rows of the commands that belong to no other family.
#include "tools/commands.hpp"

namespace kvhost::kvctl {
namespace {

Status run_help(Invocation& call) {
  if (call.has("man")) {
    call.streams.out << manual_page();
    return {};
  }
  if (call.arguments.empty()) {
    call.streams.out << help_text();
    return {};
  }
  std::string name = call.arguments[0];
  if (call.arguments.size() > 1) name += " " + call.arguments[1];
  bool is_known = false;
  for (const auto& command : command_table()) {
    const bool is_prefix = command.name.starts_with(name + " ");
    if (command.name != name && !is_prefix) continue;
    if (is_known) call.streams.out << "\n";
    call.streams.out << help_text(command);
    is_known = true;
  }
  return is_known ? Status() : call.usage("unknown command \"" + name + "\"");
}

}  // namespace

std::vector<CommandSpec> tools_commands() {
  constexpr std::string_view kGroup = "tools";
  return {
      {kGroup,
       "bench",
       "",
       "run a short load test against the node",
       0,
       0,
       {{"seconds", "N", "the duration in seconds (default: 5)"},
        {"keys", "N", "the number of keys (default: 100000)"},
        {"value-size", "SIZE", "the size of each value, such as 100 or 4KiB (default: 100 bytes)"},
        {"reads", "PERCENT", "the percentage of requests that are reads (default: 50)"},
        {"in-flight", "N", "the number of concurrent requests (default: 64)"}},
       &run_bench,
       "Writes keys that begin with kvctl-bench: and deletes them at the end."},
      {kGroup,
       "completion",
       "bash|zsh|fish",
       "print a shell completion script",
       1,
       1,
       {},
       &run_completion},
      {kGroup,
       "help",
       "[COMMAND…]",
       "show this help, or the help for a command",
       0,
       2,
       {{"man", "", "print the manual page in roff format"}},
       &run_help},
  };
}

}  // namespace kvhost::kvctl
