#include "kvhost/health/table_checks.hpp"

#include <pthread.h>

#include <algorithm>
#include <vector>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/engine/disk_faults.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::host {

void TableChecks::look() {
  const std::vector<std::string> paths = engine::take_corrupt_tables();
  if (paths.empty()) return;
  support::CheckedLock lock(mutex_);
  const uint64_t installs = installs_;
  lock.unlock();
  // The other tables belong to a replaced database, or to one that is being received.
  const std::string folder =
      engine::active_state_directory(files_, data_dir_).value_or(data_dir_) + "/tables/";
  const auto own = std::ranges::find_if(
      paths, [&](const std::string& path) { return path.starts_with(folder); });
  lock.lock();
  if (own == paths.end() || installs != installs_ || !corrupt_table_.empty()) return;
  corrupt_table_ = *own;
  log_.log(engine::LogLevel::kError, "the table " + *own + " is corrupt; see `kvctl doctor`");
}

void TableChecks::scrub() {
  if (is_scrubbing_.exchange(true)) return;
  scrubber_ = std::jthread([this] {
    ::pthread_setname_np(::pthread_self(), "kvhost-scrub");
    detail::swallowed([this] {
      const auto report = engine_.scrub({});
      if (!report) return;  // An operator's scrub runs, or the node stops.
      log_.log(report->damage.empty() ? engine::LogLevel::kInfo : engine::LogLevel::kError,
               "the scheduled scrub has read " + count_text(report->tables, "table") +
                   ", and found " + std::to_string(report->damage.size()) + " corrupt");
    });
    is_scrubbing_ = false;
  });
}

void TableChecks::installed() {
  const support::CheckedLock lock(mutex_);
  ++installs_;
  if (!corrupt_table_.empty()) ++rebuilds_;
  corrupt_table_.clear();
}

std::string TableChecks::corrupt_table() const {
  const support::CheckedLock lock(mutex_);
  return corrupt_table_;
}

uint64_t TableChecks::rebuilds() const {
  const support::CheckedLock lock(mutex_);
  return rebuilds_;
}

}  // namespace kvhost::host
