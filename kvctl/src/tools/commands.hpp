// The texts that are made from the command table, and the commands that have their own files.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

// `kvctl put KEY VALUE [--ttl DURATION] …`
std::string usage_line(const CommandSpec& command);
std::string help_text();
// The help of every command whose first word is `group`; empty if there is none.
std::string group_help_text(const std::string& group);
std::string help_text(const CommandSpec& command);
// docs/reference/kvctl.md
std::string reference_page();
// kvctl(1), in roff.
std::string manual_page();
// A script for the shell, or nothing for a shell that is not known.
std::string completion_script(std::string_view shell);
// The known name nearest to `wrong`; empty when none is near.
std::string nearest(std::string_view wrong, const std::vector<std::string>& known);

Status run_bench(Invocation& call);
Status run_completion(Invocation& call);

}  // namespace kvhost::kvctl
