#include "run.hpp"

#include <algorithm>
#include <boost/program_options.hpp>
#include <map>
#include <optional>
#include <sstream>

#include "backup/local_path.hpp"
#include "encryption/offline_keys.hpp"
#include "kvhost/version.h"
#include "support/commit.hpp"
#include "support/user_path.hpp"
#include "terminal.hpp"
#include "tools/commands.hpp"

namespace kvhost::kvctl {

namespace po = boost::program_options;

namespace {

constexpr int kUsageExit = 64;

int complain(Streams& streams, std::string_view code, const std::string& message,
             std::string_view remedy, int exit_code) {
  const bool colour = streams.err_is_terminal && streams.variable("NO_COLOR").empty();
  TerminalFilter::control(streams.err, colour ? "\033[1;31mkvctl:\033[0m " : "kvctl: ");
  streams.err << code << ": " << message << '\n';
  if (!remedy.empty()) streams.err << "  " << remedy << '\n';
  return exit_code;
}

// How many words belong to it, as "--limit 5"; nothing when no command has such an option.
std::optional<std::size_t> values_of(std::string_view option) {
  const std::size_t equals = option.find('=');
  const auto count_in = [&](const std::vector<OptionSpec>& known) -> std::optional<std::size_t> {
    for (const auto& one : known) {
      if (option.substr(2, equals - 2) != one.name) continue;
      if (one.value.empty() || equals != std::string_view::npos) return 0;
      return one.value == "A B" ? 2 : 1;
    }
    return std::nullopt;
  };
  auto count = count_in(global_options());
  for (const auto& command : command_table()) {
    if (!count) count = count_in(command.options);
  }
  return count;
}

struct Split {
  const CommandSpec* command = nullptr;
  std::vector<std::string> words;  // what was taken for the command's name
  std::vector<std::string> rest;   // everything else, options before the command included
  std::string unknown_option;      // before the command; what follows it is not looked at
};

const CommandSpec* find_command(const std::string& name) {
  for (const auto& command : command_table()) {
    if (command.name == name) return &command;
  }
  return nullptr;
}

// Finds the command: the first word, or the first two.
Split split(const std::vector<std::string>& arguments) {
  Split split;
  std::size_t i = 0;
  while (i < arguments.size() && arguments[i].starts_with("--") && arguments[i].size() > 2) {
    const auto values = values_of(arguments[i]);
    if (!values) {
      split.unknown_option = arguments[i];
      return split;
    }
    for (std::size_t n = 0; n <= *values && i < arguments.size(); ++n) {
      split.rest.push_back(arguments[i++]);
    }
  }
  if (i < arguments.size()) {
    split.words.push_back(arguments[i++]);
    split.command = find_command(split.words[0]);
    if (i < arguments.size() && !arguments[i].starts_with("-") &&
        (split.command == nullptr || find_command(split.words[0] + " " + arguments[i]) != nullptr)) {
      split.words.push_back(arguments[i++]);
      split.command = find_command(split.words[0] + " " + split.words[1]);
    }
  }
  split.rest.insert(split.rest.end(), arguments.begin() + static_cast<std::ptrdiff_t>(i),
                    arguments.end());
  return split;
}

std::string unknown_command(const std::vector<std::string>& words) {
  std::string given = words[0];
  std::vector<std::string> names = {"--version"};
  bool is_group = false;
  for (const auto& command : command_table()) {
    names.emplace_back(command.name);
    is_group = is_group || command.name.starts_with(words[0] + " ");
  }
  if (is_group && words.size() > 1) given += " " + words[1];
  std::string text = "unknown command \"" + given + "\"";
  // What other stores call these commands. By spelling alone, "set" would suggest "get".
  static const std::map<std::string, std::string> kSynonyms = {
      {"set", "put"}, {"del", "delete"}, {"rm", "delete"}, {"list", "scan"}, {"keys", "scan"}};
  const std::string near = kSynonyms.contains(given) ? kSynonyms.at(given) : nearest(given, names);
  const bool is_group_alone = is_group && words.size() == 1;
  if (!near.empty() && !is_group_alone) return text + "; did you mean \"" + near + "\"?";
  if (!is_group) return text;
  text += "; try";
  for (const auto& name : names) {
    if (name.starts_with(words[0] + " ")) text += " \"" + name + "\"";
  }
  return text;
}

std::string unknown_option(std::string_view command, const std::vector<OptionSpec>& options,
                           const std::string& given) {
  std::vector<std::string> names;
  for (const auto& option : options) names.push_back("--" + std::string(option.name));
  for (const auto& option : global_options()) names.push_back("--" + std::string(option.name));
  const std::string near = nearest(given, names);
  return std::string(command) + " has no option " + given +
         (near.empty() ? "" : "; did you mean " + near + "?");
}

void describe(po::options_description& description, const std::vector<OptionSpec>& options) {
  for (const auto& option : options) {
    const std::string name(option.name);
    if (option.value.empty()) {
      description.add_options()(name.c_str(), "");
    } else if (option.value == "A B") {
      description.add_options()(name.c_str(), po::value<std::vector<std::string>>()->multitoken());
    } else {
      description.add_options()(name.c_str(), po::value<std::string>());
    }
  }
}

Status read_options(Invocation& call, const CommandSpec& command,
                    const std::vector<std::string>& rest) {
  po::options_description description;
  describe(description, command.options);
  describe(description, global_options());
  // Without short options, "-" and "-5" are arguments like others.
  const int style = po::command_line_style::allow_long | po::command_line_style::long_allow_next |
                    po::command_line_style::long_allow_adjacent;
  try {
    const auto parsed = po::command_line_parser(rest).options(description).style(style).run();
    for (const auto& option : parsed.options) {
      if (option.position_key >= 0 || option.string_key.empty()) {
        for (const auto& value : option.value) call.arguments.push_back(value);
      } else if (option.value.size() > 1) {
        call.options[option.string_key] = option.value[0];
        call.options[option.string_key + ".2"] = option.value[1];
        for (std::size_t i = 2; i < option.value.size(); ++i) {
          call.arguments.push_back(option.value[i]);
        }
      } else if ((option.string_key == "read" || option.string_key == "write") &&
                 call.has(option.string_key)) {
        (call.options[option.string_key] += '\0') += option.value.at(0);
      } else if ((option.string_key == "role" || option.string_key == "right" ||
                  option.string_key == "ignore") &&
                 call.has(option.string_key)) {
        call.options[option.string_key] += "," + option.value.at(0);
      } else if (command.group == "shards" && call.has(option.string_key) &&
                 std::ranges::count(command.options, option.string_key, &OptionSpec::name) != 0) {
        // Elsewhere the last value wins, but here that could move data to the wrong place.
        return call.usage("--" + option.string_key + " is given twice");
      } else {
        call.options[option.string_key] = option.value.empty() ? "" : option.value[0];
      }
    }
  } catch (const po::unknown_option& unknown) {
    return call.usage(unknown_option(command.name, command.options, unknown.get_option_name()));
  } catch (const po::error& wrong) {
    return call.usage(std::string(command.name) + ": " + wrong.what());
  }
  return {};
}

Status read_globals(Invocation& call) {
  const auto given = call.option("endpoint");
  // An empty variable in a script must not lead to another node than the one that was meant.
  if (given && given->empty())
    return call.usage("--endpoint: expected HOST:PORT, found an empty string");
  std::string endpoints = given.value_or(call.streams.variable("KVCTL_ENDPOINT"));
  if (endpoints.empty()) endpoints = "127.0.0.1:9090";
  call.endpoints = split_at_commas(endpoints);
  KVHOST_TRY_ASSIGN(const auto timeout, call.duration_option("timeout"));
  call.timeout = timeout.value_or(call.timeout);
  const std::string output = call.option("output").value_or("text");
  if (output == "json") {
    call.format = Format::kJson;
  } else if (output == "table") {
    call.format = Format::kTable;
  } else if (output != "text") {
    return call.usage("--output: expected text, json or table, found \"" + output + "\"");
  }
  return {};
}

Status check_arguments(Invocation& call, const CommandSpec& command) {
  const std::size_t count = call.arguments.size();
  if (count >= command.min_arguments && count <= command.max_arguments) return {};
  const std::string problem =
      count < command.min_arguments
          ? "needs " + std::string(command.arguments)
          : (command.max_arguments == 0 ? "takes no arguments, found \"" + call.arguments[0] + "\""
                                        : "has an unexpected extra argument \"" +
                                              call.arguments[command.max_arguments] + "\"");
  return call.usage(std::string(command.name) + " " + problem);
}

// A shell does not expand a path in quotes, after "=" or in a variable.
Status expand_paths(Invocation& call, const CommandSpec& command) {
  std::vector<std::string*> paths;
  const auto is_path = [](std::string_view name) {
    return name == "FILE" || name == "[FILE]" || name == "BACKUP" || name.ends_with("DIR");
  };
  std::istringstream names{std::string(command.arguments)};
  for (std::string& argument : call.arguments) {
    std::string name;
    names >> name;
    if (is_path(name)) paths.push_back(&argument);
    const bool may_be_remote =
        name == "BACKUP" || (name == "DIR" && command.name.starts_with("backup "));
    if ((is_path(name) && !may_be_remote) || command.name.ends_with("checkpoint")) {
      KVHOST_TRY(check_is_local(argument, name));
    }
  }
  for (const auto* options : {&command.options, &global_options()}) {
    for (const OptionSpec& option : *options) {
      const auto given = call.options.find(std::string(option.name));
      if (given == call.options.end() || !is_path(option.value)) continue;
      if (option.value != "BACKUP") KVHOST_TRY(check_is_local(given->second, "--" + given->first));
      paths.push_back(&given->second);
    }
  }
  for (const char* const name : {"KVCTL_CACERT", "KVCTL_CERT", "KVCTL_KEY"}) {
    paths.push_back(&call.streams.environment[name]);
  }
  for (std::string* const path : paths) {
    const auto found = support::expand_path(*path);
    if (!found) return found.error().with_context(*path);
    if (!found->warning.empty()) call.streams.err << "kvctl: " << found->warning << '\n';
    *path = found->path;
  }
  return {};
}

// A request that waits for a quorum fails with a timeout, which does not name the cause.
std::string cause_of_timeout(Invocation& call, const Status& status) {
  const bool is_late = status.code() == StatusCode::DEADLINE_EXCEEDED ||
                       status.code() == StatusCode::OUTCOME_UNKNOWN;
  const std::string reasons = is_late ? call.reasons_for_not_ready() : "";
  return reasons.empty() ? "" : "The node is not ready: " + reasons;
}

std::string remedy_for(const Invocation& call, const CommandSpec& command, const Status& status) {
  // The general advice is for a key that a node lacks, as it is in a backup over the network.
  const bool reads_files = std::ranges::count(command.options, "config", &OptionSpec::name) != 0 &&
                           (command.name != "backup create" || call.has("from"));
  if (status.code() == StatusCode::ENCRYPTION_KEY_MISSING && reads_files) {
    return missing_key_remedy(call);
  }
  const std::string_view reason = status.reason();
  if (reason == kRedisLoginRequired) {
    return "Put the Redis password into the URL, or set REDISCLI_AUTH.";
  }
  if (reason == kCanBeContinued) return "Repeat the command to continue.";
  if (reason == kPolicyFailed) return "`kvctl plugin validate FILE` looks for faults in a policy.";
  if (reason == KVH_REASON_LOGIN_REQUIRED) return "Pass --token-file FILE, or set KVCTL_TOKEN.";
  if (reason == KVH_REASON_TLS_REQUIRED) return "Pass --cacert FILE, or set KVCTL_CACERT.";
  if (reason == KVH_REASON_CERTIFICATE_REQUIRED) return "Pass --cert FILE and --key FILE.";
  // The general advice for a failed connection is about the address.
  if (reason == KVH_REASON_CERTIFICATE_REJECTED || reason == KVH_REASON_TLS_FAILED) return {};
  return std::string(status.remedy());
}

Status carry_out(Invocation& call, const CommandSpec& command,
                 const std::vector<std::string>& rest) {
  KVHOST_TRY(read_options(call, command, rest));
  if (call.has("help")) {
    call.streams.out << help_text(command);
    return {};
  }
  KVHOST_TRY(read_globals(call));
  KVHOST_TRY(check_arguments(call, command));
  KVHOST_TRY(expand_paths(call, command));
  if (!command.uses_space) return command.run(call);
  KVHOST_TRY_ASSIGN(const auto space, call.integer_option("space"));
  if (space && (*space < 0 || *space > kLastKeySpace)) {
    return call.usage("--space: expected 0 to " + std::to_string(kLastKeySpace));
  }
  call.space = static_cast<uint32_t>(space.value_or(0));
  return command.run(call);
}

int run_command_line(const std::vector<std::string>& arguments, Streams& streams) {
  const Split found = split(arguments);
  if (!found.unknown_option.empty()) {
    return complain(streams, "usage", unknown_option("kvctl", {}, found.unknown_option),
                    "`kvctl help` lists the options.", kUsageExit);
  }
  if (found.words.empty()) {
    for (const auto& option : found.rest) {
      if (option == "--help") return streams.out << help_text(), 0;
      if (option == "--version") {
        return streams.out << "kvctl " KVHOST_VERSION << support::commit_suffix() << "\n", 0;
      }
    }
    streams.err << help_text();
    return kUsageExit;
  }
  if (found.words[0] == "-h") return streams.out << help_text(), 0;
  if (found.command == nullptr && found.words.size() == 1 &&
      std::ranges::find(found.rest, "--help") != found.rest.end()) {
    const std::string help = group_help_text(found.words[0]);
    if (!help.empty()) return streams.out << help, 0;
  }
  if (found.command == nullptr) {
    return complain(streams, "usage", unknown_command(found.words),
                    "`kvctl help` lists the commands.", kUsageExit);
  }
  Invocation call(streams);
  call.command = found.command->name;
  const Status status = carry_out(call, *found.command, found.rest);
  streams.out.flush();
  if (call.is_usage_error()) {
    return complain(streams, "usage", status.message(), usage_line(*found.command), kUsageExit);
  }
  if (!status.is_ok()) {
    // After an unknown outcome, the usual advice about retries still matters.
    std::string advice = cause_of_timeout(call, status);
    if (advice.empty() || status.code() == StatusCode::OUTCOME_UNKNOWN) {
      advice += (advice.empty() ? "" : "\n  ") + remedy_for(call, *found.command, status);
    }
    return complain(streams, status.info().name, status.message(), advice,
                    status.info().kvctl_exit);
  }
  if (!streams.out) {
    return complain(streams, "io-error", "cannot write to stdout", "", 5);
  }
  return call.special_exit;
}

}  // namespace

int run(const std::vector<std::string>& arguments, Streams& streams) {
  TerminalFilter out_filter(streams.out);
  TerminalFilter err_filter(streams.err);
  std::ostream filtered_out(&out_filter);
  std::ostream filtered_err(&err_filter);
  Streams safe{streams.in,
               streams.out_is_terminal ? filtered_out : streams.out,
               streams.err_is_terminal ? filtered_err : streams.err,
               streams.environment,
               streams.out_is_terminal,
               streams.err_is_terminal,
               streams.in_is_terminal,
               streams.columns,
               streams.lines};
  return run_command_line(arguments, safe);
}

}  // namespace kvhost::kvctl
