// The key provider `key-command`: base64 keys from the standard output of a program.
#define KVHOST_PLUGIN_REQUIRES_MINOR 5
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <sstream>
#include <utility>

#include "key_lines.hpp"
#include "kvhost/child_process.hpp"
#include "kvhost/plugin.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::keys {
namespace {

constexpr std::size_t kShownErrorBytes = 400;
constexpr std::size_t kKeyDigits = 43;  // in base64, without the padding

bool is_executable(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored) && ::access(path.c_str(), X_OK) == 0;
}

Result<std::string> find_program(const std::string& name) {
  if (name.starts_with('/')) {
    if (is_executable(name)) return name;
    return Status(StatusCode::CONFIG_ERROR, name + " is not a file that this user can execute");
  }
  const char* const variable = std::getenv("PATH");
  const std::string search_path = variable != nullptr ? variable : "/usr/bin:/bin";
  std::istringstream folders(search_path);
  for (std::string folder; std::getline(folders, folder, ':');) {
    const std::string path = std::filesystem::path(folder) / name;
    if (folder.starts_with('/') && is_executable(path)) return path;
  }
  return Status(StatusCode::CONFIG_ERROR,
                "the program " + name + " is not on the PATH, which is " + search_path);
}

std::vector<std::string> own_environment() {
  std::vector<std::string> variables;
  for (char* const* entry = environ; *entry != nullptr; ++entry) variables.emplace_back(*entry);
  return variables;
}

// A script that traces its commands, as with `set -x`, writes the keys to its standard error too.
// A longer run of digits without padding is more likely a path.
void hide_keys(std::string& text) {
  constexpr const char* kDigits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  for (std::size_t start = text.find_first_of(kDigits); start != std::string::npos;) {
    const std::size_t end = std::min(text.find_first_not_of(kDigits, start), text.size());
    if (end - start == kKeyDigits || (end - start > kKeyDigits && text[end] == '=')) {
      text.replace(end - kKeyDigits, kKeyDigits, kKeyDigits, '*');
    }
    start = text.find_first_of(kDigits, end);
  }
}

// The end of the standard error, on one line and without control characters.
std::string error_summary(std::string text) {
  hide_keys(text);
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  text.erase(text.find_last_not_of(' ') + 1);
  if (text.size() <= kShownErrorBytes) return text;
  std::size_t start = text.size() - kShownErrorBytes;
  // Do not begin in the middle of a UTF-8 character.
  while (start < text.size() && (static_cast<unsigned char>(text[start]) & 0xc0) == 0x80) ++start;
  return "..." + text.substr(start);
}

class KeyCommand final : public KeyProvider {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::strings("command").required().reloadable().doc(
          "the program and its arguments, which run without a shell. It must print one base64 key "
          "on each line, the preferred key first"),
      kvhost::duration("timeout", "30s")
          .min("1ms")
          .max("4m")
          .reloadable()
          .doc("how long the program may run before its process group is killed"));

  static Result<std::unique_ptr<KeyCommand>> create(Context& /*context*/, const Config& config) {
    std::vector<std::string> command = config.strings("command");
    if (command.empty() || command[0].empty()) {
      return config.fail("command", "expected a program and its arguments");
    }
    // The node and kvctl have different working directories.
    if (!command[0].starts_with('/') && command[0].find_first_of("/ ") != std::string::npos) {
      return config.fail("command",
                         "the first string must be an absolute path or the name of a program on "
                         "the PATH, and each argument needs its own string");
    }
    return std::make_unique<KeyCommand>(std::move(command), config.duration("timeout"));
  }

  KeyCommand(std::vector<std::string> command, std::chrono::nanoseconds timeout)
      : command_(std::move(command)), timeout_(timeout) {}

  Result<std::vector<std::string>> load() override {
    KVHOST_TRY_ASSIGN(const std::string output, run());
    return parse_key_lines(output, "the output of " + command_[0]);
  }

 private:
  // Returns the standard output. Errors omit the arguments, which may contain credentials.
  Result<std::string> run() const {
    const std::string& name = command_[0];
    std::vector<std::string> arguments = command_;
    KVHOST_TRY_ASSIGN(arguments[0], find_program(name));
    const auto deadline = std::chrono::steady_clock::now() + timeout_;
    std::string output;
    const Result<ChildResult> child = run_child(
        std::move(arguments), own_environment(),
        [&] {
          return output.size() > kMaxTextBytes || std::chrono::steady_clock::now() >= deadline;
        },
        [&](std::string_view piece) { output += piece; }, ChildSession::kOwn);
    if (output.size() > kMaxTextBytes) {
      return Status(StatusCode::PLUGIN_ERROR,
                    name + " printed more than " + exact_size_text(kMaxTextBytes));
    }
    if (child.status().code() == StatusCode::CANCELLED) {
      return Status(StatusCode::DEADLINE_EXCEEDED,
                    name + " did not finish within " + timeout_text() + ", and was killed");
    }
    if (!child) return child.error();
    if (child->exit_code == 0) return output;
    const std::string summary = error_summary(child->err);
    return Status(StatusCode::PLUGIN_ERROR, name + " exited with code " +
                                                std::to_string(child->exit_code) +
                                                (summary.empty() ? "" : ": " + summary));
  }

  std::string timeout_text() const {
    const int64_t ms = timeout_ / std::chrono::milliseconds(1);
    return ms % 1000 == 0 ? std::to_string(ms / 1000) + " s" : std::to_string(ms) + " ms";
  }

  const std::vector<std::string> command_;
  const std::chrono::nanoseconds timeout_;
};

}  // namespace
}  // namespace kvhost::keys

KVHOST_PLUGIN("org.kvhost.key-command", KVHOST_VERSION,
              kvhost::key_provider<kvhost::keys::KeyCommand>(
                  "key-command", "reads the encryption keys from the output of a program"))
