#include "remote/rclone.hpp"

#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <cctype>
#include <filesystem>
#include <sstream>

namespace kvhost::backup {
namespace {

constexpr int kRcloneDirectoryNotFound = 3;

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
  Variables variables = rclone_variables(remote, settings.timeout);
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
  made.remote_ = remote;
  made.variables_ = std::move(variables);
  made.is_cancelled_ = std::move(settings.is_cancelled);
  return made;
}

Result<boost::json::value> Rclone::configuration() const {
  if (remote_.for_rclone().starts_with(':')) return boost::json::value();
  KVHOST_TRY_ASSIGN(const std::string text,
                    run_with(variables_, "read rclone's configuration", {"config", "dump"}));
  boost::system::error_code failure;
  boost::json::value parsed = boost::json::parse(text, failure);
  if (!failure) return parsed;
  return Status(StatusCode::IO_ERROR, "the output of `rclone config dump` is not valid JSON");
}

Result<bool> Rclone::has_remote(const std::string& name) const {
  KVHOST_TRY_ASSIGN(const boost::json::value remotes, configuration());
  return !remote_setting(variables_, remotes, name, "type").empty();
}

Result<Storage> Rclone::storage() const {
  KVHOST_TRY_ASSIGN(const boost::json::value remotes, configuration());
  return storage_of(variables_, remote_, remotes);
}

Result<std::string> Rclone::run(const std::string& action, std::vector<std::string> arguments,
                                const OutputSink& sink) const {
  // The operator may edit the configuration while a node runs.
  KVHOST_TRY_ASSIGN(const boost::json::value remotes, configuration());
  const Storage found = storage_of(variables_, remote_, remotes);
  Variables variables = variables_;
  add_s3_variables(variables, found, remotes);
  // rclone would first ask whether the folder bucket/team is an object, which a key for
  // bucket/team/* must not do. A final slash prevents that too, but wrappers drop it.
  const bool names_object = arguments.front() == "cat" || arguments.front() == "deletefile";
  if (found.type == "s3" && found.is_direct) {
    variables["RCLONE_S3_NO_HEAD_OBJECT"] = names_object ? "false" : "true";
  }
  Result<std::string> output = run_with(variables, action, std::move(arguments), sink);
  if (output || !found.type.empty()) return output;
  return output.error().with_message(
      output.error().message() + "; define the remote \"" + found.name +
      "\" with `rclone config` (the type sftp reaches an SSH host), or begin a local path with ./");
}

Result<std::string> Rclone::run_with(const Variables& variables, const std::string& action,
                                     std::vector<std::string> arguments,
                                     const OutputSink& sink) const {
  std::vector<std::string> environment;
  environment.reserve(variables.size());
  for (const auto& [name, value] : variables) {
    environment.push_back(std::string(name).append("=").append(value));
  }
  arguments.insert(arguments.begin(), program_);
  auto ran = run_child(std::move(arguments), std::move(environment), is_cancelled_, sink);
  if (ran.status().code() == StatusCode::CANCELLED) {
    return Status(StatusCode::CANCELLED, "the transfer was cancelled");
  }
  KVHOST_TRY_ASSIGN(ChildResult child, std::move(ran));
  if (child.exit_code == 0) return std::move(child.out);
  const Status failure(StatusCode::IO_ERROR, "cannot " + action + ": rclone exited with code " +
                                                 std::to_string(child.exit_code) + ": " +
                                                 last_log_entry(child.err));
  return child.exit_code == kRcloneDirectoryNotFound ? failure.with_reason(kNoSuchFolder) : failure;
}

}  // namespace kvhost::backup
