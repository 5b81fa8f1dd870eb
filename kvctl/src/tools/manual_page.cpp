// The manual page kvctl(1), made from the command table.
#include <boost/algorithm/string/replace.hpp>

#include "kvhost/version.h"
#include "tools/commands.hpp"

namespace kvhost::kvctl {
namespace {

// One line of text, which roff must not read as a request.
std::string roff_line(std::string_view text) {
  std::string line(text);
  boost::algorithm::replace_all(line, "\\", "\\e");
  boost::algorithm::replace_all(line, "-", "\\-");
  boost::algorithm::replace_all(line, "…", "...");
  return "\\&" + line + "\n";
}

std::string roff_options(const std::vector<OptionSpec>& options) {
  std::string text;
  for (const OptionSpec& option : options) {
    text += ".TP\n.B " +
            roff_line("--" + std::string(option.name) + " " + std::string(option.value)) +
            roff_line(option.doc);
  }
  return text;
}

}  // namespace

std::string manual_page() {
  std::string page = ".TH KVCTL 1 \"\" \"kvhost " KVHOST_VERSION
                     "\"\n"
                     R"(.SH NAME
kvctl \- use and administer a kvhost node
.SH SYNOPSIS
.B kvctl
[\fIOPTIONS\fR] \fICOMMAND\fR
.SH OPTIONS
)" + roff_options(global_options()) +
                     ".SH COMMANDS\n";
  for (const CommandSpec& command : command_table()) {
    page += ".TP\n.B " +
            roff_line(std::string(command.name) + " " + std::string(command.arguments)) +
            roff_line(std::string(command.summary) + ". " + std::string(command.details));
    if (!command.options.empty()) page += ".RS\n" + roff_options(command.options) + ".RE\n";
  }
  return page + R"(.SH ENVIRONMENT
KVCTL_ENDPOINT, KVCTL_USER, KVCTL_CACERT, KVCTL_CERT and KVCTL_KEY set the defaults for the options
of those names. KVCTL_TOKEN holds a token or password.
.SH SEE ALSO
.BR kvhost (1).
The exit codes are listed in /usr/share/doc/kvhost/reference/kvctl.md.
)";
}

}  // namespace kvhost::kvctl
