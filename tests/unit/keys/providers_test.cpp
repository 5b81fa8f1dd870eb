// The providers `key-file` and `key-command`, and the text that both read.
#include <fcntl.h>

#include <catch2/catch.hpp>
#include <csignal>
#include <thread>

#include "key_lines.hpp"
#include "key_samples.hpp"
#include "kvhost/read_file.hpp"
#include "kvhost/testing/key_provider_under_test.hpp"

namespace kvhost::testing {
namespace {

using Catch::Contains;
namespace fs = std::filesystem;

Result<Component> create_provider(const std::string& name, FakeHost& host, const Values& values) {
  const kvh_plugin* const plugin = load_plugin(KEY_PLUGINS "/" + name + ".so").value();
  return Component::create(*find_component(plugin, name), host, values);
}

Result<Keys> load_from(const std::string& name, FakeHost& host, const Values& values) {
  return KeyProviderUnderTest(create_provider(name, host, values).value()).load();
}

Result<Keys> run_script(const std::string& script, const std::string& timeout = "30s") {
  FakeHost host;
  return load_from(
      "key-command", host,
      {{"command[0]", "sh"}, {"command[1]", "-c"}, {"command[2]", script}, {"timeout", timeout}});
}

// An orphan stays a zombie if the container's first process does not reap it.
bool ends_soon(const std::string& pid) {
  for (int i = 0; i < 1000; ++i) {
    const auto stat = read_file("/proc/" + pid + "/stat", 4096);
    if (!stat || stat->find(") Z ") != std::string::npos) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return false;
}

}  // namespace

TEST_CASE("key lines: what editors add does not change the keys or their order") {
  const std::string mark = "\xef\xbb\xbf";
  const std::string text =
      GENERATE_COPY(kNewLine + "\n" + kOldLine, mark + kNewLine + "\r\n" + mark + kOldLine + "\r\n",
                    "# new\r" + kNewLine + "\r" + kOldLine + "\r",
                    "\n  # 2027\n \t" + kNewLine + "  # new\n\n" + kOldLine + "\t\n\n",
                    kNewLine + "\n" + kOldLine + "\n" + kNewLine + "\n");
  CHECK(keys::parse_key_lines(text, "keys").value() == Keys{kNewKey, kOldKey});
}

TEST_CASE("key lines: an error names the line, and does not show it") {
  const auto [line, cause] = GENERATE(table<std::string, std::string>({
      {std::string(32, 'a') + std::string(32, '7'), "the key is in hex"},
      {encode_base64("sixteen bytes..."), "the key has 16 bytes"},
      {kNewLine + kOldLine, "the line is not base64"},
      {'"' + kNewLine + '"', "the line is not base64"},
  }));
  const std::string text = "# keys\r\n" + kOldLine + "\r\n" + line + "\r\n";
  const std::string message = keys::parse_key_lines(text, "/etc/keys").status().message();
  CHECK_THAT(message, Contains("/etc/keys, line 3: " + cause));
  CHECK_THAT(message, Contains("openssl rand -base64 32") && !Contains(line.substr(1, 12)));
}

TEST_CASE("key lines: a text without keys, or in UTF-16, is an error") {
  CHECK_THAT(keys::parse_key_lines("# none\n", "f").status().message(), Contains("no key"));
  CHECK_THAT(keys::parse_key_lines("", "f").status().message(), Contains("no key"));
  CHECK_THAT(keys::parse_key_lines("\xff\xfe#", "f").status().message(), Contains("UTF-16"));
}

TEST_CASE("key-file: it warns only if every user can read the file") {
  const KeyFolder folder;
  FakeHost host;
  const std::string path = folder.write("keys", kNewLine + "\n" + kOldLine + "\n");
  fs::permissions(path, fs::perms::group_read, fs::perm_options::add);
  CHECK(load_from("key-file", host, {{"path", path}}).value() == Keys{kNewKey, kOldKey});
  CHECK(host.lines().empty());
  fs::permissions(path, fs::perms::others_read, fs::perm_options::add);
  CHECK(load_from("key-file", host, {{"path", path}}).value().size() == 2);
  CHECK(host.logged("every user can read the key file " + path));
}

TEST_CASE("key-file: a file in the data directory is refused, also through links") {
  const KeyFolder folder;
  const std::string& root = folder.path();
  folder.write("data/sub/keys", kNewLine);
  folder.write("data-keys", kNewLine);
  fs::create_symlink("data/sub/keys", root + "/file-link");
  fs::create_symlink("data", root + "/folder-link");
  fs::create_symlink("../data-keys", root + "/data/link-out");
  const std::string data_dir = root + GENERATE("/data", "/data/", "/folder-link");
  FakeHost host;
  host.node().data_dir = detail::to_bytes(data_dir);
  for (const char* const name :
       {"/data/sub/keys", "/data/new", "/file-link", "/folder-link/sub/keys", "/data/link-out"}) {
    INFO(name);
    CHECK_THAT(create_provider("key-file", host, {{"path", root + name}}).status().message(),
               Contains("inside the data directory"));
  }
  CHECK(load_from("key-file", host, {{"path", root + "/data-keys"}}).value() == Keys{kNewKey});
}

TEST_CASE("key-command: the arguments reach the program without a shell") {
  FakeHost host;
  const Values values = {{"command[0]", "printf"},
                         {"command[1]", "%s\n"},
                         {"command[2]", kNewLine},
                         {"command[3]", "# $(exit 1); *"},
                         {"command[4]", kOldLine}};
  CHECK(load_from("key-command", host, values).value() == Keys{kNewKey, kOldKey});
}

TEST_CASE("key-command: a program that cannot be found is named") {
  FakeHost host;
  for (const char* const program : {"./fetch", "cat keys", ""}) {
    CHECK_FALSE(create_provider("key-command", host, {{"command[0]", program}}));
  }
  CHECK_THAT(load_from("key-command", host, {{"command[0]", "kvhost-absent"}}).status().message(),
             Contains("kvhost-absent is not on the PATH"));
  CHECK_THAT(load_from("key-command", host, {{"command[0]", "/dev/null"}}).status().message(),
             Contains("/dev/null is not a file that this user can execute"));
}

TEST_CASE("key-command: a failure shows the end of the standard error, and no key") {
  const std::string line = kNewLine.substr(0, GENERATE(43U, 44U));  // the padding is optional
  const std::string message =
      run_script("echo output; seq 50000 >&2; set -x; echo " + line + "; echo denied >&2; exit 3")
          .status()
          .message();
  CHECK_THAT(message, Contains("sh exited with code 3") && Contains("denied"));
  CHECK_THAT(message, !Contains(kNewLine.substr(0, 12)) && !Contains("output"));
  CHECK(message.size() < 500);
}

TEST_CASE("key-command: endless output is cut off") {
  CHECK_THAT(run_script("yes").status().message(), Contains("printed more than 1"));
}

TEST_CASE("key-command: the time limit kills the whole process group") {
  const KeyFolder folder;
  const std::string closing = GENERATE("", "exec >&- 2>&-; ");
  const Status status =
      run_script(closing + "sleep 100 & echo $! >" + folder.path() + "/pid; wait", "2s").status();
  CHECK(status.code() == StatusCode::DEADLINE_EXCEEDED);
  CHECK_THAT(status.message(), Contains("did not finish within 2 s"));
  CHECK(ends_soon(read_secret_file(folder.path() + "/pid").value()));
}

TEST_CASE("key-command: an agent that keeps the standard error open does not delay the keys") {
  const KeyFolder folder;
  const auto keys =
      run_script("sleep 100 >/dev/null & echo $! >" + folder.path() + "/pid; echo " + kNewLine);
  CHECK(::kill(std::stoi(read_secret_file(folder.path() + "/pid").value()), SIGKILL) == 0);
  CHECK(keys.value() == Keys{kNewKey});
}

TEST_CASE("key-command: the program inherits no descriptor, ignored signal or signal mask") {
  const ScopedFd inheritable(::fcntl(STDERR_FILENO, F_DUPFD, 100));
  sigset_t blocked{};
  sigset_t before{};
  ::sigemptyset(&blocked);
  ::sigaddset(&blocked, SIGTERM);
  ::pthread_sigmask(SIG_BLOCK, &blocked, &before);
  const auto handler = std::signal(SIGPIPE, SIG_IGN);
  FakeHost host;
  // grep exits with code 1 if both masks are empty.
  const auto masks = load_from("key-command", host,
                               {{"command[0]", "grep"},
                                {"command[1]", "-E"},
                                {"command[2]", "^Sig(Blk|Ign):.*[1-9a-f]"},
                                {"command[3]", "/proc/self/status"}});
  std::signal(SIGPIPE, handler);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  CHECK(masks.status().message() == "grep exited with code 1");
  CHECK(run_script("test ! -e /proc/self/fd/" + std::to_string(inheritable.get()) + " && echo " +
                   kNewLine));
}

}  // namespace kvhost::testing
