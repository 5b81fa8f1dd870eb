// The service changelog: writes the changes of some prefixes to JSON Lines files.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include "kvhost/plugin.hpp"

#include <algorithm>
#include <exception>
#include <thread>

#include "follower.hpp"
#include "kvhost/writable_directory.hpp"

namespace kvhost::changelog {
namespace {

using std::chrono::milliseconds;

class ChangelogService final : public Service {
 public:
  static constexpr auto kOptions =
      options(file_path("directory").required().doc("the directory for the files and the position"),
              strings("prefixes").doc("the key prefixes to record; empty records all keys"),
              integer("space", 0)
                  .min(0)
                  .max(15)
                  .doc("the key space, which Redis clients call the database"),
              size("file_size", "64MiB").min("1KiB").doc("the size at which a new file is started"),
              integer("keep_files", 0)
                  .min(0)
                  .unit("files")
                  .doc("the number of files to retain; 0 retains all"));
  static constexpr std::array kCommands = {ServiceCommand(
      "status", "show the version up to which the files are complete, and any current error")};

  static Result<std::unique_ptr<ChangelogService>> create(Context& context, const Config& config) {
    KVHOST_TRY_ASSIGN(const Store store, Store::from(context));
    Settings settings{config.string("directory"),
                      static_cast<uint32_t>(config.integer("space")),
                      {},
                      config.bytes("file_size"),
                      static_cast<uint64_t>(config.integer("keep_files"))};
    std::vector<std::string> prefixes = config.strings("prefixes");
    std::ranges::sort(prefixes);
    for (std::string& prefix : prefixes) {
      if (prefix.size() > context.node().max_key_bytes)
        return config.fail("prefixes", "has a prefix that is longer than any key");
      if (!settings.prefixes.empty() && prefix.starts_with(settings.prefixes.back())) continue;
      settings.prefixes.push_back(std::move(prefix));
    }
    if (settings.prefixes.empty()) settings.prefixes.emplace_back();
    KVHOST_TRY(require_writable_directory(settings.directory, "the changelog"));
    return std::make_unique<ChangelogService>(context, store, std::move(settings));
  }
  ChangelogService(const Context& context, Store store, Settings settings)
      : log_(context.log()),
        failures_(context.metrics()
                      .counter("kvhost_changelog_failures_total",
                               "Attempts of the changelog that ended with an error.")
                      .series()),
        follower_(context, store, std::move(settings)) {}

  Status start() override {
    KVHOST_TRY(ChangeFiles::prepare(follower_.settings().directory));
    thread_ = std::thread([this] { detail::swallowed([this] { follow(); }); });
    return {};
  }
  void drain(Deadline /*deadline*/, std::function<void()> drained) override {
    std::unique_lock lock(mutex_);
    follower_.drain();
    if (thread_.joinable() && !has_ended_) {
      drained_ = std::move(drained);
      return;
    }
    lock.unlock();
    drained();
  }
  void stop(Deadline /*deadline*/) override {
    follower_.drain();
    if (thread_.joinable()) thread_.join();
  }
  Result<std::string> run(std::string_view /*command*/, const Config& /*arguments*/) override {
    std::string answer = "{";
    append_bytes_member(answer, "directory", follower_.settings().directory);
    answer += R"(,"version":)" + std::to_string(follower_.position());
    const std::lock_guard lock(mutex_);
    if (!error_.empty() && error_position_ == follower_.position())
      append_bytes_member(answer += ',', "error", error_);
    return answer + '}';
  }

 private:
  void follow() {
    int locked_attempts = 0;
    // The last attempt begins after drain(), so that it writes what the store has by then.
    for (bool is_last = false; !is_last;) {
      is_last = follower_.is_draining();
      Status status;
      try {
        status = follower_.run();
      } catch (const std::exception& error) {
        status = {StatusCode::IO_ERROR, error.what()};
      }
      // During a reload, the previous instance holds the lock until it has drained.
      const bool is_handover = status.code() == StatusCode::LOCKED && ++locked_attempts < 100;
      // A copy that went on trying would take the directory over when its original restarts.
      if (status.code() == StatusCode::LOCKED && !is_handover &&
          follower_.is_locked_by_original()) {
        report(status.with_message(status.message() +
                                   ", and this node is a restored copy; give it another directory, "
                                   "or restart it when the original has stopped for good"),
               "has stopped");
        break;
      }
      const bool is_expected = is_handover || status.code() == StatusCode::DRAINING ||
                               status.code() == StatusCode::STARTING ||
                               status.code() == StatusCode::COMPACTED;
      if (!is_expected) report(status, "is paused and will retry");
      is_last = is_last && !is_handover;
      if (is_handover || !follower_.is_draining())
        follower_.wait(milliseconds(is_expected ? 50 : 1000));
    }
    std::unique_lock lock(mutex_);
    has_ended_ = true;
    const std::function<void()> drained = std::move(drained_);
    lock.unlock();
    if (drained) drained();
  }
  void report(const Status& status, const std::string& effect) {
    failures_.add();
    const std::lock_guard lock(mutex_);
    if (error_ != status.message() || error_position_ != follower_.position()) {
      log_.error("the changelog " + effect + ": " + status.message());
    }
    error_ = status.message();
    error_position_ = follower_.position();
  }

  const Log log_;
  const Series failures_;
  Follower follower_;
  std::mutex mutex_;
  std::function<void()> drained_;
  bool has_ended_ = false;
  std::string error_;  // is current until the position advances
  uint64_t error_position_ = 0;
  std::thread thread_;
};

}  // namespace
}  // namespace kvhost::changelog

KVHOST_PLUGIN("org.kvhost.service-changelog", KVHOST_VERSION,
              kvhost::service<kvhost::changelog::ChangelogService>(
                  "changelog", "writes the change stream to JSON Lines files"));
