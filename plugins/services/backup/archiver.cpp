#include "archiver.hpp"

#include <algorithm>
#include <filesystem>
#include <set>

#include "kvhost/time_text.hpp"
#include "remote/scratch.hpp"

namespace kvhost::backup {
namespace {

constexpr std::chrono::milliseconds kShortestRound{250};
// The node is starting, the first backup is not complete, or its data may be outdated. Backups
// report such states, so a round does not.
constexpr std::string_view kNotYet = "not-yet";
// The status shows a gap, but it is not a failure of the round.
constexpr std::string_view kGap = "gap";
constexpr std::string_view kBackUpNow = "; run `kvctl service backup now`";

Status not_yet(const std::string& why) {
  return Status(StatusCode::CONFLICT, why).with_reason(kNotYet);
}

Status rolled_back(const std::string& abandoned) {
  return {StatusCode::CONFLICT,
          abandoned +
              " has writes that this node lacks"
              ", so its data directory was rolled back and it reuses versions; stop it, back it up "
              "with `kvctl backup create --from`, and restore that backup"};
}

std::string text_member(const boost::json::object& object, const char* name) {
  return object.contains(name) ? std::string(object.at(name).as_string()) : std::string();
}

}  // namespace

struct Archiver::Round {
  boost::json::object history;  // the answer of backup-history
  HistoryRules rules;
  std::string folder;  // of the database
  std::string own;     // the beginning of this node's paths in it
  FileSizes archived;
  std::string abandoned{};  // a backup or a file that shows a rollback
};

Status Archiver::start() {
  KVHOST_TRY(link_->open());
  thread_ = std::thread([this] { detail::swallowed([this] { follow_history(); }); });
  return {};
}

void Archiver::stop() {
  link_->interrupt();
  if (thread_.joinable()) thread_.join();
  link_->close();
}

void Archiver::follow_history() {
  for (std::chrono::milliseconds delay{0}; link_->wait(delay) && link_->wait_for_duty();) {
    if (copy_now().reason() == KVH_REASON_NO_HISTORY) return;
    const std::lock_guard lock(mutex_);
    delay = std::max(interval_.value_or(kShortestRound), kShortestRound);
  }
}

Status Archiver::copy_now() {
  const std::lock_guard one_at_a_time(round_mutex_);
  Status copied = with_file_errors([this] { return copy(); });
  if (copied.reason() == KVH_REASON_NO_HISTORY) return copied;
  copied = copied.with_context("cannot copy the history to " + target_->place());
  const StatusCode code = copied.code();
  const bool is_expected = copied.is_ok() || copied.reason() == kNotYet ||
                           code == StatusCode::STARTING || code == StatusCode::DRAINING ||
                           code == StatusCode::CANCELLED;
  const std::lock_guard lock(mutex_);
  if (!is_expected && copied.reason() != kGap) schedule_.settings().failures.add();
  if (!is_expected && problem_.empty()) schedule_.settings().log.error(copied.message());
  problem_ = is_expected ? std::string() : copied.message();
  return copied;
}

Status Archiver::copy() {
  // The other instance of a reload must not copy files that are newer than this round's mark.
  const Result<ScopedFd> held = state_.lock(*link_);
  KVHOST_TRY_ASSIGN(const boost::json::object history, link_->command("backup-history"));
  if (const std::lock_guard lock(mutex_); !interval_) {
    interval_.emplace(history.at("interval_ms").as_int64());
    reach_ = reach_family_.series({kind_});
  }
  KVHOST_TRY(held.status());
  state_.clear_scratch();
  const bool was_marked = schedule_.state().is_marked();
  KVHOST_TRY_ASSIGN(const TargetContents contents, target_->read());
  if (!contents.has_marker) {
    return was_marked ? lost_marker(*target_)
                      : not_yet("this node has made no backup there" + std::string(kBackUpNow));
  }
  const ScheduleSettings& settings = schedule_.settings();
  const Origin own{text_member(history, "database"), text_member(history, "incarnation")};
  Round round{history,
              HistoryRules(contents.scheduled, own, settings.keep),
              std::string(kHistoryFolder) + "/" + own.database,
              settings.names.node() + "/",
              {}};
  KVHOST_TRY_ASSIGN(round.archived, target_->files_below(round.folder));
  KVHOST_TRY(find_abandoned(round, contents.scheduled));
  if (!round.abandoned.empty()) {
    KVHOST_TRY(copy_files(round));
    return rolled_back(round.abandoned);
  }
  const auto prune_if_safe = [&]() -> Status {
    if (!history.contains("mark")) return not_yet(text_member(history, "outdated"));
    if (contents.unreadable.empty()) return prune(round);
    if (!contents.missing_key.empty()) {
      return {StatusCode::ENCRYPTION_KEY_MISSING,
              "old files stay, because the backup " + contents.unreadable +
                  " is encrypted with the key " + contents.missing_key +
                  "; add that key to the provider in [encryption] until the backup has expired"};
    }
    return {StatusCode::CORRUPTION,
            "old files stay until the unreadable backup " + contents.unreadable + " is removed"};
  };
  if (Status copied = copy_files(round); !copied || !history.contains("mark")) {
    // This frees space on a full target.
    const Status pruned = prune_if_safe();
    return copied ? pruned : copied;
  }
  Status marked = write_mark(round, text_member(history, "mark"));
  KVHOST_TRY(prune_if_safe());
  return marked;
}

// A current node is behind its own backups or files only after a rollback. Its versions soon pass
// theirs, so the finding is stored. It lasts until no restore can use them.
Status Archiver::find_abandoned(Round& round, const ScheduledBackups& backups) {
  const auto mark = HistoryName::parse(text_member(round.history, "mark"));
  const std::string incarnation = text_member(round.history, "incarnation");
  const auto check = [&](const std::string& name, uint64_t version) -> Status {
    if (mark && version > mark->last) KVHOST_TRY(state_.set_abandoned(name));
    if (state_.is_abandoned(name)) round.abandoned = name;
    return {};
  };
  for (const auto& entry : round.archived) {
    const auto file = HistoryName::parse(entry.first);
    if (!file || !entry.first.starts_with(round.own) || file->incarnation != incarnation) continue;
    const std::string name = std::filesystem::path(entry.first).filename();
    if (!file->is_mark() && round.rules.is_needed(*file)) KVHOST_TRY(check(name, file->last));
    if (mark && file->last > mark->last) round.abandoned = name;
  }
  for (const auto& [name, backup] : backups) {
    if (!backup.is_own || backup.origin.incarnation != incarnation) continue;
    // A backup of this run may be newer than the mark.
    const bool is_earlier = schedule_.settings().names.time_of(name) < schedule_.idle_at_ms();
    KVHOST_TRY(check(name, is_earlier ? backup.version : 0));
  }
  return {};
}

// A file that the node has trimmed meanwhile, or that is corrupt, leaves a gap.
Status Archiver::copy_files(Round& round) {
  namespace fs = std::filesystem;
  const Scratch staged(state_.scratch());
  const fs::path directory = text_member(round.history, "directory");
  for (const boost::json::value& entry : round.history.at("files").as_array()) {
    const std::string name(entry.as_string());
    const auto file = HistoryName::parse(name);
    std::error_code error;
    const uint64_t bytes = fs::file_size(directory / name, error);
    if (error || !file || (round.abandoned.empty() && !round.rules.is_needed(*file))) continue;
    const auto known = round.archived.find(round.own + name);
    if (known != round.archived.end() && known->second == bytes) continue;
    const std::string path = staged.path() + "/" + name;
    fs::create_hard_link(directory / name, path, error);
    if (error && !fs::exists(directory / name)) continue;
    if (error) fs::copy_file(directory / name, path);
    const Status checked = link_->command("backup-history-check", {{"path", path}}).status();
    // A newer release can restore from its own file.
    if (checked.code() == StatusCode::FORMAT_UNSUPPORTED) continue;
    if (checked.code() != StatusCode::CORRUPTION) {
      KVHOST_TRY(checked);
      continue;
    }
    schedule_.settings().log.error("skipping a corrupt history file: " + checked.message());
    fs::remove(path);
  }
  const std::string label = kShardLabel + text_member(round.history, "shard");
  if (label != kShardLabel && !round.archived.contains(round.own + label)) staged.write(label, "");
  KVHOST_TRY_ASSIGN(const FileSizes added, local_files_below(staged.path()));
  if (added.empty()) return {};
  KVHOST_TRY(target_->add_files(staged.path(), round.folder + "/" + round.own));
  for (const auto& [name, bytes] : added) round.archived[round.own + name] = bytes;
  return {};
}

Status Archiver::write_mark(Round& round, const std::string& name) {
  const HistoryName mark = HistoryName::parse(name).value_or(HistoryName());
  std::vector<HistoryName> files;
  for (const auto& entry : round.archived) {
    const auto file = HistoryName::parse(entry.first);
    if (file) files.push_back(*file);
  }
  const std::optional<uint64_t> gap = round.rules.gap_before(mark.last, std::move(files));
  schedule_.require_backup(gap.value_or(0));
  if (!round.rules.has_backup())
    return not_yet("the database needs its first backup there" + std::string(kBackUpNow));
  if (gap) {
    return Status(StatusCode::CONFLICT, "the history has a gap before version " +
                                            std::to_string(*gap + 1) + ", and needs a new backup" +
                                            std::string(kBackUpNow))
        .with_reason(kGap);
  }
  const Scratch staged(state_.scratch());
  staged.write(name, "");
  KVHOST_TRY(target_->add_files(staged.path(), round.folder + "/" + round.own));
  round.archived[round.own + name] = 0;
  const std::lock_guard lock(mutex_);
  mark_ = mark;
  reach_.set(static_cast<double>(mark.last_ms) / 1000);
  return {};
}

Status Archiver::prune(const Round& round) {
  std::vector<std::pair<std::string, HistoryName>> own;
  // A mark says nothing new once a later mark or file follows the same write.
  std::map<std::pair<std::string, uint64_t>, uint64_t> known_until_ms;
  for (const auto& entry : round.archived) {
    const auto file = HistoryName::parse(entry.first);
    if (!file || !entry.first.starts_with(round.own)) continue;
    own.emplace_back(round.folder + "/" + entry.first, *file);
    uint64_t& until_ms = known_until_ms[{file->incarnation, file->after}];
    until_ms = std::max(until_ms, file->last_ms);
  }
  std::set<std::string> paths;
  for (const auto& [path, file] : own) {
    const bool is_outdated =
        file.is_mark() && file.last_ms < known_until_ms[{file.incarnation, file.after}];
    if (is_outdated || !round.rules.is_needed(file)) paths.insert(path);
  }
  return target_->remove_files(paths);
}

boost::json::object Archiver::progress() const {
  const uint64_t now_ms = link_->now_ms();
  const std::lock_guard lock(mutex_);
  if (!interval_) return {};
  if (mark_.last_ms == 0) return {{"version", nullptr}, {"time", nullptr}, {"lag_ms", nullptr}};
  return {{"version", mark_.last},
          {"time", utc_time_text(mark_.last_ms)},
          {"lag_ms", now_ms - std::min(now_ms, mark_.last_ms)}};
}

std::string Archiver::problem() const {
  const std::lock_guard lock(mutex_);
  return problem_;
}

}  // namespace kvhost::backup
