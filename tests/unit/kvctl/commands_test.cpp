// Commands whose output is not the same every time.
#include <algorithm>
#include <boost/json.hpp>
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <future>
#include <set>
#include <sstream>

#include "kvhost/engine/engine.hpp"
#include "plugin/plugin_template.hpp"
#include "run.hpp"
#include "support/temporary_directory.hpp"
#include "unit/transport_tcp/tcp_server.hpp"

using namespace kvhost;
namespace fs = std::filesystem;

namespace {

struct Ran {
  int code = 0;
  std::string out;
  std::string err;
};

Ran run(const testing::TcpServer& server, const std::vector<std::string>& arguments,
        const std::string& input = {}, bool err_is_terminal = false) {
  std::istringstream in(input);
  std::ostringstream out;
  std::ostringstream err;
  kvctl::Streams streams{in, out, err, {{"KVCTL_ENDPOINT", server.endpoint()}}};
  streams.err_is_terminal = err_is_terminal;
  const int code = kvctl::run(arguments, streams);
  return {code, out.str(), err.str()};
}

}  // namespace

TEST_CASE("kvctl bench: measures, and cleans up") {
  testing::TcpServer server;
  server.store.put("mine", "stays");
  const auto ran = run(server, {"bench", "--seconds", "1", "--keys", "50", "--output", "json"});
  CHECK(ran.code == 0);
  const auto report = boost::json::parse(ran.out).as_object();
  CHECK(report.at("reads").at("operations").to_number<int64_t>() > 0);
  CHECK(report.at("writes").at("per_second").to_number<int64_t>() > 0);
  CHECK(report.at("failures").to_number<int64_t>() == 0);
  CHECK(run(server, {"scan", "--keys-only"}).out == "mine\n");
}

TEST_CASE("kvctl: any byte goes through stdin and back") {
  testing::TcpServer server;
  std::string value;
  for (int i = 0; i < 256; ++i) value.push_back(static_cast<char>(i));
  CHECK(run(server, {"put", "bytes", "-"}, value).code == 0);
  CHECK(run(server, {"get", "bytes", "--raw"}).out == value);
  CHECK(run(server, {"get", "bytes"}).out == value + "\n");
}

TEST_CASE("kvctl: an error comes with advice only if the advice fits its cause") {
  testing::TcpServer server;
  const engine::testing::TemporaryDirectory folder;
  const std::string typo = folder.path() + "/typo.jsonl";
  for (const char* command : {"import", "batch"}) {
    const auto ran = run(server, {command, typo});
    CHECK(ran.code == 5);
    CHECK(ran.err ==
          "kvctl: io-error: " + typo + ": cannot be opened: No such file or directory\n");
  }
  // A Raft node whose disk is full refuses reads with no-quorum.
  server.store.fail_next({StatusCode::NO_QUORUM, "the disk has less than 96 MiB free"});
  CHECK(run(server, {"get", "k"}).err == "kvctl: no-quorum: the disk has less than 96 MiB free\n");
  server.store.fail_next({StatusCode::NO_SPACE, "the disk is full"});
  CHECK(run(server, {"put", "k", "v"}).err ==
        "kvctl: no-space: the disk is full\n  Free some space on the full disk.\n");
  CHECK(run(server, {"batch", "-"}, R"({"ops":[]})").err ==
        "kvctl: invalid-argument: \"ops\": has no operations\n");
}

TEST_CASE("kvctl backup create: checkpoints of backups that were cut off do not stay for ever") {
  const engine::testing::TemporaryDirectory folder;
  const std::string checkpoints = folder.path() + "/checkpoints";
  const auto make = [&](const std::string& name) {
    std::filesystem::create_directories(checkpoints);
    const auto engine = engine::Engine::open(checkpoints + "/" + name, {}, {});
    REQUIRE(engine.has_value());
    REQUIRE((*engine)->close().is_ok());
  };
  for (const char* name : {"for-backup-old", "for-backup-young", "mine", "for-backup-now"}) {
    make(name);
  }
  const auto long_ago = std::filesystem::file_time_type::clock::now() - std::chrono::hours(24 * 30);
  for (const char* name : {"for-backup-old", "mine"}) {
    std::filesystem::last_write_time(checkpoints + "/" + name, long_ago);
  }
  testing::TcpServer server;
  server.store.on_command = [&](std::string_view name, std::string_view) -> Result<std::string> {
    // Only a node that cannot send a backup makes such checkpoints.
    if (name == "backup-open") return Status(StatusCode::UNKNOWN_ROUTE, {});
    return R"({"path":")" + checkpoints + R"(/for-backup-now"})";
  };
  const auto ran = run(server, {"backup", "create", folder.path() + "/backups", "--name", "now"});
  INFO(ran.err);
  CHECK(ran.code == 0);
  CHECK_FALSE(std::filesystem::exists(checkpoints + "/for-backup-old"));
  CHECK_FALSE(std::filesystem::exists(checkpoints + "/for-backup-now"));
  CHECK(std::filesystem::exists(checkpoints + "/for-backup-young/CURRENT"));
  CHECK(std::filesystem::exists(checkpoints + "/mine/CURRENT"));
}

TEST_CASE("kvctl import: progress on a terminal only") {
  testing::TcpServer server;
  std::string lines;
  for (int i = 0; i < 1000; ++i) {
    lines += R"({"key":")" + std::to_string(i) + R"(","value":"v"})" + "\n";
  }
  CHECK(run(server, {"import", "-"}, lines).err.empty());
  const auto ran = run(server, {"import", "-"}, lines, true);
  CHECK(ran.out == "imported 1000 entries\n");
  CHECK(ran.err.find("1 entry") != std::string::npos);
  CHECK(server.store.get("999") == "v");
}

TEST_CASE("kvctl import: a refusal that says that nothing was executed does not end it") {
  testing::TcpServer server;
  std::string lines;
  for (int i = 0; i < 200; ++i) {
    lines += R"({"key":"k","value":")" + std::to_string(i) + R"("})" + "\n";
  }
  server.store.fail_next({StatusCode::STALLED, "compaction is behind"});
  server.store.fail_next({StatusCode::OVERLOADED, "too much at once"});
  server.store.fail_next({StatusCode::OUTCOME_UNKNOWN, "timed out waiting for a response"});
  const auto ran = run(server, {"import", "-", "--batch", "1"}, lines);
  INFO(ran.err);
  CHECK(ran.out == "imported 200 entries\n");
  // What was sent again has not come behind what follows it.
  CHECK(server.store.get("k") == "199");
  // An attempt of which nobody knows cannot take effect later.
  // The node knows an import's ids by this.
  CHECK(server.store.last_call().request_id.starts_with("kvctl-import-"));
}

TEST_CASE("kvctl import: what was written is not written again over what others wrote since") {
  testing::TcpServer server(testing::Completion::kManual);
  server.store.fail_next({StatusCode::STALLED, "compaction is behind"});
  const std::string lines = R"({"key":"a","value":"1"})"
                            "\n"
                            R"({"key":"b","value":"2"})"
                            "\n"
                            R"({"key":"a","value":"3"})"
                            "\n";
  auto ran = std::async(std::launch::async, [&] {
    return run(server, {"import", "-", "--batch", "1"}, lines);
  });
  const auto wait_for_calls = [&](std::size_t count) {
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    while (server.store.pending() < count && std::chrono::steady_clock::now() < until) {
      ran.wait_for(std::chrono::milliseconds(1));
    }
    REQUIRE(server.store.pending() == count);
  };
  wait_for_calls(3);
  for (int i = 0; i < 3; ++i) server.store.complete_one();
  wait_for_calls(1);
  server.store.put("b", "an application's");
  while (ran.wait_for(std::chrono::milliseconds(1)) != std::future_status::ready) {
    server.store.complete_all();
  }
  CHECK(ran.get().out == "imported 3 entries\n");
  CHECK(server.store.get("b") == "an application's");
  // Of one key the file's last value counts.
  CHECK(server.store.get("a") == "3");
}

TEST_CASE("kvctl import: a refusal names the file and the lines") {
  testing::TcpServer server;
  const std::string entry = R"({"key":"k","value":"v"})"
                            "\n";
  server.store.fail_next({StatusCode::TOO_LARGE, "value of 9 bytes"});
  const auto many = run(server, {"import", "-"}, entry + "\n" + entry + entry);
  CHECK(many.code == 1);
  CHECK(many.err.find("-:1-4: value of 9 bytes") != std::string::npos);
  server.store.fail_next({StatusCode::CORRUPTION, "000012.sst"});
  const auto one = run(server, {"import", "-"}, "\n" + entry);
  CHECK(one.code == 5);
  CHECK(one.err.find("-:2: 000012.sst") != std::string::npos);
}

TEST_CASE("kvctl import: a slow node is not sent more than it can take in time") {
  testing::TcpServer server(testing::Completion::kManual);
  std::string lines;
  for (int i = 0; i < 20; ++i) {
    lines += R"({"key":"k","value":")" + std::string(std::size_t{1} << 20, 'v') + "\"}\n";
  }
  auto ran = std::async(std::launch::async, [&] { return run(server, {"import", "-"}, lines); });
  const auto is_over = [&](std::chrono::milliseconds wait) {
    return ran.wait_for(wait) == std::future_status::ready;
  };
  // 8 MiB, of entries that are a little larger than one.
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (server.store.pending() < 7 && std::chrono::steady_clock::now() < until) {
    is_over(std::chrono::milliseconds(1));
  }
  is_over(std::chrono::milliseconds(50));
  CHECK(server.store.pending() == 7);
  while (!is_over(std::chrono::milliseconds(1))) server.store.complete_all();
  CHECK(ran.get().out == "imported 20 entries\n");
}

TEST_CASE("kvctl export: follows a symlink, and says when the file cannot be written") {
  testing::TcpServer server;
  server.store.put("k", "v");
  const engine::testing::TemporaryDirectory folder;
  const std::filesystem::path real = folder.path() + "/real";
  const std::filesystem::path link = folder.path() + "/link";
  std::ofstream(real) << "an older export";
  std::filesystem::create_symlink(real, link);
  CHECK(run(server, {"export", link}).code == 0);
  CHECK(std::filesystem::is_symlink(link));
  std::ifstream written(real);
  std::string line;
  CHECK(std::getline(written, line));
  CHECK(line == R"({"key":"k","value":"v","version":1})");
  CHECK(run(server, {"export", "/dev/full"}).code == 5);
}

TEST_CASE("kvctl export: as closed to others as the export that it replaces") {
  testing::TcpServer server;
  server.store.put("k", "v");
  const engine::testing::TemporaryDirectory folder;
  const std::string path = folder.path() + "/all.ndjson";
  for (const auto rights : {fs::perms(0600), fs::perms(0440)}) {
    std::ofstream(path) << "an older export";
    fs::permissions(path, rights);
    // Of an export that was killed.
    std::ofstream(path + ".part") << "half";
    REQUIRE(run(server, {"export", path}).code == 0);
    CHECK(fs::status(path).permissions() == rights);
    CHECK(fs::file_size(path) > 20);
    fs::remove(path);
  }
}

TEST_CASE("kvctl cluster check: what expires while it may run counts as gone") {
  testing::TcpServer server;
  server.store.sections["status"] =
      R"({"engine":{"now_ms":1000},"replication":{"strategy":"raft","role":"leader","applied_index":7}})";
  server.store.on_command = [&](std::string_view, std::string_view asked) -> Result<std::string> {
    if (asked == R"({"index":7,"now_ms":61000})") return std::string(R"({"digest":"00"})");
    return Status(StatusCode::INVALID_ARGUMENT, std::string(asked));
  };
  const auto ran = run(server, {"cluster", "check", "--timeout", "30s"});
  INFO(ran.out);
  CHECK(ran.code == 0);
}

TEST_CASE("kvctl import: finds the leader among its endpoints") {
  testing::TcpServer follower;
  testing::TcpServer leader;
  for (int i = 0; i < 2; ++i) follower.store.fail_next({StatusCode::NOT_LEADER, "ask the other"});
  const auto ran =
      run(follower, {"import", "-", "--endpoint", follower.endpoint() + "," + leader.endpoint()},
          R"({"key":"a","value":"1"})");
  INFO(ran.err);
  CHECK(ran.code == 0);
  CHECK(leader.store.get("a") == "1");
}

TEST_CASE("kvctl import takes what Redis's clients made: times of expiry beyond a thousand years") {
  testing::TcpServer server;
  const auto ran = run(server, {"import", "-"},
                       R"({"key":"a","value":"v","ttl":251604760088.452})"
                       "\n"
                       R"({"key":"b","value":"v","ttl":9.9e16})"
                       "\n");
  INFO(ran.err);
  CHECK(ran.out == "imported 2 entries\n");
  // What is no ordinary file has no size, and can be read all the same.
  CHECK(run(server, {"import", "/dev/null"}).out == "imported 0 entries\n");
  CHECK(run(server, {"import", "/"}).code == 5);
}

TEST_CASE("kvctl: errors are coloured on a terminal, unless NO_COLOR") {
  testing::TcpServer server;
  CHECK(run(server, {"get", "x"}, "", true).err.starts_with("\033[1;31mkvctl:"));
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  kvctl::Streams streams{in, out, err, {{"KVCTL_ENDPOINT", server.endpoint()}, {"NO_COLOR", "1"}}};
  streams.err_is_terminal = true;
  CHECK(kvctl::run({"get", "x"}, streams) == 3);
  CHECK(err.str().starts_with("kvctl:"));
}

TEST_CASE("kvctl -h: as help") {
  testing::TcpServer server;
  const auto ran = run(server, {"-h"});
  CHECK(ran.code == 0);
  CHECK(ran.out == run(server, {"help"}).out);
}

TEST_CASE("kvctl: a second endpoint serves when the first does not") {
  testing::TcpServer gone;
  testing::TcpServer server;
  const std::string both = gone.endpoint() + "," + server.endpoint();
  gone.stop();
  CHECK(run(server, {"put", "k", "v", "--endpoint", both}).code == 0);
  CHECK(server.store.get("k") == "v");
}

// That the projects build and pass their own tests is for tests/system/package to say.
TEST_CASE("kvctl plugin new: a project for every kind, nothing left to fill in") {
  for (const char* kind : {"compaction", "transport", "replication", "metrics"}) {
    INFO(kind);
    const auto project = kvctl::new_plugin_project(kind, "two-step");
    REQUIRE(project);
    std::set<std::string> paths;
    for (const auto& file : *project) {
      paths.insert(file.path);
      // A formatter can split a placeholder, so only its start is searched.
      for (const char* placeholder : {"@NAME", "@CLASS", "@IDENTIFIER", "@ "}) {
        INFO(file.path << " has " << placeholder);
        CHECK(file.text.find(placeholder) == std::string::npos);
      }
    }
    std::vector<std::string> sources{"src/plugin.cpp", "src/two_step.hpp"};
    if (kind == std::string_view("transport")) sources = {"src/two_step.cpp"};
    for (const std::string& path : sources) CHECK(paths.count(path) == 1);
    for (const char* path : {"CMakeLists.txt", "README.md", "test/two_step_test.cpp"}) {
      CHECK(paths.count(path) == 1);
    }
  }
  CHECK_FALSE(kvctl::new_plugin_project("cache", "mine"));
  CHECK_FALSE(kvctl::new_plugin_project("metrics", "Mine"));
}

TEST_CASE("kvctl plugin new: no project that cannot build") {
  const auto refusal = [](const char* kind, const char* name) {
    return kvctl::new_plugin_project(kind, name).status().message();
  };
  for (const char* kind : {"compaction", "transport", "replication", "metrics"}) {
    INFO(kind);
    CHECK(refusal(kind, "test").find("CMake already has a target") != std::string::npos);
    // The project's tests use the sdk's.
    CHECK(refusal(kind, "fake-host").find("class FakeHost") != std::string::npos);
    for (const char* name : {"tiered", "mine", "tests", "the", "looks", "writer-2"}) {
      CHECK(refusal(kind, name) == "");
    }
  }
  CHECK(refusal("metrics", "writer").find("already has a class Writer") != std::string::npos);
  CHECK(refusal("replication", "proposal").find("already has a class Proposal") !=
        std::string::npos);
  CHECK(refusal("transport", "line-connection").find("already has a class LineConnection") !=
        std::string::npos);
  CHECK(refusal("transport", "line-connection").find("choose another name") != std::string::npos);
  CHECK(refusal("metrics", "plugin").find("already has a file src/plugin.cpp") !=
        std::string::npos);
}

TEST_CASE("kvctl cluster check: an unreachable node has dashes instead of figures") {
  testing::TcpServer server;
  server.store.sections["status"] =
      R"({"node":{"id":"node1"},"replication":{"strategy":"raft","applied_index":42}})";
  server.store.on_command = [](std::string_view, std::string_view) -> Result<std::string> {
    return std::string(R"({"records":7,"digest":"abc"})");
  };
  testing::TcpServer stopped;
  const std::string endpoints = server.endpoint() + "," + stopped.endpoint();
  stopped.stop();
  const auto ran = run(server, {"cluster", "check", "--endpoint", endpoints});
  CHECK(ran.code == 7);
  CHECK_THAT(ran.out, Catch::Contains("  42     7        abc\n"));
  CHECK_THAT(ran.out, Catch::Contains("  -      -        "));
}

TEST_CASE("kvctl cluster check: slow but steady writes reach the chosen index") {
  testing::TcpServer server;
  int64_t applied = 40;
  const auto write_twice = [&] {
    applied += 2;
    server.store.sections["status"] =
        R"({"node":{"id":"node1"},"replication":{"strategy":"raft","role":"leader",)"
        R"("applied_index":)" +
        std::to_string(applied) + "}}";
  };
  write_twice();
  server.store.on_command = [&](std::string_view, std::string_view text) -> Result<std::string> {
    write_twice();
    const int64_t index = boost::json::parse(text).at("index").as_int64();
    if (index < applied) return Status(StatusCode::COMPACTED, "the node has passed the index");
    if (index > applied + 100) return Status(StatusCode::DEADLINE_EXCEEDED, "it is too far ahead");
    return std::string(R"({"records":7,"digest":"abc"})");
  };
  CHECK(run(server, {"cluster", "check"}).code == 0);
}
