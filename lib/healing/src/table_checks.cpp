#include "kvhost/healing/table_checks.hpp"

#include <algorithm>
#include <vector>

#include "kvhost/engine/corruption.hpp"
#include "kvhost/engine/state_directory.hpp"

namespace kvhost::host {
namespace {

constexpr int64_t kLastingErrorMs = 10'000;
constexpr int64_t kRetryMs = 1'000;
constexpr std::size_t kMostSuspects = 64;

}  // namespace

bool TableChecks::step() {
  const std::vector<std::string> paths = node_.take_corrupt_tables();
  detail::MutexLock lock(mutex_);
  // A checkpoint or a backup has links to the tables under the same names.
  for (const std::string& path : paths) {
    if (suspects_.size() < kMostSuspects) suspects_.try_emplace(path.substr(path.rfind('/') + 1));
  }
  const std::string name = next_to_read();
  lock.unlock();
  if (name.empty()) return false;
  const Status read = node_.check_table(name);
  const std::string folder = engine::active_state_directory(files_, data_dir_).value_or(data_dir_);
  lock.lock();
  conclude(name, folder + "/tables/" + name, read);
  return true;
}

// A scrub may have passed the table before it went bad, so a clean one only has it read again.
bool TableChecks::is_marked(const Suspect& suspect) const {
  const engine::LastScrub scrub = node_.last_scrub();
  return !suspect.marked_path.empty() &&
         !(scrub.is_clean && scrub.number != suspect.marked_after_scrub);
}

std::string TableChecks::next_to_read() {
  const int64_t now_ms = node_.steady_ms();
  for (const auto& [name, suspect] : suspects_) {
    const bool waits =
        is_marked(suspect) ? suspect.backoff.waits(now_ms) : now_ms - suspect.read_ms < kRetryMs;
    if (!waits) return name;
  }
  return {};
}

void TableChecks::conclude(const std::string& name, const std::string& path, const Status& read) {
  const auto found = suspects_.find(name);
  if (found == suspects_.end()) return;  // A checkpoint was installed meanwhile.
  Suspect& suspect = found->second;
  const int64_t now_ms = suspect.read_ms = node_.steady_ms();
  if (read) {
    if (!suspect.marked_path.empty()) {
      log_.log(engine::LogLevel::kInfo, "the table " + path + " is readable again, or was deleted");
    }
    suspects_.erase(found);
    return;
  }
  const int64_t since_ms = suspect.fails_since_ms.value_or(now_ms);
  if (read.code() == StatusCode::IO_ERROR) suspect.fails_since_ms = since_ms;
  const bool lasts = read.code() == StatusCode::IO_ERROR && now_ms - since_ms >= kLastingErrorMs;
  if (!engine::is_corruption(read) && !lasts) return;
  if (std::exchange(suspect.marked_path, path).empty()) {
    log_.log(engine::LogLevel::kError, "the table " + path + " is corrupt; see `kvctl doctor`");
  }
  suspect.marked_after_scrub = node_.last_scrub().number;
  suspect.backoff.fail(now_ms);
}

void TableChecks::installed() {
  const bool was_corrupt = !corrupt_table().empty();
  const detail::MutexLock lock(mutex_);
  if (was_corrupt) ++rebuilds_;
  suspects_.clear();
}

std::string TableChecks::corrupt_table() const {
  const detail::MutexLock lock(mutex_);
  for (const auto& [name, suspect] : suspects_) {
    if (is_marked(suspect)) return suspect.marked_path;
  }
  return {};
}

uint64_t TableChecks::rebuilds() const {
  const detail::MutexLock lock(mutex_);
  return rebuilds_;
}

}  // namespace kvhost::host
