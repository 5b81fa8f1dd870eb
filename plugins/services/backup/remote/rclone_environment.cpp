#include "remote/rclone_environment.hpp"

#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <cctype>
#include <sstream>

namespace kvhost::backup {
namespace {

// Every flag of rclone has a variable. Each word here stands for RCLONE_WORD and RCLONE_WORD_….
// RCLONE_DRY_RUN stays, so that a command fails instead of changing the remote.
constexpr const char* kIgnoredFlags =
    // Output, logs, exit codes and listening ports.
    "PROGRESS STATS VERBOSE QUIET LOG SYSLOG USE_JSON_LOG DUMP INTERACTIVE HUMAN_READABLE "
    "ERROR_ON_NO_TRANSFER RC METRICS_ADDR "
    // The choice of files.
    "INCLUDE EXCLUDE FILTER FILES_FROM HASH_FILTER MIN_AGE MAX_AGE MIN_SIZE MAX_SIZE MAX_DEPTH "
    "METADATA_INCLUDE METADATA_EXCLUDE METADATA_FILTER DELETE_EXCLUDED NO_TRAVERSE "
    // What a copy compares and where it writes.
    "IGNORE SIZE_ONLY UPDATE IMMUTABLE COMPARE_DEST COPY_DEST BACKUP_DIR SUFFIX NAME_TRANSFORM "
    "LINKS "
    // The flags of lsf and cat.
    "ABSOLUTE CSV DIRS_ONLY RECURSIVE HEAD TAIL OFFSET COUNT DISCARD SEPARATOR";

// A chain of remotes, such as crypt over alias over s3, may be a loop.
constexpr int kMaxWrappers = 16;

bool is_ignored(const std::string& variable) {
  if (!variable.starts_with("RCLONE_")) return false;
  std::istringstream words(kIgnoredFlags);
  for (std::string word; words >> word;) {
    if ((variable + "_").starts_with("RCLONE_" + word + "_")) return true;
  }
  return false;
}

void pass_on(Variables& all, const char* from, const char* to) {
  const auto found = all.find(from);
  if (found != all.end() && !found->second.empty()) all.emplace(to, found->second);
}

}  // namespace

Variables rclone_variables(const RemotePath& remote, std::chrono::milliseconds timeout) {
  Variables all;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const std::size_t equals = text.find('=');
    const std::string name(text.substr(0, equals));
    if (equals != std::string_view::npos && !is_ignored(name)) {
      all.emplace(name, text.substr(equals + 1));
    }
  }
  // The operator's own values take precedence.
  const std::string limit = std::to_string(timeout.count()) + "ms";
  all.insert({{"RCLONE_TIMEOUT", limit},
              {"RCLONE_CONTIMEOUT", limit},
              {"RCLONE_RETRIES", "2"},
              {"RCLONE_LOW_LEVEL_RETRIES", "3"},
              {"RCLONE_ASK_PASSWORD", "false"},
              // A mistyped bucket must not be created.
              {"RCLONE_S3_NO_CHECK_BUCKET", "true"}});
  // rclone 1.60 fails on S3 while AWS_CA_BUNDLE is set.
  pass_on(all, "AWS_CA_BUNDLE", remote.is_s3_url() ? "RCLONE_CA_CERT" : "SSL_CERT_FILE");
  // systemd's variables would make rclone act as the unit's main process.
  for (const char* name :
       {"AWS_CA_BUNDLE", "NOTIFY_SOCKET", "INVOCATION_ID", "JOURNAL_STREAM", "KVCTL_TOKEN"}) {
    all.erase(name);
  }
  return all;
}

std::string remote_setting(const Variables& all, const boost::json::value& configuration,
                           const std::string& name, const std::string& key) {
  std::string variable = "RCLONE_CONFIG_" + name + "_" + key;
  for (char& c : variable) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  if (const auto found = all.find(variable); found != all.end()) return found->second;
  boost::system::error_code ignored;  // the result is null
  const auto* const value = configuration.find_pointer("/" + name + "/" + key, ignored);
  return value != nullptr && value->is_string() ? std::string(value->get_string()) : std::string();
}

Storage storage_of(const Variables& all, const RemotePath& remote,
                   const boost::json::value& configuration) {
  Storage storage;
  std::string path = remote.for_rclone();
  for (int i = 0; i < kMaxWrappers; ++i) {
    const std::size_t end = path.find_first_of(":,", 1);
    if (end >= path.find('/')) return {"", "local", path, storage.is_direct};
    storage.name = path.substr(0, end);
    storage.path = path.substr(path.find(':', end) + 1);
    storage.type = path.starts_with(':') ? storage.name.substr(1)
                                         : remote_setting(all, configuration, storage.name, "type");
    path = remote_setting(all, configuration, storage.name, "remote");
    if (path.empty()) break;
    path = (RemotePath{path} / storage.path).text;
    storage.is_direct = storage.is_direct && (storage.type == "alias" || storage.type == "crypt");
  }
  return storage;
}

// RCLONE_S3_… variables override rclone's configuration file, so they must not be set for a remote
// that has these settings. The parameters of a remote such as ":s3,region=x:" override them.
void add_s3_variables(Variables& all, const Storage& storage,
                      const boost::json::value& configuration) {
  const std::string& name = storage.name;
  const auto setting = [&](const char* key) {
    return remote_setting(all, configuration, name, key);
  };
  if (storage.type != "s3" || !setting("endpoint").empty()) return;
  pass_on(all, "AWS_ENDPOINT_URL_S3", "RCLONE_S3_ENDPOINT");
  pass_on(all, "AWS_ENDPOINT_URL", "RCLONE_S3_ENDPOINT");
  if (setting("region").empty()) {
    pass_on(all, "AWS_REGION", "RCLONE_S3_REGION");
    pass_on(all, "AWS_DEFAULT_REGION", "RCLONE_S3_REGION");
  }
  if (name != ":s3") return;
  all.emplace("RCLONE_S3_PROVIDER", all.contains("RCLONE_S3_ENDPOINT") ? "Other" : "AWS");
  all.emplace("RCLONE_S3_ENV_AUTH", "true");
}

}  // namespace kvhost::backup
