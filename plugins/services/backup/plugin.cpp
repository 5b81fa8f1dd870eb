// The service backup: scheduled incremental backups with retention.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include "kvhost/plugin.hpp"

#include <algorithm>
#include <condition_variable>
#include <future>
#include <mutex>
#include <thread>

#include "backup_folder.hpp"
#include "kvhost/assert.hpp"
#include "kvhost/json_text.hpp"

namespace kvhost::backup {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::minutes kLongestRetryDelay{1};
constexpr std::chrono::hours kBackupTimeout{24};
constexpr uint64_t kCancelToken = 1;

class BackupService final : public Service {
 public:
  static constexpr auto kOptions = options(
      file_path("directory")
          .required()
          .doc("the directory for the backups, ideally on another disk"),
      duration("interval", "1h")
          .max("8760h")
          .doc("the time between backups; 0s makes backups only on command"),
      integer("keep", 24).min(1).unit("backups").doc("the number of this node's backups to retain"),
      boolean("leader_only", false)
          .doc("make scheduled backups only while this node is the leader"));
  static constexpr std::array kCommands = {
      ServiceCommand("now", "make a backup and wait until it is complete"),
      ServiceCommand("list", "list this node's backups, oldest first")};

  static Result<std::unique_ptr<BackupService>> create(Context& context, const Config& config) {
    KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
    return std::make_unique<BackupService>(context, config, store);
  }
  BackupService(const Context& context, const Config& config, Store store)
      : store_(store),
        log_(context.log()),
        folder_(config.string("directory"), context.node().node_id),
        interval_(std::chrono::ceil<std::chrono::milliseconds>(config.duration("interval"))),
        keep_(static_cast<std::size_t>(config.integer("keep"))),
        is_leader_only_(config.boolean("leader_only")),
        failures_(context.metrics()
                      .counter("kvhost_backup_failures_total",
                               "Backups that the backup service could not make or prune.")
                      .series()) {}

  Status start() override {
    KVHOST_TRY(folder_.prepare());
    KVHOST_TRY_ASSIGN(session_, store_.open_session("backup", {}));
    if (interval_.count() != 0)
      thread_ = std::thread([this] { detail::swallowed([this] { schedule(); }); });
    return {};
  }
  void on_leadership(bool is_leader) override {
    const std::lock_guard lock(mutex_);
    is_on_duty_ = is_leader || !is_leader_only_;
    changed_.notify_all();
  }
  void drain(Deadline /*deadline*/, std::function<void()> drained) override {
    interrupt();
    drained();
  }
  void stop(Deadline /*deadline*/) override {
    interrupt();
    if (thread_.joinable()) thread_.join();
    if (session_ != 0) store_.close_session(std::exchange(session_, 0));
  }
  Result<std::string> run(std::string_view command, const Config& /*arguments*/) override {
    if (command == "now") return back_up();
    std::string answer = "{";
    append_bytes_member(answer, "directory", folder_.directory());
    answer += R"(,"backups":[)";
    for (const uint64_t time_ms : folder_.list()) {
      append_json_string(answer += answer.back() == '[' ? "" : ",", folder_.name_at(time_ms));
    }
    return answer + "]}";
  }

 private:
  uint64_t newest_ms() const {
    const std::vector<uint64_t> times = folder_.list();
    return times.empty() ? 0 : times.back();
  }
  void interrupt() {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
    changed_.notify_all();
    if (session_ != 0) store_.cancel(session_, kCancelToken);
  }
  // Returns false when the service is stopping.
  bool wait_for_turn(std::chrono::milliseconds delay) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, delay, [this] { return is_stopping_; });
    changed_.wait(lock, [this] { return is_stopping_ || is_on_duty_; });
    return !is_stopping_;
  }
  // The schedule follows the newest backup, so restarts neither skip nor add backups.
  void schedule() {
    std::chrono::milliseconds delay{0};
    while (wait_for_turn(delay)) {
      const uint64_t now_ms = store_.now_ms();
      const uint64_t newest = newest_ms();
      // A backup from the future shows that the clock was wrong, and must not postpone others.
      delay =
          newest > now_ms ? delay.zero() : interval_ - std::chrono::milliseconds(now_ms - newest);
      if (now_ms == 0) {
        // A cluster member learns the time from its peers.
        delay = std::chrono::seconds(1);
      } else if (delay.count() <= 0) {
        delay = back_up() ? interval_
                          : std::min<std::chrono::milliseconds>(interval_, kLongestRetryDelay);
      }
    }
  }
  Result<std::string> back_up() {
    const std::lock_guard one_at_a_time(backup_mutex_);
    const uint64_t now_ms = store_.now_ms();
    // Pruning goes by name, so the names must rise even if the clock does not.
    const uint64_t newest_before_ms = newest_ms();
    const std::string name = folder_.name_at(std::max(now_ms, newest_before_ms + 1));
    Result<std::string> made =
        now_ms != 0 ? write_backup(name)
                    : Status(StatusCode::STARTING, "the node does not know the cluster's time yet");
    KVHOST_INVARIANT(!made || name > folder_.name_at(newest_before_ms),
                     "a new backup sorts before an older one, and would be pruned first");
    if (made) log_.info("wrote the backup " + folder_.directory() + "/" + name);
    const Status status =
        made ? folder_.prune(keep_) : made.error().with_context("the backup failed");
    if (!status.is_ok() && status.code() != StatusCode::CANCELLED) {
      failures_.add();
      log_.error(status.message());
    }
    return made;
  }
  Result<std::string> write_backup(const std::string& name) {
    std::string arguments = "{";
    append_bytes_member(arguments, "directory", folder_.directory());
    append_bytes_member(arguments += ',', "name", name);
    Call call;
    call.session = session_;
    call.token = kCancelToken;
    call.deadline_ns =
        std::chrono::nanoseconds((Clock::now() + kBackupTimeout).time_since_epoch()).count();
    const auto answer = std::make_shared<std::promise<Result<std::string>>>();
    std::unique_lock lock(mutex_);
    if (is_stopping_) return Status(StatusCode::CANCELLED, "the service is stopping");
    store_.command(
        call, "backup", arguments + '}', [answer](const Status& status, std::string text) {
          answer->set_value(status.is_ok() ? Result<std::string>(std::move(text)) : status);
        });
    lock.unlock();
    return answer->get_future().get();
  }

  const Store store_;
  const Log log_;
  const BackupFolder folder_;
  const std::chrono::milliseconds interval_;
  const std::size_t keep_;
  const bool is_leader_only_;
  const Series failures_;
  uint64_t session_ = 0;
  std::mutex backup_mutex_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_on_duty_ = false;
  bool is_stopping_ = false;
  std::thread thread_;
};

}  // namespace
}  // namespace kvhost::backup

KVHOST_PLUGIN("org.kvhost.service-backup", KVHOST_VERSION,
              kvhost::service<kvhost::backup::BackupService>(
                  "backup", "makes incremental backups on a schedule"));
