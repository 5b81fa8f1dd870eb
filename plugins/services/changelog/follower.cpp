#include "follower.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <future>
#include <memory>
#include <utility>

namespace kvhost::changelog {
namespace {

constexpr uint64_t kCreditBytes = 4 << 20;
// Syncs compete with the WAL for the disk.
constexpr std::chrono::milliseconds kCommitInterval{250};
constexpr std::string_view kMoreEnding = ",\"more\":true}\n";

// Closes the session with its snapshot and cursors.
struct SessionCloser {
  ~SessionCloser() { store.close_session(session); }
  Store store;
  uint64_t session;
};

}  // namespace

Follower::Follower(const Context& context, Store store, Settings settings)
    : store_(store),
      settings_(std::move(settings)),
      log_(context.log()),
      position_gauge_(
          context.metrics()
              .gauge("kvhost_changelog_version",
                     "The version up to which the changelog's files are complete and synced.")
              .series()),
      gaps_(
          context.metrics()
              .counter("kvhost_changelog_gaps_total", "Gap records that the changelog has written.")
              .series()) {}

void Follower::notify() {
  const std::lock_guard lock(mutex_);
  is_notified_ = true;
  changed_.notify_all();
}

void Follower::drain() {
  is_draining_ = true;
  notify();
}

void Follower::wait(std::chrono::milliseconds time) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, time, [this] { return std::exchange(is_notified_, false); });
}

Status Follower::run() {
  ChangeFiles files(settings_);
  const Status opened = files.open();
  found_position_ = files.position();
  KVHOST_TRY(opened);
  Call call;
  KVHOST_TRY_ASSIGN(call.session, store_.open_session("changelog", {}));
  const SessionCloser closer{store_, call.session};
  call.space = settings_.space;
  call.read_level = ReadLevel::kLocal;
  // A position ahead of the store means that older data was restored.
  KVHOST_TRY_ASSIGN(const uint64_t newest, newest_version(call, files.position().value_or(0)));
  if (files.position() && *files.position() <= newest) {
    Status ended = follow(files, call);
    if (ended.code() != StatusCode::COMPACTED) return ended;
  }
  KVHOST_TRY(write_listing(files, call));
  return follow(files, call);
}

bool Follower::is_locked_by_original() const {
  boost::system::error_code ignored;  // the member is then missing
  const auto status = boost::json::parse(store_.info("status").value_or(""), ignored);
  const auto* const first = status.find_pointer("/database/first_version", ignored);
  return first != nullptr && found_position_ && *found_position_ + 1 < first->to_number<uint64_t>();
}

// After a crash, a member is behind its own position until its cluster has committed the log again.
Result<uint64_t> Follower::newest_version(Call call, uint64_t position) {
  KVHOST_TRY_ASSIGN(const uint64_t local, list_prefix(call, settings_.prefixes.front(), nullptr));
  if (local >= position) return local;
  if (is_draining_) return Status(StatusCode::DRAINING, "the service is stopping");
  call.read_level = ReadLevel::kDefault;
  Result<uint64_t> current = list_prefix(call, settings_.prefixes.front(), nullptr);
  if (current) return current;
  return Status(StatusCode::STARTING, current.error().message());
}

Status Follower::commit(ChangeFiles& files, uint64_t version) {
  if (files.position() != version) KVHOST_TRY(files.commit(version));
  position_ = version;
  position_gauge_.set(static_cast<double>(version));
  return {};
}

// One watch covers all prefixes, so that their events stay in order.
Status Follower::follow(ChangeFiles& files, Call call) {
  uint64_t version = files.position().value_or(0);
  const std::optional<std::string> end = prefix_end(settings_.prefixes.back());
  BufferedWatch watch(
      store_, [this](const EventView& event, std::string& out) { encode(event, out); },
      [this] { notify(); });
  KVHOST_TRY(watch.open(call, {{settings_.prefixes.front(), end}, version, kCreditBytes}));
  for (std::chrono::steady_clock::time_point next_commit;; wait(kCommitInterval)) {
    if (is_draining_) watch.drain();
    const BufferedWatch::Taken taken = watch.take();
    watch.add_credit(taken.cost);
    KVHOST_TRY(files.append(taken.bytes));
    const StatusCode code = taken.end.code();
    if (code != StatusCode::COMPACTED && code != StatusCode::OVERLOADED)
      version = std::max(version, taken.version);
    const auto now = std::chrono::steady_clock::now();
    if (taken.end.is_ok() && now < next_commit) continue;
    KVHOST_TRY(commit(files, version));
    KVHOST_TRY(taken.end);
    next_commit = now + kCommitInterval;
  }
}

void Follower::encode(const EventView& event, std::string& out) const {
  if (event.type == EventType::kBegin || event.type == EventType::kProgress) return;
  for (const std::string& prefix : settings_.prefixes) {
    EventView part = event;
    part.is_last_of_batch = false;
    std::optional<std::string> end;
    if (event.type == EventType::kDeleteRange) {
      end = prefix_end(prefix);
      part.key = std::max<std::string_view>(event.key, prefix);
      if (end && (!event.has_end || *end < event.value)) part.value = *end;
      part.has_end = event.has_end || end;
      if (part.has_end && part.value <= part.key) continue;
    } else if (!event.key.starts_with(prefix)) {
      continue;
    }
    append_event_json(out, part);
    out += '\n';
  }
  // The last event of a batch may lie between the prefixes.
  if (event.is_last_of_batch && out.ends_with(kMoreEnding)) {
    out.replace(out.size() - kMoreEnding.size(), kMoreEnding.size(), "}\n");
  }
}

Status Follower::write_listing(ChangeFiles& files, Call call) {
  if (is_draining_) return {StatusCode::DRAINING, "the service is stopping"};
  KVHOST_TRY_ASSIGN(call.snapshot, store_.open_snapshot(call));
  KVHOST_TRY_ASSIGN(const uint64_t version, list_prefix(call, settings_.prefixes.front(), nullptr));
  const std::string ending = R"(,"version":)" + std::to_string(version) + "}\n";
  if (!files.is_new()) {
    log_.warning(
        "the changelog cannot continue from its position, so it writes a gap record and a full "
        "listing");
    gaps_.add();
    // After a crash, the listing must start again.
    KVHOST_TRY(files.commit(std::nullopt));
    KVHOST_TRY(files.append(R"({"type":"gap")" + ending));
  }
  for (const std::string& prefix : settings_.prefixes)
    KVHOST_TRY(list_prefix(call, prefix, &files).status());
  store_.close_snapshot(call.session, call.snapshot);
  if (!files.is_new()) KVHOST_TRY(files.append(R"({"type":"listing_end")" + ending));
  return commit(files, version);
}

// Returns the version of the state that it read. Without `files`, it reads only one key.
Result<uint64_t> Follower::list_prefix(const Call& call, const std::string& prefix,
                                       ChangeFiles* files) {
  const std::optional<std::string> end = prefix_end(prefix);
  KVHOST_TRY_ASSIGN(const uint64_t cursor,
                    store_.open_cursor(call, {prefix, end, false, files == nullptr}));
  std::string lines;
  const auto add_row = [&lines](const EntryView& row) {
    append_event_json(lines, {EventType::kPut, row.key, row.value, row.version, row.expires_at_ms});
    lines.insert(lines.size() - 1, R"(,"listing":true)") += '\n';
  };
  do {
    if (files != nullptr && is_draining_)
      return Status(StatusCode::DRAINING, "the service is stopping");
    lines.clear();
    const auto done = std::make_shared<std::promise<Status>>();
    store_.next_rows(call, cursor, files == nullptr ? 1 : 1000, 1 << 20, add_row,
                     [done](Status status) { done->set_value(std::move(status)); });
    KVHOST_TRY(done->get_future().get());
    if (files != nullptr) KVHOST_TRY(files->append(lines));
  } while (files != nullptr && !lines.empty());
  const uint64_t version = store_.cursor_version(call.session, cursor);
  store_.close_cursor(call.session, cursor);
  return version;
}

}  // namespace kvhost::changelog
