// Commands on the data of a stopped node, whose replication strategy has a log of its own.
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <functional>
#include <sstream>
#include <string>
#include <vector>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "run.hpp"
#include "support/skip.hpp"
#include "support/temporary_directory.hpp"

using namespace kvhost;
namespace fs = std::filesystem;

namespace {

// For tests of what lies between the steps of a repair.
std::function<void()> before_exchange;
std::function<void()> after_exchange;
std::function<void(const std::string& to)> after_rename;

struct Ran {
  int code = 0;
  std::string out;
  std::string err;
};

Ran run(const std::vector<std::string>& arguments) {
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  kvctl::Streams streams{in, out, err, {}};
  const int code = kvctl::run(arguments, streams);
  return {code, out.str(), err.str()};
}

void write(const fs::path& path, const std::string& text) {
  fs::create_directories(path.parent_path());
  std::ofstream(path, std::ios::binary) << text;
}

std::string read(const fs::path& path) {
  std::ifstream stream(path, std::ios::binary);
  std::stringstream text;
  text << stream.rdbuf();
  return text.str();
}

// What a node leaves under a strategy whose plugin is not installed, `how` being the record's last
// word. `state` is the folder of a received state, empty for a node that has its first one.
std::string make_data(const engine::testing::TemporaryDirectory& folder, const std::string& how,
                      const std::string& state = {}) {
  std::string data = folder.path() + "/data";
  const std::string database = state.empty() ? data : data + "/" + state;
  fs::create_directories(database);
  const auto engine = engine::Engine::open(database, {}, {});
  REQUIRE(engine.has_value());
  engine::WriteBatch batch;
  batch.put(0, "k", "v");
  REQUIRE((*engine)->write({}, batch).has_value());
  REQUIRE((*engine)->flush().is_ok());
  REQUIRE((*engine)->close().is_ok());
  if (!state.empty()) {
    REQUIRE(engine::activate_state(engine::posix_file_system(), data, database).is_ok());
  }
  write(data + "/STRATEGY", "kvhost-strategy 1\npaxos " + how + "\n");
  write(data + "/journals/paxos/000001.log", "entries");
  write(data + "/paxos/state", "term");
  return data;
}

void check_has_log(const std::string& data) {
  INFO(data);
  CHECK(read(data + "/STRATEGY") == "kvhost-strategy 1\npaxos open\n");
  CHECK(read(data + "/journals/paxos/000001.log") == "entries");
  CHECK(read(data + "/paxos/state") == "term");
  CHECK(fs::exists(data + "/CURRENT"));
}

}  // namespace

// Found before the C library's.
extern "C" int renameat2(int from_folder, const char* from, int to_folder, const char* to,
                         unsigned flags) noexcept {
  if (before_exchange) before_exchange();
  const long result = ::syscall(SYS_renameat2, from_folder, from, to_folder, to, flags);
  if (after_exchange) after_exchange();
  return static_cast<int>(result);
}
extern "C" int rename(const char* from, const char* to) noexcept {
  const long result = ::syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0);
  if (after_rename) after_rename(to);
  return static_cast<int>(result);
}

TEST_CASE("kvctl repair: the strategy's log goes with the data") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "open");
  const bool is_in_place = GENERATE(true, false);
  std::vector<std::string> arguments = {"repair", data};
  if (is_in_place) arguments.emplace_back("--in-place");
  const auto ran = run(arguments);
  INFO(ran.out << ran.err);
  REQUIRE(ran.code == 0);
  CHECK(ran.out.find("no data was lost") != std::string::npos);
  check_has_log(data);
  check_has_log(data + (is_in_place ? ".damaged" : ".repaired"));
}

TEST_CASE("kvctl repair: where the log's place is lost with the tree, the log is told as lost") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "open");
  fs::remove(data + "/CURRENT");
  const auto ran = run({"repair", data, "--in-place"});
  INFO(ran.out << ran.err);
  REQUIRE(ran.code == 0);
  CHECK(ran.out.find("lost: " + data + "/journals: ") != std::string::npos);
  CHECK_FALSE(fs::exists(data + "/STRATEGY"));
  CHECK(fs::exists(data + ".damaged/journals/paxos/000001.log"));
}

TEST_CASE("kvctl repair --in-place: a replica that lacks data is not the member that it was") {
  const engine::testing::TemporaryDirectory folder;
  const std::string state = GENERATE(std::string(), std::string("state-000002"));
  const bool is_named_by_state = GENERATE(false, true);
  const std::string data = make_data(folder, "open", state);
  for (const auto& table : fs::directory_iterator(fs::path(data) / state / "tables")) {
    fs::remove(table);
  }
  // The node's own words name the state that it could not open.
  const std::string named = is_named_by_state ? (fs::path(data) / state).string() : data;
  const auto ran = run({"repair", named, "--in-place"});
  INFO(ran.out << ran.err);
  REQUIRE(ran.code == 0);
  CHECK(ran.out.find("lost: " + data + "/journals: ") != std::string::npos);
  CHECK(fs::exists(data + "/CURRENT"));
  CHECK_FALSE(fs::exists(data + "/STATE"));
  CHECK_FALSE(fs::exists(data + "/STRATEGY"));
  CHECK_FALSE(fs::exists(data + "/journals"));
  CHECK_FALSE(fs::exists(data + "/paxos"));
  CHECK(read(data + ".damaged/journals/paxos/000001.log") == "entries");
}

TEST_CASE("kvctl repair: of a mount point nothing is made on the disk beside it") {
  const auto ran = run({"repair", "/proc"});
  CHECK(ran.code == 1);
  CHECK(ran.err.find("--to /proc/repaired") != std::string::npos);
}

TEST_CASE("kvctl repair, backup restore: the data stays its owner's, and as closed as it was") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "clean");
  const std::string restored = folder.path() + "/restored";
  fs::create_directory(restored);
  REQUIRE(
      run({"backup", "create", folder.path() + "/backups", "--name", "b", "--from", data}).code ==
      0);
  fs::permissions(data, fs::perms::owner_all);
  constexpr uid_t kNode = 12345;
  const bool is_root = ::geteuid() == 0;
  if (!is_root) kvhost::testing::skip("root is needed to change the owner of a file");
  const uid_t owner = is_root ? kNode : ::geteuid();
  for (const std::string& path : {data, restored}) {
    if (is_root) REQUIRE(::chown(path.c_str(), kNode, kNode) == 0);
  }
  REQUIRE(run({"repair", data, "--in-place"}).code == 0);
  REQUIRE(run({"backup", "restore", folder.path() + "/backups/b", restored}).code == 0);
  CHECK(fs::status(data).permissions() == fs::perms::owner_all);
  for (const std::string& made : {data, data + "/tables", data + "/journals/paxos/000001.log",
                                  restored + "/CURRENT", restored + "/wal"}) {
    INFO(made);
    struct stat facts {};
    REQUIRE(::stat(made.c_str(), &facts) == 0);
    CHECK(facts.st_uid == owner);
  }
}

TEST_CASE("kvctl backup create --from: not without the writes that only the strategy's log has") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "open");
  const std::vector<std::string> arguments = {
      "backup", "create", folder.path() + "/backups", "--name", "monday", "--from", data};
  const auto refused = run(arguments);
  CHECK(refused.code == 1);
  CHECK(refused.err.find("stop it with SIGTERM") != std::string::npos);
  CHECK_FALSE(fs::exists(folder.path() + "/backups/monday"));

  write(data + "/STRATEGY", "kvhost-strategy 1\npaxos clean\n");
  const auto made = run(arguments);
  INFO(made.err);
  CHECK(made.code == 0);

  write(data + "/STRATEGY", "paxos");
  CHECK(run({"repair", data}).err.find("expected the name of a strategy") != std::string::npos);
}

TEST_CASE("kvctl repair --in-place: behind a symlink the data stays on its disk") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "clean");
  const std::string other_disk = folder.path() + "/disk";
  fs::create_directory(other_disk);
  fs::rename(data, other_disk + "/node");
  fs::create_directory_symlink(other_disk + "/node", data);
  const auto ran = run({"repair", data + "/", "--in-place"});
  INFO(ran.out << ran.err);
  REQUIRE(ran.code == 0);
  CHECK(fs::is_symlink(data));
  CHECK(fs::exists(other_disk + "/node/CURRENT"));
  CHECK(fs::exists(other_disk + "/node.damaged/CURRENT"));
}

TEST_CASE("kvctl repair --in-place: no node starts on the damaged data before the exchange") {
  const engine::testing::TemporaryDirectory folder;
  const std::string state = GENERATE(std::string(), std::string("state-000002"));
  const std::string data = make_data(folder, "clean", state);
  Status opened;
  before_exchange = [&] { opened = engine::Engine::open(data, {}, {}).status(); };
  const auto ran = run({"repair", data, "--in-place"});
  before_exchange = nullptr;
  INFO(ran.out << ran.err);
  CHECK(ran.code == 0);
  CHECK(opened.code() == StatusCode::LOCKED);
  CHECK(engine::Engine::open(data, {}, {}).has_value());
}

TEST_CASE("kvctl repair --in-place: not over what a node has written since") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "clean");
  // As if a node had come and gone between the repair and the exchange.
  after_rename = [&](const std::string& to) {
    if (to == data + ".damaged")
      fs::last_write_time(data + "/CURRENT", fs::file_time_type::clock::now());
  };
  const auto ran = run({"repair", data, "--in-place"});
  after_rename = nullptr;
  CHECK(ran.code != 0);
  CHECK(ran.err.find("a node was started on this directory during the repair") !=
        std::string::npos);
  CHECK(read(data + "/journals/paxos/000001.log") == "entries");
  CHECK_FALSE(fs::exists(data + ".damaged"));
}

TEST_CASE("kvctl repair --in-place: the exchange alone leaves each under its name") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "clean");
  write(data + "/mine", "only the damaged one has this");
  // An earlier repair beside the data is not in the way.
  write(data + ".repaired/CURRENT", "");
  std::vector<bool> has_mine;
  after_exchange = [&] {
    for (const std::string& path : {data, data + ".damaged"}) {
      CHECK(fs::exists(path + "/CURRENT"));
      has_mine.push_back(fs::exists(path + "/mine"));
    }
  };
  const auto ran = run({"repair", data, "--in-place"});
  after_exchange = nullptr;
  INFO(ran.out << ran.err);
  CHECK(ran.code == 0);
  CHECK(has_mine == std::vector<bool>{false, true});
}

TEST_CASE("kvctl repair --in-place: a database that cannot take its place is called repaired") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "clean");
  before_exchange = [&] { fs::rename(data, data + ".gone"); };
  const auto ran = run({"repair", data, "--in-place"});
  before_exchange = nullptr;
  CHECK(ran.code == 5);
  CHECK(ran.err.find("is in " + data + ".repaired, but it could not be swapped with") !=
        std::string::npos);
  CHECK(fs::exists(data + ".repaired/CURRENT"));
  CHECK_FALSE(fs::exists(data + ".damaged"));
}

TEST_CASE("kvctl repair: names what else was in the data directory") {
  const engine::testing::TemporaryDirectory folder;
  const std::string data = make_data(folder, "clean");
  write(data + "/backups/monday/CURRENT", "");
  const bool is_in_place = GENERATE(true, false);
  const auto ran = is_in_place ? run({"repair", data, "--in-place"})
                               : run({"repair", data, "--to", data + "/./repaired"});
  const std::string where = data + (is_in_place ? ".damaged" : "") + "/backups";
  INFO(ran.out);
  CHECK(ran.out.find("note: " + where + " is not part of the database") != std::string::npos);
  CHECK(fs::exists(where + "/monday"));
  // Nothing else is named.
  CHECK(ran.out.find("is not part of") == ran.out.rfind("is not part of"));
}
