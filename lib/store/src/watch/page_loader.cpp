#include "watch/page_loader.hpp"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "watch/visible_changes.hpp"

namespace kvhost::host {
namespace {

// The loader pauses while this many pages wait for the dispatcher, which bounds their memory.
constexpr std::size_t kMostLoadedPages = 4;
// It passes over this many pages without a match before the next watcher gets a turn.
constexpr int kMostSkippedPages = 32;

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
  return load_previous_values(source_.engine(), watcher, max_previous_bytes_, job.page,
                              job.previous);
}

}  // namespace kvhost::host
