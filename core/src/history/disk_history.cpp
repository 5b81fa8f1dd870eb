#include "history/disk_history.hpp"

#include <algorithm>
#include <memory>
#include <new>
#include <utility>

#include "base/thread_name.hpp"
#include "file/file_tree.hpp"
#include "history/history_page.hpp"
#include "kvhost/detail/library_thread.hpp"
#include "kvhost/engine/corruption.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::engine {
namespace {

constexpr std::chrono::milliseconds kRoundInterval{100};
constexpr std::chrono::milliseconds kLongestOpenTime{60'000};
constexpr uint64_t kLargestFileBytes = uint64_t{64} << 20;
constexpr std::string_view kMissedWrites =
    "the database has writes that the history's files lack, and its log does not have them either";
constexpr std::string_view kDroppedWrites = "its files were written too slowly, or memory ran out";

HistoryFile empty_file_at(const DiskHistory::State& state) {
  return empty_history_file(state.identity.incarnation(), state.last_write, state.version,
                            state.time_ms);
}

std::chrono::milliseconds close_interval(std::chrono::milliseconds retention) {
  return std::min(kLongestOpenTime, retention / 4);
}

}  // namespace

DiskHistory::DiskHistory(const Dependencies& dependencies, const HistorySettings& settings,
                         std::string path)
    : with_(dependencies),
      settings_(settings),
      queue_(settings.queue_bytes, settings.patience),
      directory_(with_.files, with_.logger, std::move(path), with_.sync_log, settings.key) {}

Status DiskHistory::start(const State& flushed, uint64_t floor) {
  const MutexLock lock(mutex_);
  KVHOST_TRY(directory_.recover(flushed.identity, floor, empty_file_at(flushed)));
  replayed_ = directory_.open_file().last;
  publish_state();
  thread_ = kvhost::detail::library_thread([this] { run(); });
  return {};
}

void DiskHistory::replay(std::string_view batch, uint64_t previous, uint64_t previous_ms) {
  if (last_sequence_of(batch) <= replayed_) return;
  if (previous != replayed_) {
    const MutexLock lock(mutex_);
    directory_.skip_to(previous, previous_ms, kMissedWrites);
  }
  while (!queue_.wait_for_space(kRoundInterval)) continue;
  queue_.append({&batch, 1});
  replayed_ = last_sequence_of(batch);
}

Status DiskHistory::resume(const State& present) {
  const MutexLock lock(mutex_);
  write_queued();
  KVHOST_TRY(directory_.cut(empty_file_at(present)));
  directory_.begin({present.identity.id, empty_file_at(present)}, with_.log_time_ms(),
                   kMissedWrites);
  // A replay could not distinguish this jump from one that has lost no write.
  directory_.sync();
  has_resumed_ = true;
  publish_state();
  return {};
}

void DiskHistory::follow(const DatabaseIdentity& identity, uint64_t version) {
  const MutexLock lock(mutex_);
  write_queued();
  HistoryFile next = successor_of(directory_.open_file());
  next.incarnation = identity.incarnation();
  next.start = version;
  directory_.begin({identity.id, next}, with_.log_time_ms(), {});
  directory_.sync();
  publish_state();
}

Status DiskHistory::set_key(KeyId key) {
  const MutexLock lock(mutex_);
  write_queued();
  KVHOST_TRY(directory_.set_key(key));
  publish_state();
  return {};
}

void DiskHistory::stop() {
  if (!thread_.joinable()) return;
  queue_.stop();
  thread_.join();
  const MutexLock lock(mutex_);
  write_queued();
  static_cast<void>(directory_.close_file());
  directory_.sync();
}

void DiskHistory::wait_until_synced() {
  if (queue_.wait_until_synced()) return;
  with_.logger.log(LogLevel::kWarning,
                   "flushing without the history's sync, which is overdue; a crash would now leave "
                   "a gap in the history");
}

void DiskHistory::run() {
  set_thread_name("kv-history");
  while (const auto round = queue_.begin_round(kRoundInterval)) {
    try {
      const MutexLock lock(mutex_);
      write_queued();
      if (round->must_sync) directory_.sync();
      close_when_due();
      if (has_resumed_) trim();
      publish_state();
    } catch (const std::bad_alloc&) {
      continue;
    }
    queue_.end_round(*round);
  }
}

void DiskHistory::write_queued() {
  const HistoryQueue::Work work = queue_.take();
  try {
    if (work.gap) directory_.skip_to(work.gap->version, work.gap->time_ms, kDroppedWrites);
    for (const std::string& page : work.pages) {
      if (directory_.open_file().is_empty()) open_since_ns_ = with_.clock.monotonic_ns();
      directory_.add_page(page);
      if (directory_.open_file().bytes >= std::min(kLargestFileBytes, settings_.max_bytes / 8)) {
        static_cast<void>(directory_.close_file());
      }
    }
  } catch (const std::bad_alloc&) {
    directory_.abandon_open_file();
    queue_.lose(work);
    throw;
  }
  queue_.release(work);
}

void DiskHistory::close_when_due() {
  const std::chrono::nanoseconds open_time(with_.clock.monotonic_ns() - open_since_ns_);
  if (open_time < close_interval(retention())) return;
  // The engine reports a failed sync of its log, and a later round tries again.
  static_cast<void>(directory_.close_file());
}

void DiskHistory::trim() {
  const HistoryChain& chain = directory_.chain();
  const uint64_t now_ms = with_.log_time_ms();
  const auto retention_ms = static_cast<uint64_t>(retention().count());
  while (const HistoryFile* oldest = chain.oldest()) {
    if (oldest->last_ms + retention_ms > now_ms && chain.bytes() <= settings_.max_bytes) break;
    directory_.discard(*oldest);
  }
  // The floor also pins tables, so even a small history may hold much of the disk.
  while (chain.oldest() != nullptr || !directory_.open_file().is_empty()) {
    const Result<uint64_t> free = with_.files.free_bytes(parent_directory(directory_.path()));
    if (!free || *free >= settings_.low_space_bytes) return;
    directory_.discard(
        chain.oldest() != nullptr ? *chain.oldest() : directory_.open_file(),
        "less than " + rounded_size_text(settings_.low_space_bytes) + " of the disk is free");
  }
}

void DiskHistory::publish_state() {
  const HistoryChain& chain = directory_.chain();
  const MutexLock lock(statistics_mutex_);
  statistics_ = {true,         chain.first().start, chain.first().after_ms,
                 chain.size(), chain.bytes(),       directory_.gaps()};
  floor_ = chain.first().after;
}

HistoryStatistics DiskHistory::statistics() const {
  const MutexLock lock(statistics_mutex_);
  return statistics_;
}

Result<ClosedHistory> DiskHistory::closed_files(bool up_to_now) {
  const MutexLock lock(mutex_);
  if (up_to_now) {
    write_queued();
    KVHOST_TRY(directory_.close_file());
    publish_state();
  }
  return ClosedHistory{directory_.path(), directory_.chain().closed(), directory_.open_file(),
                       close_interval(retention())};
}

Result<DiskHistory::Point> DiskHistory::scan(Result<HistoryReader>& reader, const HistoryFile& file,
                                             Moment moment,
                                             const std::function<bool(std::string_view)>& take) {
  const auto read_on = [&]() -> Result<Point> {
    KVHOST_TRY(reader.status());
    Point last{reader->position().after, reader->position().after_ms};
    while (last.version < file.last) {
      KVHOST_TRY_ASSIGN(std::string_view page, reader->next_page());
      while (!page.empty()) {
        const std::string_view batch = take_batch(page);
        if (!take(batch)) return last;
        last = {last_sequence_of(batch), time_of(batch)};
      }
    }
    return last;
  };
  Result<Point> reached = read_on();
  if (reached) return reached;
  const Status& failure = reached.error();
  const MutexLock lock(mutex_);
  // Meanwhile the file may have been closed or trimmed.
  if (const auto now = directory_.chain().find(Moment::of_version(file.start + 1))) {
    if (!is_corruption(failure) && !directory_.is_missing((*now)->file)) return reached;
    directory_.discard((*now)->file, failure.message());
  }
  publish_state();
  const HistoryStatistics floor = statistics();
  const Status refusal = below_floor_error(moment, floor.floor_version, floor.floor_ms);
  return refusal.with_message(refusal.message() +
                              ", because a history file cannot be read: " + failure.message());
}

Result<DiskHistory::Point> DiskHistory::resolve(Moment moment, uint64_t visible) {
  MutexLock lock(mutex_);
  write_queued();
  // A low disk has no closed files, and the next round would drop the state that this call finds.
  if (directory_.chain().oldest() == nullptr) {
    trim();
    publish_state();
  }
  KVHOST_TRY_ASSIGN(HistoryChain::Entry* const entry, directory_.chain().find(moment));
  const HistoryFile file = entry->file;
  if (file.is_empty() || moment.value >= (moment.is_time() ? file.last_ms : file.last)) {
    return Point{std::min(file.last, visible), file.is_empty() ? file.after_ms : file.last_ms};
  }
  const auto is_included = [moment](std::string_view batch) {
    return (moment.is_time() ? time_of(batch) : last_sequence_of(batch)) <= moment.value;
  };
  Result<HistoryReader> reader = directory_.open_at(*entry, moment);
  lock.unlock();
  KVHOST_TRY_ASSIGN(const Point last, scan(reader, file, moment, is_included));
  return Point{std::min(last.version, visible), last.time_ms};
}

Status DiskHistory::read(uint64_t version, uint64_t visible, ChangeHistory::Page& page) {
  page = {{}, version, nullptr, page.keeps_whole_batches};
  MutexLock lock(mutex_);
  write_queued();
  KVHOST_TRY_ASSIGN(HistoryChain::Entry* const entry, directory_.chain().find_next_write(version));
  const HistoryFile file = entry->file;
  if (file.last <= version) {
    page.version = std::max(version, std::min(file.end(), visible));
    return {};
  }
  const auto bytes = std::make_shared<std::string>();
  const auto collect = [&](std::string_view batch) {
    if (last_sequence_of(batch) > visible) return false;
    if (last_sequence_of(batch) <= version) return true;
    if (!bytes->empty() && bytes->size() + batch.size() > kHistoryPageBytes) return false;
    append_fixed32(*bytes, static_cast<uint32_t>(batch.size()));
    bytes->append(batch);
    return true;
  };
  const Moment moment = Moment::of_version(version);
  Result<HistoryReader> reader = directory_.open_at(*entry, moment);
  lock.unlock();
  KVHOST_TRY(scan(reader, file, moment, collect).status());
  decode_changes(*bytes, page);
  page.pin = bytes;
  return {};
}

}  // namespace kvhost::engine
