// Reads pages for the watchers that need the disk, so that the dispatcher never waits for it. A
// watcher needs the disk when it is behind the history in memory, or wants previous values.
//
// Threads:   the dispatcher's thread calls it. A thread of its own starts with the first request,
//            and interrupts the history's wait() when a page is ready.
// Lifetime:  borrows the source.
// Errors:    in LoadedPage::status.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "watch/change_source.hpp"
#include "watch/previous_values.hpp"
#include "watch/watcher.hpp"

namespace kvhost::host {

struct LoadedPage {
  std::shared_ptr<Watcher> watcher;
  uint64_t position = 0;  // the page follows this version
  Status status{};
  // It has only the changes that concern the watcher.
  engine::ChangeHistory::Page page{};
  PreviousValues previous{};
};

class PageLoader {
 public:
  // The previous values of one batch may have `max_previous_bytes` in total.
  PageLoader(const ChangeSource& source, uint64_t max_previous_bytes)
      : source_(source), max_previous_bytes_(max_previous_bytes) {}
  ~PageLoader();
  PageLoader(const PageLoader&) = delete;
  PageLoader& operator=(const PageLoader&) = delete;

  void request(const std::shared_ptr<Watcher>& watcher, uint64_t position);
  std::vector<LoadedPage> take_loaded();

 private:
  void run();
  Status load(LoadedPage& job) const;

  const ChangeSource& source_;
  const uint64_t max_previous_bytes_;
  std::thread thread_;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<LoadedPage> jobs_;  // the loaded ones come first
  std::size_t loaded_ = 0;
  bool is_stopping_ = false;
};

}  // namespace kvhost::host
