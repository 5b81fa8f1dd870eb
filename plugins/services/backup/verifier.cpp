#include "verifier.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"
#include "remote/remote.hpp"

namespace kvhost::backup {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kSliceTime = std::chrono::seconds(30);
constexpr milliseconds kScheduleTick = std::chrono::seconds(30);
constexpr milliseconds kRecheckDelay = std::chrono::hours(1);
// It lets a waiting backup take the lock, or a removal by hand finish.
constexpr milliseconds kBriefPause{500};
// A missing file takes no time to check, but its repair does.
constexpr uint64_t kSliceRepairBytes = uint64_t{4} << 30;
constexpr std::size_t kShownFindings = 10;

std::string finding_text(const Status& failure, const SharedFile& shared) {
  KVHOST_INVARIANT(!shared.paths.empty(), "a file that no backup needs is reported");
  if (shared.paths.size() == 1) return failure.message() + " (needed as " + shared.paths[0] + ")";
  return failure.message() + " (needed from " + shared.paths.front() + " to " +
         shared.paths.back() + ")";
}

// Opens a checkpoint, and returns the path of each of its files by ListedFile::object().
Result<std::map<std::string, std::string>> open_repair_sources(NodeLink& link) {
  KVHOST_TRY_ASSIGN(const auto source,
                    link.command("backup-open", {{"name", "repair"}, {"wait_ms", 0}}));
  KVHOST_TRY_ASSIGN(const Listing listing, listing_from_json(source, "the node's answer"));
  std::map<std::string, std::string> paths;
  for (const ListedFile& file : listing.files) {
    paths[file.object()] = std::string(source.at("path").as_string()) + "/" + file.name;
  }
  return paths;
}

}  // namespace

Verifier::Verifier(VerifierSettings settings, NodeLink& link, Target& target,
                   const TargetState& state)
    : settings_(std::move(settings)), link_(link), target_(target), state_(state) {
  const auto gauge = [this](const char* name, const char* help) {
    return settings_.metrics.gauge(name, help, {"target"}).series({settings_.kind});
  };
  found_ = settings_.metrics
               .counter("kvhost_backup_corruptions_total",
                        "Corrupt or missing files that the backup service has found.", {"target"})
               .series({settings_.kind});
  corrupt_ = gauge("kvhost_backup_corrupt_files",
                   "Corrupt or missing files that the backup service has not repaired.");
  failing_ = gauge("kvhost_backup_verification_failing",
                   "1 if the verification cannot read the target or one of its files.");
  verified_ = gauge("kvhost_backup_last_verification_timestamp_seconds",
                    "The Unix time at which the last complete verification began, or 0.");
}

Verifier::~Verifier() {
  for (Series* const series : {&found_, &corrupt_, &failing_, &verified_}) series->retire();
}

void Verifier::start() {
  const auto loaded = VerificationRecord::load(state_.verification_path());
  VerificationRecord overdue;
  overdue.started_ms = 1;
  if (!loaded) settings_.log.warning(loaded.error().message() + "; the verification starts again");
  publish(loaded.value_or(overdue));
  if (settings_.interval.count() == 0) return;
  thread_ = std::thread([this] { detail::swallowed([this] { follow_schedule(); }); });
}

void Verifier::join() {
  if (thread_.joinable()) thread_.join();
}

void Verifier::follow_schedule() {
  auto next_recheck = steady_clock::now();
  for (milliseconds delay = kBriefPause; link_.wait(delay);) {
    const uint64_t now_ms = link_.now_ms();
    if (now_ms == 0 || !state_.is_marked()) continue;
    delay = std::clamp(settings_.interval, kBriefPause, kScheduleTick);
    const VerificationRecord known = record();
    if (known.started_ms == 0 && start_clock(now_ms)) continue;
    // A pass in the future shows that the clock was wrong, and must not postpone others.
    const milliseconds age(std::max(now_ms, known.started_ms) - std::min(now_ms, known.started_ms));
    const bool has_findings = !known.corrupt.empty() || !known.unreadable.empty();
    Scope scope = Scope::kNothing;
    if (known.pending.empty()) {
      scope = age >= settings_.interval ? Scope::kEverything : Scope::kFindings;
    }
    if (scope == Scope::kFindings && !has_failed() &&
        (!has_findings || steady_clock::now() < next_recheck))
      continue;
    if (run_slice(scope)) next_recheck = steady_clock::now() + kRecheckDelay;
  }
}

// The first pass is due one interval after the first backup.
Status Verifier::start_clock(uint64_t now_ms) {
  KVHOST_TRY_ASSIGN(const ScopedFd lock, state_.lock(link_));
  VerificationRecord next = record();
  if (next.started_ms == 0) next.started_ms = now_ms;
  save(next);
  return {};
}

Status Verifier::verify_now() {
  if (!state_.is_marked()) {
    return {StatusCode::CONFLICT, "this node has not made a backup to " + target_.place() + " yet"};
  }
  // The pass reports a target that cannot be listed.
  const auto names = target_.names();
  const bool was_empty = names && names->empty();
  KVHOST_TRY(run_slice(Scope::kEverything));
  while (!record().pending.empty()) {
    KVHOST_TRY(link_.wait(kBriefPause));
    KVHOST_TRY(run_slice(Scope::kNothing));
  }
  const VerificationRecord known = record();
  if (!known.corrupt.empty()) return {StatusCode::CORRUPTION, known.corrupt.begin()->second};
  if (!known.unreadable.empty()) return {StatusCode::IO_ERROR, known.unreadable.begin()->second};
  if (!was_empty) return {};
  return {StatusCode::CORRUPTION,
          "all backups in " + target_.place() + " are gone; run `kvctl service backup now`"};
}

Status Verifier::run_slice(Scope scope) {
  const Result<ScopedFd> lock = state_.lock(link_);
  Status status = lock.status();
  if (status) detail::kept(status, [&] { status = advance(scope); });
  status = status.with_context("cannot verify the backups in " + target_.place());
  if (link_.is_interrupted()) return status;
  if (!status) settings_.log.warning(status.message());
  const std::lock_guard guard(mutex_);
  failure_ = status;
  update_gauges();
  return status;
}

Status Verifier::advance(Scope scope) {
  KVHOST_TRY_ASSIGN(Items items, list_items());
  VerificationRecord next = record();
  const bool is_in_pass =
      scope == Scope::kEverything || !next.pending.empty() || !next.unreadable.empty();
  if (scope == Scope::kEverything) {
    next.started_ms = link_.now_ms();
    for (const auto& item : items) next.pending.insert(item.first);
  }
  if (scope != Scope::kNothing) {
    // The pass has missed the files that only an unreadable list names.
    for (const auto& [id, item] : items) {
      const auto was_hidden = [&](const std::string& path) {
        return next.unreadable.contains(path.substr(0, path.find('/')) + "/BACKUP");
      };
      if (std::ranges::all_of(item.shared.paths, was_hidden)) next.pending.insert(id);
    }
    for (const auto& finding : next.corrupt) next.pending.insert(finding.first);
    for (const auto& finding : next.unreadable) next.pending.insert(finding.first);
  }
  KVHOST_TRY_ASSIGN(const Failures failures, check_pending(items, next));
  if (note_findings(failures, items, next)) {
    // If the repair is interrupted, the next backup must still know the findings.
    save(next);
    KVHOST_TRY(repair(failures, items, next));
  }
  if (is_in_pass && next.pending.empty() && next.unreadable.empty())
    next.verified_ms = next.started_ms;
  save(next);
  return {};
}

Result<Verifier::Items> Verifier::list_items() {
  KVHOST_TRY_ASSIGN(const Listings listings, target_.listings());
  Items items;
  for (const auto& [name, listing] : listings) {
    if (!listing) {
      // A copy of a local backup on a remote shares nothing.
      if (listing.error().code() == StatusCode::INVALID_ARGUMENT) continue;
      items[name + "/BACKUP"] = {{{}, {}, {name + "/BACKUP"}}, listing.error()};
      continue;
    }
    for (const ListedFile& file : listing->files) {
      SharedFile& shared = items[content_id(listing->pool, file)].shared;
      shared.pool = listing->pool;
      shared.file = file;
      shared.paths.push_back(name + "/" + file.name);
    }
  }
  return items;
}

// A file that no backup needs is not a fault.
Status Verifier::check(const Items& items, const std::string& id) {
  const auto found = items.find(id);
  if (found == items.end()) return {};
  return found->second.list ? target_.check(found->second.shared) : found->second.list;
}

// Checks one slice of the pending files, and forgets the findings that no longer hold.
Result<Verifier::Failures> Verifier::check_pending(Items& items, VerificationRecord& record) {
  std::vector<std::string> checked;
  Failures failures;
  const auto end = steady_clock::now() + kSliceTime;
  for (uint64_t bad_bytes = 0;
       !record.pending.empty() && bad_bytes < kSliceRepairBytes && steady_clock::now() < end;) {
    const std::string id = *record.pending.begin();
    const Status status = link_.precedence().run_yielding([&] { return check(items, id); });
    KVHOST_TRY(link_.wait({}));
    // The file stays pending.
    if (link_.precedence().is_claimed()) break;
    checked.push_back(id);
    record.pending.erase(id);
    if (status) continue;
    failures[id] = status;
    bad_bytes += items.at(id).shared.file.bytes;
  }
  if (!failures.empty()) KVHOST_TRY(confirm(failures, items));
  // A list that cannot be read may still need a file that seems to be unused.
  const bool knows_all = std::ranges::all_of(items, [](const auto& item) {
    return item.second.list || item.second.list.code() == StatusCode::CORRUPTION;
  });
  for (const std::string& id : checked) {
    if (failures.contains(id)) continue;
    if (knows_all || items.contains(id)) record.corrupt.erase(id);
    record.unreadable.erase(id);
  }
  return failures;
}

// Applies rule 2, and updates `items`.
Status Verifier::confirm(Failures& failures, Items& items) {
  KVHOST_TRY(link_.wait(kBriefPause));
  KVHOST_TRY_ASSIGN(items, list_items());
  for (auto& [id, failure] : failures) {
    const Status again = check(items, id);
    if (again.code() != StatusCode::CORRUPTION || failure.code() == StatusCode::CORRUPTION)
      failure = again;
    KVHOST_TRY(link_.wait({}));
  }
  KVHOST_TRY_ASSIGN(items, list_items());
  std::erase_if(failures,
                [&](const auto& one) { return one.second || !items.contains(one.first); });
  return {};
}

// Returns whether one of the failures is corruption.
bool Verifier::note_findings(const Failures& failures, const Items& items,
                             VerificationRecord& record) {
  bool has_corruption = false;
  for (const auto& [id, failure] : failures) {
    const std::string text = finding_text(failure, items.at(id).shared);
    if (failure.code() != StatusCode::CORRUPTION) {
      settings_.log.warning(record.unreadable[id] = "cannot verify a backup: " + text);
      continue;
    }
    has_corruption = true;
    record.unreadable.erase(id);
    if (!record.corrupt.emplace(id, "a backup is corrupt: " + text).second) continue;
    found_.add();
    settings_.log.error(record.corrupt.at(id));
  }
  return has_corruption;
}

Status Verifier::repair(const Failures& failures, const Items& items, VerificationRecord& record) {
  // Without the node's files, another backup may still have an intact copy.
  auto sources = open_repair_sources(link_);
  for (const auto& [id, failure] : failures) {
    if (failure.code() != StatusCode::CORRUPTION) continue;
    KVHOST_INVARIANT(record.corrupt.contains(id), "a file is repaired without being reported");
    const auto& [shared, list] = items.at(id);
    const std::string source = sources ? (*sources)[shared.file.object()] : std::string();
    const Status repaired = list ? target_.repair(shared, source) : no_intact_copy();
    // The end of the session closes the checkpoint.
    KVHOST_TRY(link_.wait({}));
    const std::string text = finding_text(failure, shared);
    if (repaired) {
      record.corrupt.erase(id);
      ++record.repaired_files;
      record.last_repair = text;
      settings_.log.warning("repaired a backup: " + text);
    } else {
      const Status& cause = sources ? repaired : sources.error();
      record.corrupt[id] = cause.with_context("cannot repair a backup: " + text).message();
      settings_.log.error(record.corrupt[id]);
    }
  }
  static_cast<void>(link_.command("backup-close"));
  return {};
}

// A full disk must not stop the verification, so the record in memory prevails.
void Verifier::save(const VerificationRecord& record) {
  if (const Status saved = record.save(state_.verification_path()); !saved) {
    settings_.log.warning("cannot save the progress of the verification: " + saved.message());
  }
  publish(record);
}

void Verifier::publish(const VerificationRecord& record) {
  const std::lock_guard lock(mutex_);
  record_ = record;
  update_gauges();
}

void Verifier::update_gauges() const {
  corrupt_.set(static_cast<double>(record_.corrupt.size()));
  failing_.set(failure_ && record_.unreadable.empty() ? 0 : 1);
  verified_.set(static_cast<double>(record_.verified_ms) / 1000);
}

VerificationRecord Verifier::record() const {
  const std::lock_guard lock(mutex_);
  return record_;
}

bool Verifier::has_failed() const {
  const std::lock_guard lock(mutex_);
  return !failure_;
}

std::set<std::string> Verifier::corrupt_files() const {
  const std::lock_guard lock(mutex_);
  std::set<std::string> ids;
  for (const auto& finding : record_.corrupt) ids.insert(finding.first);
  return ids;
}

boost::json::object Verifier::describe(boost::json::array& problems) const {
  const std::lock_guard lock(mutex_);
  if (!failure_) problems.emplace_back(failure_.message());
  std::size_t count = 0;
  for (const auto* const findings : {&record_.corrupt, &record_.unreadable}) {
    for (const auto& finding : *findings) {
      if (++count <= kShownFindings) problems.emplace_back(finding.second);
    }
  }
  if (record_.verified_ms == 0 && record_.pending.empty() && count == 0) return {};
  boost::json::object progress{{"verified_at_ms", record_.verified_ms},
                               {"pending_files", record_.pending.size()},
                               {"corrupt_files", record_.corrupt.size()},
                               {"unreadable_files", record_.unreadable.size()},
                               {"repaired_files", record_.repaired_files}};
  if (!record_.last_repair.empty()) progress["last_repair"] = record_.last_repair;
  return progress;
}

}  // namespace kvhost::backup
