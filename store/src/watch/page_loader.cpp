#include "watch/page_loader.hpp"

#include <pthread.h>

#include <algorithm>
#include <string>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/size_text.hpp"
#include "watch/visible_changes.hpp"

namespace kvhost::host {
namespace {

// The loader pauses while this many pages wait for the dispatcher, which bounds their memory.
constexpr std::size_t kMostLoadedPages = 4;
// It passes over this many pages without a match before the next watcher gets a turn.
constexpr int kMostSkippedPages = 32;
// A page ends with the batch in which its previous values exceed this size.
constexpr uint64_t kPreviousBytesPerPage = 256 << 10;

}  // namespace

PageLoader::~PageLoader() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void PageLoader::request(const std::shared_ptr<Watcher>& watcher, uint64_t position) {
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
  const std::lock_guard lock(mutex_);
  jobs_.push_back({watcher, position});
  changed_.notify_one();
}

std::vector<LoadedPage> PageLoader::take_loaded() {
  std::vector<LoadedPage> pages;
  if (!thread_.joinable()) return pages;
  const std::lock_guard lock(mutex_);
  pages.reserve(loaded_);
  for (; loaded_ > 0; --loaded_) {
    pages.push_back(std::move(jobs_.front()));
    jobs_.pop_front();
  }
  changed_.notify_one();
  return pages;
}

void PageLoader::run() {
  ::pthread_setname_np(::pthread_self(), "kvhost-history");
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] {
      return is_stopping_ || loaded_ < std::min(jobs_.size(), kMostLoadedPages);
    });
    if (is_stopping_) return;
    // A deque keeps this reference valid while other jobs come and go at its ends.
    LoadedPage& job = jobs_[loaded_];
    lock.unlock();
    job.status = {StatusCode::OUT_OF_MEMORY, {}};
    detail::swallowed([&] { job.status = load(job); });
    lock.lock();
    ++loaded_;
    source_.memory().interrupt();
  }
}

Status PageLoader::load(LoadedPage& job) const {
  const Watcher& watcher = *job.watcher;
  uint64_t position = job.position;
  for (int skipped = 0; skipped < kMostSkippedPages && !watcher.is_closed(); ++skipped) {
    KVHOST_TRY(read_visible_changes(source_, position, job.page, /*may_block=*/true));
    std::erase_if(job.page.changes,
                  [&](const engine::Change& change) { return !watcher.concerns(change); });
    if (!job.page.changes.empty() || job.page.version == position) break;
    position = job.page.version;
  }
  return watcher.options.wants_previous ? load_previous(job) : Status();
}

Status PageLoader::load_previous(LoadedPage& job) const {
  std::vector<engine::Change>& changes = job.page.changes;
  uint64_t bytes = 0;
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const engine::Change& change = changes[i];
    if (bytes >= kPreviousBytesPerPage && changes[i - 1].batch_version != change.batch_version) {
      job.page.version = changes[i - 1].batch_version;
      changes.resize(i);
      break;
    }
    engine::GetResult& previous = job.previous.emplace_back();
    if (change.type == engine::OpType::kDeleteRange) continue;
    const auto before = source_.engine().snapshot_before(change.version);
    if (!before) {
      job.page.version = floor_version_of(before.error());
      return before.error();
    }
    KVHOST_TRY_ASSIGN(previous, source_.engine().get({before->get()}, change.space, change.key));
    bytes += previous.value.view().size();
    if (bytes > kPreviousBytesPerPage + max_previous_bytes_) {
      return {StatusCode::TOO_LARGE,
              "the values that the batch at version " + std::to_string(change.batch_version) +
                  " replaced exceed " + exact_size_text(max_previous_bytes_) +
                  "; watch a smaller range, or without previous values"};
    }
  }
  return {};
}

}  // namespace kvhost::host
