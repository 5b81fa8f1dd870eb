// The engine and the client neither depend on the state of the process nor change it.
#include <catch2/catch.hpp>
#include <clocale>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>

#include "kvhost/client/tls.hpp"
#include "kvhost/engine/path_watch.hpp"
#include "kvhost/engine/replaceable_engine.hpp"
#include "support/certificates.hpp"
#include "support/recording_file_system.hpp"
#include "support/temporary_directory.hpp"

namespace kvhost::engine {
namespace {

namespace fs = std::filesystem;

// The process begins in `home`.
struct TwoDirectories {
  TwoDirectories() { fs::current_path(home.path()); }
  ~TwoDirectories() { fs::current_path(earlier); }

  const fs::path earlier = fs::current_path();
  const testing::TemporaryDirectory home;
  const testing::TemporaryDirectory other;
};

Options small_options() {
  Options options;
  options.memory = 32 << 20;
  options.memtable_size = options.wal_segment_size = 1 << 20;
  options.wal_sync = WalSync::kNever;
  options.history_retention = std::chrono::hours(1);
  return options;
}

void put_and_flush(Engine& engine, const std::string& key) {
  WriteBatch batch;
  batch.put(0, key, "v");
  REQUIRE(engine.write({}, batch).status().is_ok());
  REQUIRE(engine.flush().is_ok());
}

std::map<fs::path, fs::file_time_type> files_under(const std::string& directory) {
  std::map<fs::path, fs::file_time_type> files;
  for (const auto& entry : fs::recursive_directory_iterator(directory)) {
    files[entry.path()] = entry.last_write_time();
  }
  return files;
}

std::string status_field(const fs::path& task, const std::string& name) {
  std::ifstream status(task / "status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with(name + ":\t")) return line.substr(name.size() + 2);
  }
  return {};
}

std::string process_state() {
  std::ostringstream state;
  for (int signal = 1; signal <= SIGSYS; ++signal) {
    struct sigaction action {};
    ::sigaction(signal, nullptr, &action);
    state << reinterpret_cast<void*>(action.sa_handler) << ' ';
  }
  state << status_field("/proc/thread-self", "SigBlk") << status_field("/proc/self", "Umask")
        << std::setlocale(LC_ALL, nullptr) << fs::current_path()
        << std::ifstream("/proc/self/limits").rdbuf();
  return state.str();
}

}  // namespace

TEST_CASE_METHOD(TwoDirectories, "an engine stays in its directory when the program leaves it") {
  put_and_flush(*Engine::open(other.path() + "/data", small_options(), {}).value(), "other");
  const auto before = files_under(other.path());
  testing::RecordingFileSystem wrapped(posix_file_system());
  Environment environment;
  if (GENERATE(false, true)) environment.file_system = &wrapped;
  std::unique_ptr<Engine> engine;
  if (GENERATE(false, true)) {
    engine = ReplaceableEngine::open("./data", small_options(), environment).value();
  } else {
    engine = Engine::open("data", small_options(), environment).value();
  }
  put_and_flush(*engine, "first");
  fs::current_path(other.path());
  for (int round = 0; round < 10; ++round) put_and_flush(*engine, "second");
  CHECK(engine->close().is_ok());
  engine.reset();
  CHECK((files_under(other.path()) == before));
  engine = Engine::open(home.path() + "/data", small_options(), {}).value();
  CHECK(engine->get({}, 0, "second")->found());
}

TEST_CASE_METHOD(TwoDirectories, "a watch of a path stays with that path") {
  fs::create_directory("data");
  PathWatch watch("data");
  fs::current_path(other.path());
  CHECK(watch.check().is_ok());
}

TEST_CASE_METHOD(TwoDirectories, "a client reloads the certificates that it has loaded") {
  const kvhost::testing::CertificateAuthority authority;
  authority.issue(".", "client", "127.0.0.1");
  fs::copy_file(authority.certificate(), "ca.crt");
  const auto tls = client::load_tls({"ca.crt", "peer.crt", "peer.key"}).value();
  fs::current_path(other.path());
  CHECK(client::reload_tls(*tls).is_ok());
}

TEST_CASE_METHOD(TwoDirectories, "an engine changes no signal handler or limit of the process") {
  const std::string before = process_state();
  const auto engine = Engine::open("data", small_options(), {}).value();
  put_and_flush(*engine, "key");
  CHECK(process_state() == before);
}

TEST_CASE_METHOD(TwoDirectories,
                 "the threads of an engine do not take the signals of the program") {
  const auto engine = ReplaceableEngine::open("data", small_options(), {}).value();
  put_and_flush(*engine, "key");
  int threads = 0;
  for (const auto& task : fs::directory_iterator("/proc/self/task")) {
    const std::string name = status_field(task, "Name");
    if (!name.starts_with("kv")) continue;
    INFO(name);
    ++threads;
    CHECK((std::stoull(status_field(task, "SigBlk"), nullptr, 16) >> (SIGTERM - 1) & 1) == 1);
  }
  CHECK(threads > 0);
}

}  // namespace kvhost::engine
