// The service backup: scheduled incremental backups with retention, to a directory and to a remote.
#define KVHOST_PLUGIN_REQUIRES_MINOR 2
#include "kvhost/plugin.hpp"

#include <algorithm>
#include <filesystem>

#include "schedule.hpp"

namespace kvhost::backup {
namespace {

std::chrono::milliseconds milliseconds_of(const Config& config, std::string_view option) {
  return std::chrono::ceil<std::chrono::milliseconds>(config.duration(option));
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
      integer("keep", 24).min(1).unit("backups").doc("the number of this node's backups to retain"),
      boolean("leader_only", false)
          .doc("make scheduled backups only while this node is the leader"));
  static constexpr std::array kCommands = {
      ServiceCommand("now", "make a backup and wait until it is complete"),
      ServiceCommand("list", "list this node's backups, oldest first"),
      ServiceCommand("status", "show why the latest backups failed, if they did"),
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
                     "Backups that the backup service could not make or prune.")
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
    }
  }
  void drain(Deadline /*deadline*/, std::function<void()> drained) override {
    for (const auto& entry : schedules_) entry.second->link().interrupt();
    drained();
  }
  void stop(Deadline /*deadline*/) override {
    for (const auto& entry : schedules_) entry.second->stop();
  }
  // One target's failure does not keep the command from the other.
  Result<std::string> run(std::string_view command, const Config& /*arguments*/) override {
    if (command == "status") return problems();
    boost::json::object answer;
    Status failure;
    for (const auto& [kind, schedule] : schedules_) {
      const Status status = command == "now"    ? back_up(*schedule, answer)
                            : command == "list" ? list(kind, *schedule, answer)
                                                : schedule->accept_target();
      if (failure.is_ok()) failure = status;
    }
    KVHOST_TRY(failure);
    return boost::json::serialize(answer);
  }

 private:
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
    auto link = std::make_unique<NodeLink>(store);
    auto target = make_folder_target(directory, settings.names, *link);
    schedules_["directory"] =
        std::make_unique<Schedule>(settings, std::move(link), std::move(target),
                                   TargetState(context.node().data_dir, directory));
    return {};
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
    const TargetState state(context.node().data_dir, path->text);
    auto link = std::make_unique<NodeLink>(store);
    auto target = make_remote_target(*path, settings.names, *link, settings.log,
                                     milliseconds_of(config, "remote_timeout"), state.scratch());
    if (!target) return config.fail("remote", target.error().message());
    settings.last_success =
        context.metrics()
            .gauge("kvhost_backup_last_upload_timestamp_seconds",
                   "The Unix time of the backup service's last successful upload to its remote, or "
                   "0 if there was none.")
            .series();
    schedules_["remote"] =
        std::make_unique<Schedule>(settings, std::move(link), std::move(*target), state);
    return {};
  }

  std::string problems() const {
    boost::json::array found;
    for (const auto& entry : schedules_) {
      if (const std::string problem = entry.second->problem(); !problem.empty()) {
        found.emplace_back(problem);
      }
    }
    return boost::json::serialize(boost::json::object{{"problems", std::move(found)}});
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
};

}  // namespace
}  // namespace kvhost::backup

KVHOST_PLUGIN("org.kvhost.service-backup", KVHOST_VERSION,
              kvhost::service<kvhost::backup::BackupService>(
                  "backup", "makes incremental backups on a schedule"));
