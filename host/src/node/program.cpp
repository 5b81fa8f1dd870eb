#include "node/program.hpp"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <ostream>

#include "config/config_pages.hpp"
#include "kvhost/version.h"
#include "logging/exit_flush.hpp"
#include "node/command_line.hpp"
#include "node/node.hpp"
#include "node/offline.hpp"
#include "node/own_program.hpp"
#include "node/reload_request.hpp"
#include "node/running_section.hpp"
#include "node/self_replacement.hpp"
#include "node/service_manager.hpp"
#include "node/signals.hpp"
#include "node/start_extension.hpp"
#include "request/pending_call.hpp"
#include "support/commit.hpp"

namespace kvhost::host {
namespace {

// Where words go: what was asked for to `out`, mistakes to `err`.
struct Console {
  std::ostream& out;
  std::ostream& err;
};

// Tells a failure with its remedy, and returns its exit code.
int report(const Console& console, const Status& status) {
  console.err << "kvhost: " << status.message() << "\n";
  if (!status.remedy().empty()) console.err << "kvhost: " << status.remedy() << "\n";
  return status.info().kvhost_exit;
}

// One line per mistake, as compilers write them.
int report(const Console& console, const Diagnostics& diagnostics) {
  const auto count = diagnostics.items().size();
  console.err << diagnostics.to_status().message() << "\n"
              << "kvhost: " << count << (count == 1 ? " error" : " errors")
              << " in the configuration; the node was not started\n";
  return status_info(StatusCode::CONFIG_ERROR).kvhost_exit;
}

void report_warnings(const Console& console, const Diagnostics& diagnostics) {
  for (const Diagnostic& warning : diagnostics.warnings()) {
    console.err << "kvhost: warning: " << warning.to_string() << "\n";
  }
}

int print_config(const Console& console, const CommandLine& command) {
  Diagnostics diagnostics;
  const auto parts = prepare_node(command.request, diagnostics);
  if (!parts || !diagnostics.empty()) return report(console, diagnostics);
  report_warnings(console, diagnostics);
  console.out << effective_config_page(parts->settings, parts->plan.pages());
  return 0;
}

int check_config(const Console& console, const CommandLine& command) {
  Diagnostics diagnostics;
  auto parts = prepare_node(command.request, diagnostics);
  if (!parts || !diagnostics.empty()) return report(console, diagnostics);
  const auto log = Log::to_stderr(LogLevel::kError, parts->settings.log_format);
  const Status checked = Node::check(std::move(*parts), *log, diagnostics);
  report_warnings(console, diagnostics);
  if (!checked) return report(console, checked);
  console.out << (command.request.file ? *command.request.file : "the embedded default")
              << ": no errors\n";
  return 0;
}

int print_page(const Console& console, const CommandLine& command) {
  ConfigRequest request = command.request;
  request.file.reset();
  Diagnostics diagnostics;
  auto parts = prepare_node(std::move(request), diagnostics);
  if (parts && command.mode == CommandMode::kPrintConfigReference) {
    plan_alternatives(parts->settings, parts->registry, parts->plan);
  }
  if (!parts || !diagnostics.empty()) return report(console, diagnostics);
  console.out << (command.mode == CommandMode::kPrintDefaultConfig
                      ? default_config_page(parts->settings, parts->plan.pages())
                      : config_reference_page(parts->plan.pages()));
  return 0;
}

int list_plugins(const Console& console, const CommandLine& command) {
  const auto list = host::list_plugins(
      command.request, command.json ? PluginListFormat::kJson : PluginListFormat::kText);
  if (!list) return report(console, list.error());
  console.out << *list;
  return 0;
}

int reload_node(const Console& console, const CommandLine& command) {
  const auto answer = request_reload(command.node_process);
  if (!answer) return report(console, answer.error());
  console.out << *answer << "\n";
  return 0;
}

void announce(const Console& console, const Node& node, ComponentLog& log) {
  std::string all;
  for (const auto& listening : node.addresses()) {
    console.out << listening.component << " listens on " << listening.address << "\n";
    all += (all.empty() ? "" : ", ") + listening.component + " " + listening.address;
  }
  console.out << "ready" << std::endl;
  log.info("ready" + (all.empty() ? "" : ": " + all));
}

int serve(const Console& console, const CommandLine& command) {
  OwnProgram program;
  Diagnostics diagnostics;
  auto parts = prepare_node(command.request, diagnostics);
  if (!parts || !diagnostics.empty()) return report(console, diagnostics);
  if (const Status resumed = SelfReplacement::resume(*parts); !resumed) {
    return report(console, resumed);
  }
  if (const Status chosen = prefer_saved_section(*parts, diagnostics); !chosen) {
    return report(console, chosen);
  }

  const auto log = Log::to_stderr(parts->settings.log_level, parts->settings.log_format);
  const FlushAtQuickExit last_lines(*log);
  ComponentLog node_log(*log, "node");
  for (const Diagnostic& warning : diagnostics.warnings()) node_log.warning(warning.to_string());
  ControlQueue control;
  SelfReplacement replacement;
  std::unique_ptr<Node> node;
  constexpr auto kStopGrace = std::chrono::seconds(15);
  Signals signals({
      .terminate = [&] { control.request_stop(); },
      .reload =
          [&](ReloadRequester requester) {
            control.post([&, requester] {
              if (node == nullptr) return;
              answer_reload(requester, node->reload());
              signals.set_stop_limit(node->drain_timeout() + kStopGrace);
            });
          },
      .last_words =
          [&](int exit_code, const char* why) {
            node_log.log(exit_code == 0 ? LogLevel::kWarning : LogLevel::kError, why);
            log->flush();
          },
  });
  signals.set_stop_limit(parts->settings.drain_timeout + kStopGrace);

  auto started = [&] {
    const StartExtension extension;
    return replacement.start(std::move(*parts), *log, control);
  }();
  log->flush();
  if (!started) return report(console, started.error());
  node = std::move(*started);
  announce(console, *node, node_log);
  notify_service_manager("READY=1");
  control.run();

  // After STOPPING, systemd would kill the process that has executed itself again.
  const RejoinEnd rejoin = node->rejoin_end();
  const bool restarts = node->restarts() || rejoin.restarts;
  notify_service_manager(restarts ? "RELOADING=1\nMONOTONIC_USEC=" +
                                        std::to_string(monotonic_ns() / 1000)
                                  : "STOPPING=1");
  // All clients wait for the restart, so a slow one gets little time.
  constexpr std::chrono::nanoseconds kRestartDrain = std::chrono::milliseconds(500);
  const auto drain =
      restarts ? std::min(kRestartDrain, node->drain_timeout()) : node->drain_timeout();
  node_log.info("stopping");
  const Status stopped = node->shut_down(std::chrono::steady_clock::now() + drain);
  node.reset();
  replacement.clean_up();
  log->flush();
  if (!rejoin.failure) return report(console, rejoin.failure);
  // A member that replaces itself has no further use for the files that it could not close.
  if (!stopped && !rejoin.restarts) return report(console, stopped);
  node_log.info("stopped");
  if (!restarts) return 0;
  log->flush();
  return report(console, program.execute());
}

}  // namespace

int run_program(const std::vector<std::string>& arguments, std::ostream& out, std::ostream& err) {
  const Console console{out, err};
  const auto command = parse_command_line(arguments);
  if (!command) return report(console, command.error());
  if (command->mode != CommandMode::kRun) {
    // main() has blocked the signals for a thread that only a running node has.
    sigset_t none;
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, nullptr);
  }
  switch (command->mode) {
    case CommandMode::kHelp:
      console.out << help_text();
      return 0;
    case CommandMode::kVersion:
      console.out << "kvhost " KVHOST_VERSION " (plugin ABI " << KVH_ABI_MAJOR << "."
                  << KVH_ABI_MINOR << ")" << support::commit_suffix() << "\n";
      return 0;
    case CommandMode::kCheckConfig:
      return check_config(console, *command);
    case CommandMode::kPrintConfig:
      return print_config(console, *command);
    case CommandMode::kPrintDefaultConfig:
    case CommandMode::kPrintConfigReference:
      return print_page(console, *command);
    case CommandMode::kListPlugins:
      return list_plugins(console, *command);
    case CommandMode::kReload:
      return reload_node(console, *command);
    case CommandMode::kRun:
      return serve(console, *command);
  }
  return status_info(StatusCode::INTERNAL).kvhost_exit;
}

}  // namespace kvhost::host
