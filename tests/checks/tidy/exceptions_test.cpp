// Product code does not sleep, read the time of day, read an error's message or name a strategy.
// Each exception states its reason here.
#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <regex>
#include <set>
#include <string>
#include <vector>

#include "checks/tidy/source_tree.hpp"

namespace {

struct Rule {
  const char* pattern;
  // Lines that the pattern must catch.
  std::vector<std::string> samples;
  // The reason for each file that may break the rule.
  std::map<std::string, std::string> exceptions;
  // The rule does not apply in this folder.
  const char* home = nullptr;
};

bool is_product(const SourceFile& file) {
  return !file.is_under("tests") && !file.is_under("bench") && !file.path.ends_with("_test.go") &&
         !file.path.ends_with("/test.cpp");
}

void enforce(const Rule& rule, const char* instead) {
  const std::regex pattern(rule.pattern);
  const auto matches = [&](const std::string& line) { return std::regex_search(line, pattern); };
  for (const std::string& sample : rule.samples) {
    INFO(sample);
    CHECK(matches(sample));
  }
  std::set<std::string> offenders;
  for (const SourceFile& file : sources()) {
    if (rule.home != nullptr && file.is_under(rule.home)) continue;
    if (is_product(file) && std::ranges::any_of(file.lines, matches)) offenders.insert(file.path);
  }
  for (const auto& [path, reason] : rule.exceptions) {
    INFO(path << " is listed as an exception, but does not need one: " << reason);
    CHECK(offenders.erase(path) == 1);
  }
  for (const std::string& path : offenders) FAIL_CHECK(path << ": instead: " << instead);
}

const std::string kRaftCore = "plugins/replication/raft/core/src/kvhost/";

}  // namespace

TEST_CASE("bans: nothing sleeps without a listed reason") {
  enforce(
      {R"(\bsleep_(for|until)\(|(^|[;({] *|::|  )(u|nano|clock_nano)?sleep\(|time\.Sleep\()"
       R"(|\bp?poll\((nullptr|NULL|0),|::p?select\(0,|condition_variable\(\))",
       {"std::this_thread::sleep_for(1s);", "std::this_thread::sleep_until(at);", "  sleep(1);",
        "  ::usleep(5);", "::nanosleep(&t, nullptr);", "::poll(nullptr, 0, 20);",
        "::select(0, nullptr, nullptr, nullptr, &t);", "time.Sleep(pause)",
        "std::condition_variable().wait_until(lock, at);"},
       {{"client/src/client_routing.cpp",
         "nothing announces a new shard map; the pause is 20 ms and within the call's deadline"},
        {"client/src/lock.cpp", "it paces retries on the caller's thread, which can cancel them"},
        {"client/src/watch.cpp", "it paces reconnects on the caller's thread, up to its deadline"},
        {"host/src/crash/crash_report.cpp",
         "a signal handler cannot use a condition variable, and the process is ending"},
        {"host/src/crash/thread_sample.cpp",
         "the signal handler that it waits for cannot notify; the wait ends in 500 ms"},
        {"host/src/logging/log.cpp", "spdlog cannot signal an empty queue; the wait ends in 1 s"},
        {"kvctl/src/invocation.cpp", "kvctl polls at intervals, and a signal ends the process"},
        {"sdk/conformance/process_facts.cpp", "the checks poll plugins that signal nothing"},
        {"lib/store/src/admin/settle_command.cpp",
         "nothing announces its conditions; each poll notices a stop or the deadline"},
        {kRaftCore + "raftlog/next_segment.go",
         "etcd's WAL does not announce its next segment; the wait ends in 200 ms"},
        {kRaftCore + "raftnode/snapshot_sender.go",
         "it polls the raft loop every millisecond, and each poll notices a stop"}}},
      "wait on a condition or a timer that a stop can interrupt");
}

TEST_CASE("bans: nothing reads the time of day without a listed reason") {
  enforce(
      {R"((system_clock|file_clock|utc_clock|high_resolution_clock|::clock)::now|CLOCK_REALTIME)"
       R"(|(^|[^._\w>])time\((nullptr|NULL|0|&)|\b(gettimeofday|timespec_get)\()",
       {"std::chrono::system_clock::now()", "std::time(nullptr)", "::time(&now)",
        "clock_gettime(CLOCK_REALTIME, &now)", "gettimeofday(&now, nullptr)",
        "std::filesystem::file_time_type::clock::now()"},
       {{"core/src/base/clock.cpp", "this is the Clock"},
        {"host/src/crash/signal_line.cpp", "a log line states the time of day, as spdlog's do"},
        {"kvctl/src/backup/source.cpp", "it is compared with the kernel's file times"},
        {"plugins/auth/jwt/plugin.cpp",
         "a token's times are its issuer's; the store's clock can be rewound or be unknown"},
        {"plugins/transport-http/net/http_connection.hpp",
         "the Date header states the time of day, also before the store has started"},
        {"plugins/transport-resp/wire/wall_clock.hpp",
         "TIME, INFO and the slow log state the time of day; expiry uses the store's clock"}}},
      "ask the engine's Clock, or Store::now_ms() in a plugin");
}

TEST_CASE("bans: nothing reads an error's message without a listed reason") {
  enforce(
      {R"(\b(message|what)\(\)\)?(\.(r?find|starts_with|ends_with|contains|compare)| [=!]=))"
       R"(|[=!]= [\w.>()-]*message\(\)|(&|string_view) \w+ = [\w.>()-]*message\(\);)"
       R"(|strings\.\w+\(.*\.Error\(\)|\.Error\(\) [=!]=|\(thrown\.what\(\)\);)",
       {R"(if (status.message().find("quorum") != npos))", "answer.message() == kWrong",
        "const std::string& text = error.message();",
        "const std::string_view text = status.message();",
        R"(strings.Contains(err.Error(), "malformed HTTP"))"},
       {{"sdk/include/kvhost/detail/released_errors.hpp",
         "released plugins and nodes send no details"},
        {"sdk/include/kvhost/detail/faults.hpp", "it only passes the text to the log"},
        {"host/src/plugin/private_library.cpp",
         "it removes Boost.DLL's frame from dlerror()'s text for display, and decides nothing"},
        {"kvctl/src/offline/repair_command.cpp",
         "it shows only the first sentence of a strategy's message, and decides nothing"},
        {"plugins/services/changelog/plugin.cpp", "it does not log the same line twice"},
        {"plugins/services/sharding/worker.hpp", "it does not log the same line twice"},
        {"sdk/conformance/authenticator_checks.cpp", "it checks that no secret is in a message"},
        {"sdk/conformance/transport_checks.cpp", "it checks that a message names the address"},
        {kRaftCore + "raftlog/next_segment.go",
         "etcd's file locks format their cause into the message instead of wrapping it"}}},
      "decide by code() and detail(); add a detail where the error is made");
}

TEST_CASE("bans: no code outside a strategy knows it by its name") {
  enforce({R"re("(raft|leader-follower)")re",
           {R"(ordering.name() == "raft")", R"(kOwn = {"wal", "leader-follower"};)"},
           {{"lib/diagnosis/include/diagnosis/released_strategies.hpp",
             "released plugins and nodes declare no traits of ABI 1.3"}},
           "plugins/replication"},
          "decide by the strategy's traits or its view");
}
