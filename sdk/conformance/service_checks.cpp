// A service on a store in memory.
#include <set>
#include <string>

#include "host_pump.hpp"
#include "kind_checks.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/testing/fake_store.hpp"
#include "kvhost/testing/service_under_test.hpp"
#include "kvhost/utf8.hpp"
#include "process_facts.hpp"
#include "subject.hpp"

namespace kvhost::conformance {
namespace {

// Runs `body(service, store)` on a started service, and then checks its drain and stop.
template <typename Body>
void with_service(const Subject& subject, Report& report, Body body) {
  const kvh_component* const descriptor = load_subject(subject, report);
  if (descriptor == nullptr) return;
  testing::FakeStore store(testing::Completion::kThread);
  testing::FakeHost host(store.table());
  const HostPump pump(host);
  auto component = create_subject(subject, *descriptor, host, report);
  if (!component) return;
  testing::ServiceUnderTest service(std::move(*component));
  if (const Status started = service.start(); !started)
    return report.fail("start failed: " + started.to_string());
  body(service, store);
  const Status drained = service.component().drain(std::chrono::seconds(10));
  report.expect(drained.is_ok(), "drain failed: " + drained.to_string());
  service.component().stop();
  report.expect(store.open_sessions() + store.open_watches() + store.pending() == 0,
                "after stop, the service still has " +
                    count_text(store.open_sessions(), "session") + " and " +
                    count_text(store.pending(), "store call") + " open");
}

bool resembles_json_object(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t\r\n");
  return first != std::string_view::npos && text[first] == '{' &&
         text[text.find_last_not_of(" \t\r\n")] == '}' && is_utf8(text);
}

void check_service_command(testing::ServiceUnderTest& service, const kvh_service_command& command,
                           Report& report) {
  const std::string name(detail::to_view(command.name));
  report.expect(command.help.size != 0, "the command " + name + " has no help text");
  bool needs_arguments = false;
  for_each_option(
      command.arguments, command.argument_count, command.argument_stride,
      [&](const kvh_option& argument) {
        report.expect(argument.doc.size != 0, "an argument of " + name + " has no description");
        needs_arguments = needs_arguments || (argument.flags & KVH_OPTION_REQUIRED) != 0;
      });
  if (needs_arguments) return report.note("commands with required arguments were not run");
  const Result<std::string> answer = service.run(name);
  if (answer) {
    report.expect(answer->empty() || resembles_json_object(*answer),
                  "the answer of " + name + " is not a JSON object");
  } else if (answer.error().code() == StatusCode::PLUGIN_ERROR ||
             answer.error().message().empty()) {
    report.fail("the command " + name + " failed: " + answer.error().to_string());
  }
}

}  // namespace

void check_service_commands(const Subject& subject, Report& report) {
  with_service(subject, report, [&](testing::ServiceUnderTest& service, testing::FakeStore&) {
    std::set<std::string_view> names;
    for (const kvh_service_command& command : service.commands()) {
      report.expect(names.insert(detail::to_view(command.name)).second,
                    "two commands have the same name");
      check_service_command(service, command, report);
    }
    if (names.empty()) report.skip("the service has no commands");
  });
}

void check_service_stop(const Subject& subject, Report& report) {
  with_service(subject, report, [&](testing::ServiceUnderTest& service, testing::FakeStore& store) {
    for (int round = 1; round <= 100; ++round) {
      store.put(std::to_string(round), "value");
      if (round % 10 == 0) service.set_leader(round % 20 == 0);
      if (round % 30 == 0) store.forget_history();
      if (round % 40 == 0) store.fail_next({StatusCode::NO_QUORUM, "the cluster has no quorum"});
      pause_ms(3);
    }
  });
}

}  // namespace kvhost::conformance
