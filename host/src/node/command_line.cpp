#include "node/command_line.hpp"

#include <algorithm>
#include <boost/program_options.hpp>
#include <sstream>

#include "config/command_aliases.hpp"
#include "config/did_you_mean.hpp"
#include "support/user_path.hpp"

namespace kvhost::host {
namespace {

namespace po = boost::program_options;

Status usage(std::string text) {
  if (!text.ends_with('?')) text += '.';
  return {StatusCode::INVALID_ARGUMENT, std::move(text) + " See kvhost --help"};
}

po::options_description main_options() {
  po::options_description options("Options");
  // clang-format off
  options.add_options()
      ("config", po::value<std::string>()->value_name("FILE"), "the configuration file (default: the built-in configuration)")
      ("set", po::value<std::vector<std::string>>()->value_name("SECTION.KEY=VALUE")->composing(), "set one option, overriding the file; can be repeated")
      ("check-config", "check the configuration, report every error, and exit")
      ("reload", po::value<int>()->value_name("PID"), "make a running node reload its configuration, and fail if the node rejects it")
      ("print-config", "print the effective configuration without its secrets, and exit")
      ("print-default-config", "print a configuration file with every option, and exit")
      ("print-config-reference", "print the configuration reference as Markdown, and exit")
      ("list-plugins", "list the plugin files found, and exit")
      ("json", "with --list-plugins: print JSON")
      ("version", "print the version and exit")
      ("help,h", "print this help and exit");
  // clang-format on
  return options;
}

po::options_description alias_options() {
  po::options_description options("Shortcuts for --set (a single dash also works)");
  for (const auto& alias : command_aliases()) {
    const std::string doc = "--set " + alias.sets;
    options.add_options()(alias.flag.c_str(), po::value<std::string>()->value_name(alias.value),
                          doc.c_str());
  }
  return options;
}

// "--peers=" with nothing behind it, as scripts write it for a variable that is empty.
std::vector<std::string> with_empty_values(const std::vector<std::string>& arguments) {
  std::vector<std::string> split;
  for (const auto& argument : arguments) {
    const bool is_empty = argument.starts_with('-') && argument.find('=') == argument.size() - 1;
    split.push_back(is_empty ? argument.substr(0, argument.size() - 1) : argument);
    if (is_empty) split.emplace_back();
  }
  return split;
}

Status unknown_option(const po::options_description& known, std::string_view given) {
  given = given.substr(0, given.find('='));
  std::vector<std::string> names;
  for (const auto& option : known.options()) names.push_back("--" + option->long_name());
  const auto dashes = std::min(given.find_first_not_of('-'), given.size());
  const auto nearest = nearest_name("--" + std::string(given.substr(dashes)), names);
  return usage("unknown option " + std::string(given) +
               (nearest.empty() ? "" : "; did you mean " + nearest + "?"));
}

// As somebody typed them, so that of two that set the same value the later one wins.
Result<std::vector<SetArgument>> set_arguments(const po::parsed_options& parsed) {
  std::vector<SetArgument> arguments;
  for (const auto& option : parsed.options) {
    if (option.value.empty()) continue;
    if (option.string_key == "set") {
      for (const auto& text : option.value) {
        auto argument = parse_set_argument(text);
        if (!argument) return usage(argument.error().message());
        arguments.push_back(std::move(*argument));
      }
      continue;
    }
    for (const auto& alias : command_aliases()) {
      if (alias.flag != option.string_key) continue;
      auto expanded = expand_alias(alias, option.value.front());
      std::move(expanded.begin(), expanded.end(), std::back_inserter(arguments));
    }
  }
  return arguments;
}

Result<CommandMode> mode_of(const po::variables_map& given) {
  struct Named {
    const char* flag;
    CommandMode mode;
  };
  constexpr Named kModes[] = {
      {"help", CommandMode::kHelp},
      {"version", CommandMode::kVersion},
      {"check-config", CommandMode::kCheckConfig},
      {"reload", CommandMode::kReload},
      {"print-config", CommandMode::kPrintConfig},
      {"print-default-config", CommandMode::kPrintDefaultConfig},
      {"print-config-reference", CommandMode::kPrintConfigReference},
      {"list-plugins", CommandMode::kListPlugins},
  };
  std::optional<Named> chosen;
  for (const auto& named : kModes) {
    if (given.count(named.flag) == 0) continue;
    if (chosen && chosen->mode != CommandMode::kHelp) {
      return usage("--" + std::string(chosen->flag) + " and --" + named.flag +
                   " cannot be used together");
    }
    if (!chosen) chosen = named;
  }
  return chosen ? chosen->mode : CommandMode::kRun;
}

}  // namespace

std::string help_text() {
  std::ostringstream text;
  text << "kvhost: a plugin-based key-value store\n\n"
          "Usage: kvhost [--config node.toml] [--set section.key=value …]\n\n"
       << main_options() << "\n"
       << alias_options()
       << "\n"
          "SIGTERM shuts the node down cleanly, and a second SIGTERM stops it immediately.\n"
          "SIGHUP reloads the reloadable options.\n"
          "Exit codes: 0 success, 64 usage error, 65 corrupt data, 69 address in use, 70 plugin "
          "failure,\n"
          "74 I/O error, 75 data directory locked, 78 configuration error.\n";
  return text.str();
}

Result<CommandLine> parse_command_line(const std::vector<std::string>& arguments) {
  using Style = po::command_line_style::style_t;
  // Long names with one dash or two; no guessing of shortened names, which would break scripts when
  // an option is added.
  constexpr int kStyle = Style::allow_long | Style::allow_long_disguise |
                         Style::long_allow_adjacent | Style::long_allow_next | Style::allow_short |
                         Style::short_allow_next | Style::allow_dash_for_short;
  po::options_description all;
  all.add(main_options()).add(alias_options());
  try {
    const po::parsed_options parsed = po::command_line_parser(with_empty_values(arguments))
                                          .options(all)
                                          .positional(po::positional_options_description())
                                          .style(kStyle)
                                          .run();
    po::variables_map given;
    po::store(parsed, given);
    CommandLine command;
    KVHOST_TRY_ASSIGN(command.mode, mode_of(given));
    command.json = given.count("json") != 0;
    if (command.json && command.mode != CommandMode::kListPlugins) {
      return usage("--json requires --list-plugins");
    }
    if (command.mode == CommandMode::kReload) {
      command.node_process = given["reload"].as<int>();
      if (command.node_process <= 0 || given.size() != 1) {
        return usage("--reload takes the process id of a node, and no other option");
      }
    }
    if (given.count("config") != 0) {
      KVHOST_TRY_ASSIGN(const auto file, support::expand_path(given["config"].as<std::string>()));
      command.request.file = file.path;
    }
    KVHOST_TRY_ASSIGN(command.request.arguments, set_arguments(parsed));
    return command;
  } catch (const po::too_many_positional_options_error&) {
    return usage(
        "kvhost takes no positional arguments; pass a configuration file with --config FILE");
  } catch (const po::unknown_option& unknown) {
    return unknown_option(all, unknown.get_option_name());
  } catch (const po::error& wrong) {
    return usage(wrong.what());
  }
}

}  // namespace kvhost::host
