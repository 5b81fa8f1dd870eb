// The service backup: scheduled incremental backups with retention, to a directory and to a remote.
#define KVHOST_PLUGIN_REQUIRES_MINOR 2
#include "kvhost/plugin.hpp"

#include <algorithm>
#include <filesystem>

#include "archiver.hpp"
#include "kvhost/writable_directory.hpp"
#include "schedule.hpp"

namespace kvhost::backup {
namespace {

std::chrono::milliseconds milliseconds_of(const Config& config, std::string_view option) {
  return std::chrono::ceil<std::chrono::milliseconds>(config.duration(option));
}

// It compares only the names, because a target on a hung mount must not block the start.
bool is_inside(const std::filesystem::path& path, const std::filesystem::path& directory) {
  const auto relative = path.lexically_normal().lexically_relative(directory.lexically_normal());
  return !relative.empty() && *relative.begin() != "..";
}

class BackupService final : public Service {
 public:
  static constexpr auto kOptions = options(
      file_path("directory")
          .doc("the directory for the backups, ideally on another disk; required without remote"),
      string("remote").doc(
          "where rclone uploads the backups: s3://BUCKET/PATH, or NAME:PATH for a remote in "
          "rclone's configuration"),
      duration("remote_timeout", "1m")
          .min("100ms")
          .max("24h")
          .doc("how long a request to the remote may make no progress"),
      duration("interval", "1h")
          .max("8760h")
          .doc("the time between backups; 0s makes backups only on command"),
      duration("verify_interval", "168h")
          .max("8760h")
          .doc("the time between verifications, which read and repair this node's backups; 0s "
               "verifies only on command"),
      integer("keep", 24).min(1).unit("backups").doc("the number of this node's backups to retain"),
      boolean("leader_only", false)
          .doc("make scheduled backups only while this node is the leader"));
  static constexpr std::array kCommands = {
      ServiceCommand("now", "make a backup and wait until it is complete"),
      ServiceCommand("copy-history",
                     "copy the newest changes, and wait until they can be restored"),
      ServiceCommand("verify", "read all files of this node's backups, and repair the bad ones"),
      ServiceCommand("list", "list this node's backups, oldest first"),
      ServiceCommand("keys", "list the ids of the encryption keys that each backup needs"),
      ServiceCommand("status",
                     "show the progress of the history and the verification, and any problems"),
      ServiceCommand("accept-target", "continue with a directory or remote whose marker is gone")};

  static Result<std::unique_ptr<BackupService>> create(Context& context, const Config& config) {
    KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
    auto service = std::make_unique<BackupService>(config.boolean("leader_only"),
                                                   restore_note_path(context.node().data_dir));
    ScheduleSettings settings{
        milliseconds_of(config, "interval"),
        static_cast<std::size_t>(config.integer("keep")),
        BackupNames(context.node().node_id),
        context.log(),
        context.metrics()
            .counter("kvhost_backup_failures_total",
                     "Backups that the backup service could not make or prune, and its failed "
                     "attempts to copy the history.")
            .series(),
        {}};
    if (!config.string("directory").empty()) {
      KVHOST_TRY(service->add_folder(context, config, store, settings));
    }
    if (!config.string("remote").empty()) {
      KVHOST_TRY(service->add_remote(context, config, store, settings));
    }
    if (service->schedules_.empty()) {
      return config.fail("directory", "missing; set directory, remote or both");
    }
    KVHOST_TRY(check_folder(context, config.string("directory")));
    return service;
  }
  BackupService(bool is_leader_only, std::string restore_note)
      : is_leader_only_(is_leader_only), restore_note_(std::move(restore_note)) {}

  Status start() override {
    for (const auto& entry : schedules_) {
      if (Status started = entry.second->start(); !started) {
        stop({});
        return started;
      }
    }
    for (const auto& entry : archivers_) {
      if (Status started = entry.second->start(); !started) {
        stop({});
        return started;
      }
    }
    if (std::ranges::all_of(schedules_, [](const auto& entry) {
          return entry.second->state().copy_restore_note().is_ok();
        })) {
      std::error_code ignored;  // the next start tries again
      std::filesystem::remove(restore_note_, ignored);
    }
    return {};
  }
  void on_leadership(bool is_leader) override {
    for (const auto& entry : schedules_) {
      entry.second->link().set_on_duty(is_leader || !is_leader_only_);
      archivers_.at(entry.first)->link().set_on_duty(is_leader || !is_leader_only_);
    }
  }
  void drain(Deadline /*deadline*/, std::function<void()> drained) override {
    for (const auto& entry : schedules_) entry.second->link().interrupt();
    for (const auto& entry : archivers_) entry.second->link().interrupt();
    drained();
  }
  void stop(Deadline /*deadline*/) override {
    for (const auto& entry : archivers_) entry.second->stop();
    for (const auto& entry : schedules_) entry.second->stop();
  }
  // One target's failure does not keep the command from the other.
  Result<std::string> run(std::string_view command, const Config& /*arguments*/) override {
    if (command == "status") return describe();
    if (command == "keys") return describe_keys();
    boost::json::object answer;
    Status failure;
    for (const auto& [kind, schedule] : schedules_) {
      const Status status = command == "now"            ? back_up(*schedule, answer)
                            : command == "list"         ? list(kind, *schedule, answer)
                            : command == "verify"       ? schedule->verifier().verify_now()
                            : command == "copy-history" ? archivers_.at(kind)->copy_now()
                                                        : schedule->accept_target();
      if (failure.is_ok()) failure = status;
    }
    KVHOST_TRY(failure);
    return command == "copy-history" || command == "verify" ? describe()
                                                            : boost::json::serialize(answer);
  }

 private:
  // As in Schedule::start(), a known target may be on a disk that is not mounted.
  static Status check_folder(const Context& context, const std::string& directory) {
    if (directory.empty()) return {};
    const TargetState state(context.node().data_dir, directory);
    if (state.is_marked() || state.is_restored()) return {};
    return require_writable_directory(directory, "backups");
  }
  Status add_folder(const Context& context, const Config& config, Store store,
                    const ScheduleSettings& settings) {
    const std::string directory = config.string("directory");
    // The host has made "s3://bucket" into an absolute path with the part "s3:". A single letter
    // is a mounted drive.
    if (std::ranges::any_of(std::filesystem::path(directory), [](const auto& part) {
          return part.native().size() > 2 && part.native().ends_with(':');
        })) {
      return config.fail("directory",
                         "expected a local directory, found a URL; use the option remote");
    }
    if (is_inside(directory, context.node().data_dir)) {
      settings.log.warning(directory +
                           " is inside the data directory, so its backups would be lost with the "
                           "data; set directory to a path on another disk");
    }
    return add_target(context, config, store, settings, "directory", directory,
                      [&](NodeLink& link, const TargetState&) {
                        return make_folder_target(directory, settings.names, link);
                      });
  }
  Status add_remote(const Context& context, const Config& config, Store store,
                    ScheduleSettings settings) {
    const auto parsed = parse_remote_path(config.string("remote"));
    if (!parsed) return config.fail("remote", parsed.error().message());
    const std::optional<RemotePath>& path = *parsed;
    if (!path) {
      return config.fail("remote",
                         "expected s3://BUCKET/PATH or NAME:PATH; use the option directory for a "
                         "local path");
    }
    settings.last_success =
        context.metrics()
            .gauge("kvhost_backup_last_upload_timestamp_seconds",
                   "The Unix time of the backup service's last successful upload to its remote, or "
                   "0 if there was none.")
            .series();
    const Status added = add_target(
        context, config, store, settings, "remote", path->text,
        [&](NodeLink& link, const TargetState& state) {
          return make_remote_target(*path, settings.names, link, settings.log,
                                    milliseconds_of(config, "remote_timeout"), state.scratch());
        });
    if (added) return {};
    settings.last_success.retire();
    return config.fail("remote", added.message());
  }
  // The backups and the history of a place do not wait for each other, so they share nothing.
  Status add_target(
      const Context& context, const Config& config, Store store, const ScheduleSettings& settings,
      const std::string& kind, const std::string& place,
      const std::function<Result<std::unique_ptr<Target>>(NodeLink&, const TargetState&)>& make) {
    const TargetState state(context.node().data_dir, place);
    const TargetState history_state(context.node().data_dir, place + "/" + kHistoryFolder);
    auto link = std::make_unique<NodeLink>(store);
    auto history_link = std::make_unique<NodeLink>(store);
    KVHOST_TRY_ASSIGN(auto target, make(*link, state));
    KVHOST_TRY_ASSIGN(auto history_target, make(*history_link, history_state));
    schedules_[kind] =
        std::make_unique<Schedule>(settings, std::move(link), std::move(target), state,
                                   VerifierSettings{milliseconds_of(config, "verify_interval"),
                                                    kind, settings.log, context.metrics()});
    const Family reach = context.metrics().gauge(
        "kvhost_backup_history_timestamp_seconds",
        "The Unix time up to which the backup service's target can restore every write, or 0 if "
        "that is not known.",
        {"target"});
    archivers_[kind] =
        std::make_unique<Archiver>(*schedules_[kind], kind, reach, std::move(history_link),
                                   std::move(history_target), history_state);
    return {};
  }

  std::string describe() const {
    boost::json::array problems;
    boost::json::array other_databases;
    boost::json::object history;
    boost::json::object verification;
    for (const auto& [kind, schedule] : schedules_) {
      const Archiver& archiver = *archivers_.at(kind);
      for (const std::string& problem : {schedule->problem(), archiver.problem()}) {
        if (!problem.empty()) problems.emplace_back(problem);
      }
      if (schedule->has_other_database()) other_databases.emplace_back(schedule->place());
      if (auto progress = schedule->verifier().describe(problems); !progress.empty()) {
        verification[kind] = std::move(progress);
      }
      if (auto progress = archiver.progress(); !progress.empty()) {
        history[kind] = std::move(progress);
      }
    }
    boost::json::object answer{{"problems", std::move(problems)}};
    if (!other_databases.empty()) answer["other_databases"] = std::move(other_databases);
    if (!verification.empty()) answer["verification"] = std::move(verification);
    if (!history.empty()) answer["history"] = std::move(history);
    return boost::json::serialize(answer);
  }
  std::string describe_keys() const {
    boost::json::array backups;
    boost::json::array problems;
    for (const auto& [kind, schedule] : schedules_) {
      const Result<KeysOfBackups> found = schedule->keys();
      if (!found) {
        problems.emplace_back(found.error().message());
        continue;
      }
      for (const auto& [name, keys] : *found) {
        if (!keys) {
          problems.emplace_back(keys.error().message());
          continue;
        }
        backups.push_back(boost::json::object{{"place", schedule->place()},
                                              {"name", name},
                                              {"keys", boost::json::value_from(*keys)}});
      }
    }
    return boost::json::serialize(
        boost::json::object{{"backups", std::move(backups)}, {"problems", std::move(problems)}});
  }
  // With both targets, the remote's result is the member `remote`.
  static Status back_up(Schedule& schedule, boost::json::object& answer) {
    KVHOST_TRY_ASSIGN(boost::json::object made, schedule.back_up_now());
    (answer.empty() ? answer : answer["remote"].emplace_object()) = std::move(made);
    return {};
  }
  static Status list(const std::string& kind, Schedule& schedule, boost::json::object& answer) {
    KVHOST_TRY_ASSIGN(const std::vector<std::string> names, schedule.names());
    answer[kind] = schedule.place();
    answer[kind == "remote" ? "remote_backups" : "backups"] =
        boost::json::array(names.begin(), names.end());
    return {};
  }

  const bool is_leader_only_;
  const std::string restore_note_;
  std::map<std::string, std::unique_ptr<Schedule>> schedules_;  // by the name of the option
  std::map<std::string, std::unique_ptr<Archiver>> archivers_;
};

}  // namespace
}  // namespace kvhost::backup

KVHOST_PLUGIN("org.kvhost.service-backup", KVHOST_VERSION,
              kvhost::service<kvhost::backup::BackupService>(
                  "backup", "makes incremental backups on a schedule"));
