#include "kvhost/health/table_checks.hpp"

#include <algorithm>
#include <vector>

#include "kvhost/engine/state_directory.hpp"

namespace kvhost::host {

void TableChecks::look() {
  const std::vector<std::string> paths = node_.take_corrupt_tables();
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
