#include "schedule.hpp"

#include <algorithm>

#include "kvhost/assert.hpp"

namespace kvhost::backup {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLongestRetryDelay = std::chrono::minutes(1);
// A node that has just started needs a moment to find its leader and its shard map.
constexpr std::chrono::seconds kStartAllowance{20};
constexpr const char* kOtherCopyProblem =
    " has backups that another copy of this data directory has made, and this node prunes neither "
    "them nor their history. If both copies run, give one another target. If only this one is "
    "left, run `kvctl service backup accept-target`";

// Releases up to 0.3.0 keep no record of their backups. A marker that this directory does not
// remember is another's, and so are all backups except those that predate markers and ids.
Origins inherited_backups(const TargetContents& contents, const TargetState& state) {
  Origins backups = contents.backups;
  if (contents.has_marker && !state.is_marked()) {
    std::erase_if(backups, [](const auto& backup) { return !backup.second.database.empty(); });
  }
  return backups;
}

}  // namespace

struct Schedule::Survey {
  Origin own;
  std::string incarnation_without_id;
  TargetContents contents;
  uint64_t now_ms = 0;
};

Status Schedule::start() {
  // The directory of a known target is not created again, because its disk may be unmounted.
  if (!state_.is_marked() && !state_.is_restored()) KVHOST_TRY(target_->prepare());
  const uint64_t now_ms = link_->now_ms();
  if (state_.prepare()) idle_at_ms_ = now_ms;
  settings_.last_success.set(state_.last_success_seconds());
  KVHOST_TRY(link_->open());
  verifier_.start();
  if (settings_.interval.count() != 0) {
    thread_ = std::thread([this] { detail::swallowed([this] { follow_schedule(); }); });
  }
  return {};
}

void Schedule::stop() {
  link_->interrupt();
  if (thread_.joinable()) thread_.join();
  verifier_.join();
  link_->close();
}

void Schedule::follow_schedule() {
  const auto allowance_end = std::chrono::steady_clock::now() + kStartAllowance;
  while (std::chrono::steady_clock::now() < allowance_end &&
         (link_->now_ms() == 0 || !link_->command("backup-check"))) {
    if (!link_->wait(milliseconds(250))) return;
  }
  milliseconds delay{0};
  while (link_->doze(delay) && link_->wait_for_duty()) {
    const Result<milliseconds> next = back_up_if_due();
    delay = next.value_or(std::min(settings_.interval, kLongestRetryDelay));
    static_cast<void>(counted(next.status()));
  }
}

// The schedule follows the newest backup, so restarts neither skip nor add backups.
Result<milliseconds> Schedule::back_up_if_due() {
  KVHOST_TRY_ASSIGN(const ScopedFd lock, state_.lock(*link_));
  KVHOST_TRY_ASSIGN(Survey found, survey());
  const OwnBackups made_here = state_.own_backups();
  uint64_t newest_ms = 0;
  uint64_t newest_version = 0;
  for (const auto& [name, origin] : found.contents.backups) {
    if (origin != found.own || !made_here.contains(name)) continue;
    newest_ms = settings_.names.time_of(name).value_or(0);
    newest_version = found.contents.scheduled[name].version;
  }
  // A backup from the future shows that the clock was wrong, and must not postpone others.
  const bool is_early =
      newest_ms <= found.now_ms && milliseconds(found.now_ms - newest_ms) < settings_.interval;
  const auto now = std::chrono::steady_clock::now();
  if (is_early && (newest_version >= required_version_ || now < next_extra_backup_)) {
    return settings_.interval - milliseconds(found.now_ms - newest_ms);
  }
  if (is_early) settings_.log.warning("making a backup now, because the history has a gap");
  KVHOST_TRY(back_up(std::move(found)).status());
  if (is_early) next_extra_backup_ = now + settings_.interval;
  return settings_.interval;
}

void Schedule::require_backup(uint64_t version) {
  required_version_ = version;
  if (version != 0) link_->wake();
}

Result<boost::json::object> Schedule::back_up_now() {
  Result<boost::json::object> made = [this]() -> Result<boost::json::object> {
    KVHOST_TRY_ASSIGN(const ScopedFd lock,
                      link_->precedence().claim([this] { return state_.lock(*link_); }));
    KVHOST_TRY_ASSIGN(Survey found, survey());
    return back_up(std::move(found));
  }();
  if (!made && made.error().code() == StatusCode::CANCELLED) {
    return Status(StatusCode::CANCELLED, "a reload or a shutdown has cancelled the backup to " +
                                             place() + "; run the command again");
  }
  if (!made) return counted(made.error());
  return made;
}

Result<Schedule::Survey> Schedule::survey() {
  KVHOST_TRY_ASSIGN(const boost::json::object node, link_->command("backup-check"));
  const auto text = [&](const char* name) {
    return node.contains(name) ? std::string(node.at(name).as_string()) : std::string();
  };
  KVHOST_TRY_ASSIGN(TargetContents contents, target_->read());
  has_other_database_ = std::ranges::any_of(contents.backups, [&](const auto& backup) {
    return !backup.second.database.empty() && backup.second.database != text("database");
  });
  if (state_.is_marked() && !contents.has_marker) return lost_marker(*target_);
  // The backup may have been another member's.
  if (!state_.is_marked() && state_.is_restored() && !contents.has_any_marker) {
    return Status(StatusCode::IO_ERROR,
                  "this node was restored from a target with a marker, but this target has none; " +
                      std::string(target_->advice()) +
                      ", or run `kvctl service backup accept-target` to use it as it is");
  }
  const uint64_t now_ms = link_->now_ms();
  if (now_ms == 0) {
    return Status(StatusCode::STARTING, "the node does not know the cluster's time yet");
  }
  const OwnBackups made_here = state_.own_backups();
  if (!made_here.has_record()) made_here.adopt(inherited_backups(contents, state_));
  if (contents.unreadable.empty()) made_here.keep_only(contents.backups);
  return Survey{{text("database"), text("incarnation")},
                text("incarnation_without_id"),
                std::move(contents),
                now_ms};
}

Result<boost::json::object> Schedule::back_up(Survey found) {
  Origins& backups = found.contents.backups;
  // Pruning goes by name, so the names must rise even if the clock does not.
  const std::string newest = backups.empty() ? "" : backups.rbegin()->first;
  const std::string name =
      settings_.names.at(std::max(found.now_ms, settings_.names.time_of(newest).value_or(0) + 1));
  KVHOST_INVARIANT(name > newest,
                   "a new backup sorts before an older one, and would be pruned first");
  const OwnBackups made_here = state_.own_backups();
  const bool has_other_copy = std::ranges::any_of(backups, [&](const auto& backup) {
    return backup.second == found.own && !made_here.contains(backup.first);
  });
  std::erase_if(backups, [&](const auto& backup) { return !made_here.contains(backup.first); });
  prune(found);
  if (!state_.is_marked()) KVHOST_TRY(mark());
  made_here.add(name);
  KVHOST_TRY_ASSIGN(boost::json::object made,
                    target_->write(name, has_other_copy, verifier_.corrupt_files()));
  settings_.log.info("wrote the backup " + std::string(made.at("path").as_string()));
  if (const Status noted = state_.note_success(); !noted) settings_.log.warning(noted.message());
  settings_.last_success.set(state_.last_success_seconds());
  set_problem(has_other_copy ? place() + kOtherCopyProblem : std::string());
  if (has_other_copy) settings_.log.warning(problem());
  backups[name] = found.own;
  prune(found);
  return made;
}

// A failure is counted, but does not fail the backup.
void Schedule::prune(Survey& found) {
  const std::vector<std::string> names = backups_to_remove(
      found.contents.backups, found.own, found.incarnation_without_id, settings_.keep);
  for (const std::string& name : names) found.contents.backups.erase(name);
  KVHOST_ASSERT(names.empty() || !found.contents.backups.empty(), "pruning would leave no backup");
  const Status removed = target_->remove(names);
  if (removed || removed.code() == StatusCode::CANCELLED) return;
  settings_.failures.add();
  const std::string problem =
      "cannot remove old backups from " + place() + ": " + removed.message();
  settings_.log.error(problem);
  set_problem(problem);
}

Status Schedule::accept_target() {
  KVHOST_TRY_ASSIGN(const ScopedFd lock, state_.lock(*link_));
  KVHOST_TRY(mark());
  KVHOST_TRY_ASSIGN(const TargetContents contents, target_->read());
  state_.own_backups().adopt(contents.backups);
  if (problem() == place() + kOtherCopyProblem) set_problem({});
  return {};
}

Status Schedule::mark() {
  KVHOST_TRY(target_->write_marker());
  return state_.set_marked();
}

Status Schedule::counted(const Status& failure) {
  Status status = failure.with_context("the backup to " + place() + " failed");
  if (!status && status.code() != StatusCode::CANCELLED) {
    settings_.failures.add();
    settings_.log.error(status.message());
    set_problem(status.message());
  }
  return status;
}

std::string Schedule::problem() const {
  const std::lock_guard lock(problem_mutex_);
  return problem_;
}

void Schedule::set_problem(std::string problem) {
  const std::lock_guard lock(problem_mutex_);
  problem_ = std::move(problem);
}

}  // namespace kvhost::backup
