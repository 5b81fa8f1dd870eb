#include "remote/rclone.hpp"

#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <map>
#include <sstream>

#include "remote/child_process.hpp"

namespace kvhost::backup {
namespace {

using Variables = std::map<std::string, std::string>;

constexpr int kRcloneDirectoryNotFound = 3;

Variables own_variables() {
  Variables all;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const std::size_t equals = text.find('=');
    if (equals != std::string_view::npos)
      all.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return all;
}

// The operator's own RCLONE_… variables take precedence over everything that this adds.
void add_rclone_defaults(Variables& all, const RemotePath& remote,
                         std::chrono::milliseconds timeout) {
  const auto pass_on = [&](const char* from, const char* to) {
    const auto found = all.find(from);
    if (found != all.end() && !found->second.empty()) all.emplace(to, found->second);
  };
  const std::string limit = std::to_string(timeout.count()) + "ms";
  all.insert({{"RCLONE_TIMEOUT", limit},
              {"RCLONE_CONTIMEOUT", limit},
              {"RCLONE_RETRIES", "2"},
              {"RCLONE_LOW_LEVEL_RETRIES", "3"},
              {"RCLONE_ASK_PASSWORD", "false"},
              // A mistyped bucket must not be created.
              {"RCLONE_S3_NO_CHECK_BUCKET", "true"}});
  // rclone 1.60 fails on S3 while AWS_CA_BUNDLE is set.
  pass_on("AWS_CA_BUNDLE", remote.is_s3_url() ? "RCLONE_CA_CERT" : "SSL_CERT_FILE");
  // systemd's variables would make rclone act as the unit's main process.
  for (const char* name :
       {"AWS_CA_BUNDLE", "NOTIFY_SOCKET", "INVOCATION_ID", "JOURNAL_STREAM", "KVCTL_TOKEN"}) {
    all.erase(name);
  }
  if (!remote.is_s3_url()) return;
  pass_on("AWS_ENDPOINT_URL_S3", "RCLONE_S3_ENDPOINT");
  pass_on("AWS_ENDPOINT_URL", "RCLONE_S3_ENDPOINT");
  pass_on("AWS_REGION", "RCLONE_S3_REGION");
  pass_on("AWS_DEFAULT_REGION", "RCLONE_S3_REGION");
  all.emplace("RCLONE_S3_PROVIDER", all.contains("RCLONE_S3_ENDPOINT") ? "Other" : "AWS");
  all.emplace("RCLONE_S3_ENV_AUTH", "true");
}

// rclone's last log entry, on one line and without its time. An entry can have several lines.
std::string last_log_entry(const std::string& log) {
  constexpr std::string_view kTime = "2000/01/01 00:00:00 ";
  std::string entry;
  std::istringstream lines(log);
  for (std::string line; std::getline(lines, line);) {
    if (line.size() > kTime.size() && line[4] == '/' && line[16] == ':') {
      entry = line.substr(kTime.size());
    } else if (const std::size_t start = line.find_first_not_of(" \t");
               start != std::string::npos) {
      entry += (entry.empty() ? "" : " ") + line.substr(start);
    }
  }
  std::ranges::replace_if(
      entry, [](unsigned char c) { return std::isprint(c) == 0; }, '?');
  return entry.substr(0, 600);
}

}  // namespace

Result<Rclone> Rclone::find(const RemotePath& remote, RcloneSettings settings) {
  Variables variables = own_variables();
  Rclone made;
  std::istringstream folders(variables.contains("PATH") ? variables["PATH"] : "/usr/bin");
  for (std::string folder; made.program_.empty() && std::getline(folders, folder, ':');) {
    const std::string path = folder + "/rclone";
    std::error_code ignored;
    if (std::filesystem::is_regular_file(path, ignored) && ::access(path.c_str(), X_OK) == 0) {
      made.program_ = path;
    }
  }
  if (made.program_.empty()) {
    return Status(StatusCode::NOT_SUPPORTED,
                  remote.text +
                      " is a remote, but rclone is not on the PATH; install version 1.60 or newer, "
                      "for example with `apt-get install rclone`");
  }
  add_rclone_defaults(variables, remote, settings.timeout);
  for (const auto& [name, value] : variables) {
    made.environment_.push_back(std::string(name).append("=").append(value));
  }
  made.is_cancelled_ = std::move(settings.is_cancelled);
  return made;
}

Result<std::string> Rclone::run(const std::string& action,
                                std::vector<std::string> arguments) const {
  arguments.insert(arguments.begin(), program_);
  KVHOST_TRY_ASSIGN(ChildResult child,
                    run_child(std::move(arguments), environment_, is_cancelled_));
  if (child.exit_code == 0) return std::move(child.out);
  const Status failure(StatusCode::IO_ERROR, "cannot " + action + ": rclone exited with code " +
                                                 std::to_string(child.exit_code) + ": " +
                                                 last_log_entry(child.err));
  return child.exit_code == kRcloneDirectoryNotFound ? failure.with_reason(kNoSuchFolder) : failure;
}

}  // namespace kvhost::backup
