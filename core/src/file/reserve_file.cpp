#include "file/reserve_file.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <random>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/mutex.hpp"
#include "file/file_tree.hpp"
#include "file/posix_error.hpp"
#include "file/posix_file.hpp"
#include "kvhost/engine/reserved_space.hpp"

namespace kvhost::engine {
namespace {

// The file grows and shrinks in these pieces, because btrfs frees only whole extents.
constexpr uint64_t kReservePiece = 128 << 10;
constexpr int kMostLoansPerCall = 6;
// A caller of make_room() has this long to use the space.
constexpr std::chrono::seconds kLoanTime{1};
constexpr std::chrono::seconds kCommitInterval{2};
constexpr uint64_t kMostUnseenBytes = 4 << 20;
constexpr std::chrono::seconds kLongestFreeing{5};

thread_local bool is_reserve_denied = false;

// All fields are 0 if the file does not exist.
struct stat facts_of(const std::string& path) {
  struct stat facts {};
  if (::stat(path.c_str(), &facts) != 0) facts = {};
  return facts;
}

// Returns 0 if the file does not exist, or before Linux 5.8.
uint64_t mount_of(const std::string& path) {
  struct statx facts {};
  const bool is_known = ::statx(AT_FDCWD, path.c_str(), 0, STATX_MNT_ID, &facts) == 0 &&
                        (facts.stx_mask & STATX_MNT_ID) != 0;
  return is_known ? facts.stx_mnt_id : 0;
}

// Whether `path`, or the directory in which it would be created, takes its space from the same disk
// as `file`. Devices alone do not show that: overlayfs can report one for files and another for
// directories, and btrfs has one for each subvolume.
bool shares_disk(const std::string& path, const std::string& file) {
  const std::string existing = facts_of(path).st_dev != 0 ? path : parent_directory(path);
  const dev_t device = facts_of(existing).st_dev;
  if (device == facts_of(file).st_dev || device == facts_of(parent_directory(file)).st_dev) {
    return true;
  }
  const uint64_t mount = mount_of(existing);
  return mount != 0 && mount == mount_of(file);
}

uint64_t allocated_bytes(const std::string& path) {
  return static_cast<uint64_t>(facts_of(path).st_blocks) * 512;
}

struct statvfs disk_of(const std::string& path) {
  struct statvfs disk {};
  if (::statvfs(path.c_str(), &disk) != 0) disk = {};
  return disk;
}

uint64_t unreserved_bytes(const std::string& path) {
  const struct statvfs disk = disk_of(path);
  return uint64_t{disk.f_bavail} * disk.f_frsize;
}

// A copy-on-write file system reuses freed space only after its next commit, 30 s later on btrfs.
void commit_freed_space(const std::string& directory) {
  const Descriptor fd = Descriptor::open(directory, O_RDONLY);
  if (fd.is_open() && !overwrites_in_place(fd.get())) ::syncfs(fd.get());
}

// Neither compression nor deduplication can shrink these bytes.
bool write_noise(int fd, uint64_t offset, uint64_t length) {
  std::vector<uint64_t> words(length / 8 + 1);
  std::ranges::generate(words, std::mt19937_64(std::random_device()()));
  return ::pwrite(fd, words.data(), length, static_cast<off_t>(offset)) > 0;
}

}  // namespace

// Makes the loans of the reserves that have one scope. Its mutex orders all changes of their sizes,
// and may be held during a syncfs. Such a reserve is not destroyed while the mutex is held.
class Lender {
 public:
  // Frees what `bytes` lack and `slack_bytes` more. A quota does not show in the free space.
  bool lend(const std::string& path, uint64_t bytes, uint64_t slack_bytes, bool is_over_quota)
      KVHOST_REQUIRES(mutex);

  Mutex mutex;

 private:
  uint64_t unseen_bytes_ KVHOST_GUARDED_BY(mutex) = 0;
  std::chrono::steady_clock::time_point next_loan_ KVHOST_GUARDED_BY(mutex);
};

// The reserves of the process. Its mutex is never held while a file changes or a disk syncs. A
// thread that holds a Lender's mutex may take it.
class Reserves {
 public:
  struct Choice {
    uint64_t size = 0;
    const ReserveFile::Settings* settings = nullptr;  // valid under the lender's mutex
    std::shared_ptr<Lender> lender;
  };

  static Reserves& instance() {
    static Reserves* const reserves = std::make_unique<Reserves>().release();
    return *reserves;
  }

  void add(ReserveFile& file) {
    const MutexLock lock(mutex_);
    const auto same = std::ranges::find_if(files_, [&](const ReserveFile* other) {
      return other->settings_.scope == file.settings_.scope;
    });
    file.lender_ = same == files_.end() ? std::make_shared<Lender>() : (*same)->lender_;
    files_.push_back(&file);
  }
  void remove(const ReserveFile& file) {
    const MutexLock lock(mutex_);
    std::erase(files_, &file);
  }

  // Returns the largest reserve that may serve `path`. It has no lender if there is none.
  Choice serving(const std::string& path, bool only_released, const Lender* only_of = nullptr) {
    const MutexLock lock(mutex_);
    Choice best;
    for (const ReserveFile* const file : files_) {
      const ReserveFile::Settings& settings = file->settings_;
      if (only_of != nullptr && file->lender_.get() != only_of) continue;
      if (!file->is_released_ && (only_released || !settings.lends_while_claimed)) continue;
      if (path != settings.scope && !path.starts_with(settings.scope + "/")) continue;
      const uint64_t size = file->size();
      if (size <= best.size) continue;
      // A symbolic link or a mount point may lead to another disk.
      if (shares_disk(path, settings.path)) best = {size, &settings, file->lender_};
    }
    return best;
  }

  // Keeps the reserves from taking back this much free space for a while.
  void promise(uint64_t bytes) {
    const MutexLock lock(mutex_);
    const auto now = std::chrono::steady_clock::now();
    if (bytes < promised_bytes_ && now < promised_until_) return;
    promised_bytes_ = bytes;
    promised_until_ = now + kLoanTime;
  }
  uint64_t promised_bytes(std::chrono::steady_clock::time_point now) {
    const MutexLock lock(mutex_);
    return now < promised_until_ ? promised_bytes_ : 0;
  }

 private:
  Mutex mutex_;
  std::vector<const ReserveFile*> files_ KVHOST_GUARDED_BY(mutex_);
  uint64_t promised_bytes_ KVHOST_GUARDED_BY(mutex_) = 0;
  std::chrono::steady_clock::time_point promised_until_ KVHOST_GUARDED_BY(mutex_);
};

bool Lender::lend(const std::string& path, uint64_t bytes, uint64_t slack_bytes,
                  bool is_over_quota) {
  const Reserves::Choice chosen = Reserves::instance().serving(path, /*only_released=*/false, this);
  if (chosen.settings == nullptr || std::chrono::steady_clock::now() < next_loan_) return false;
  const ReserveFile::Settings& settings = *chosen.settings;
  const uint64_t size = chosen.size;
  if (bytes > 8 * kReservePiece) commit_freed_space(settings.scope);
  const uint64_t free = is_over_quota ? 0 : unreserved_bytes(settings.scope);
  const uint64_t lacking = bytes - std::min(bytes, free);
  if (lacking > size) return false;
  const uint64_t kept = size - std::min(size, lacking + slack_bytes);
  const auto free_blocks = disk_of(settings.scope).f_bfree;
  if (::truncate(settings.path.c_str(), static_cast<off_t>(kept - kept % kReservePiece)) != 0) {
    return false;
  }
  commit_freed_space(settings.scope);
  // Not even syncfs makes ZFS free the space sooner, so further loans would only drain the file.
  const bool has_appeared = is_over_quota || disk_of(settings.scope).f_bfree > free_blocks;
  unseen_bytes_ = has_appeared ? 0 : unseen_bytes_ + size - kept;
  if (unseen_bytes_ > kMostUnseenBytes) {
    unseen_bytes_ = 0;
    next_loan_ = std::chrono::steady_clock::now() + kLongestFreeing;
  }
  return true;
}

ReserveFile::ReserveFile(Settings settings) : settings_(std::move(settings)) {
  KVHOST_INVARIANT(settings_.path.starts_with(settings_.scope), "a reserve is outside its scope");
  Reserves::instance().add(*this);
}

ReserveFile::~ReserveFile() {
  const MutexLock lock(lender_->mutex);
  Reserves::instance().remove(*this);
}

uint64_t ReserveFile::size() const {
  return static_cast<uint64_t>(facts_of(settings_.path).st_size);
}

bool ReserveFile::adopt() {
  const MutexLock lock(lender_->mutex);
  // Copying a data directory, for example, leaves a file of holes.
  const uint64_t kept = allocated_bytes(settings_.path) < size() / 2 ? 0 : settings_.bytes;
  if (kept < size() && ::truncate(settings_.path.c_str(), static_cast<off_t>(kept)) != 0) {
    return false;
  }
  is_released_ = !is_whole();
  return !is_released_;
}

Status ReserveFile::claim() {
  if (size() + unreserved_bytes(settings_.scope) < settings_.bytes) {
    return posix_error(settings_.path, "fallocate", ENOSPC);
  }
  KVHOST_TRY(grow_to(settings_.bytes));
  is_released_ = false;
  return {};
}

void ReserveFile::top_up(uint64_t spared_bytes) {
  const auto now = std::chrono::steady_clock::now();
  if (now >= next_commit_) {
    commit_freed_space(settings_.scope);
    next_commit_ = std::chrono::steady_clock::now() + kCommitInterval;
  }
  MutexLock lock(lender_->mutex);
  const uint64_t free = unreserved_bytes(settings_.scope);
  spared_bytes += Reserves::instance().promised_bytes(now);
  if (free < spared_bytes + kReservePiece || is_whole()) return;
  const uint64_t most = size() + free - spared_bytes;
  lock.unlock();
  static_cast<void>(grow_to(std::min(settings_.bytes, most - most % kReservePiece)));
}

Status ReserveFile::grow_to(uint64_t bytes) {
  const std::string& path = settings_.path;
  const Descriptor fd = Descriptor::open(path, O_WRONLY | O_CREAT);
  if (!fd.is_open()) return posix_error(path, "open", errno);
  for (uint64_t end = size(); end < bytes;) {
    const MutexLock lock(lender_->mutex);
    // A write has needed the space meanwhile.
    if (size() < end) return posix_error(path, "fallocate", ENOSPC);
    const uint64_t length = std::min(bytes - end, kReservePiece);
    if (!must_write_) {
      const bool has_failed =
          ::fallocate(fd.get(), 0, static_cast<off_t>(end), static_cast<off_t>(length)) != 0;
      if (has_failed && errno != EOPNOTSUPP && errno != ENOSYS) {
        return posix_error(path, "fallocate", errno);
      }
      // ZFS only checks that the space exists.
      must_write_ = has_failed || allocated_bytes(path) < end + length;
    }
    if (must_write_ && !write_noise(fd.get(), end, length)) {
      const Status failure = posix_error(path, "pwrite", errno);
      // The size must not include the hole that fallocate has left.
      return ::ftruncate(fd.get(), static_cast<off_t>(end)) == 0
                 ? failure
                 : posix_error(path, "ftruncate", errno);
    }
    if (size() <= end) return posix_error(path, "stat", ENOENT);
    end = size();
  }
  if (must_write_ && ::fdatasync(fd.get()) != 0) return posix_error(path, "fdatasync", errno);
  return {};
}

uint64_t released_reserve_bytes(const std::string& path) {
  return Reserves::instance().serving(path, /*only_released=*/true).size;
}

bool lend_reserve(const std::string& path, uint64_t bytes, int failures) {
  const int error = errno;
  if ((error != ENOSPC && error != EDQUOT) || failures > kMostLoansPerCall || is_reserve_denied) {
    return false;
  }
  bool has_lent = false;
  if (const auto lender = Reserves::instance().serving(path, /*only_released=*/false).lender) {
    const MutexLock lock(lender->mutex);
    // The file system needs some space of its own, and another program may have been faster.
    has_lent = lender->lend(path, bytes, kReservePiece << failures >> 2, error == EDQUOT);
  }
  errno = error;
  return has_lent;
}

uint64_t make_room(const std::string& path, uint64_t bytes) {
  Reserves& reserves = Reserves::instance();
  const auto promise = [&] {
    reserves.promise(bytes);
    return unreserved_bytes(path) + reserves.serving(path, /*only_released=*/false).size;
  };
  const auto lender = reserves.serving(path, /*only_released=*/false).lender;
  if (lender == nullptr) return promise();
  // Under this lock, top_up() cannot see the freed space without the promise.
  const MutexLock lock(lender->mutex);
  if (unreserved_bytes(path) < bytes) lender->lend(path, bytes, 0, /*is_over_quota=*/false);
  return promise();
}

void deny_reserve_to_thread() { is_reserve_denied = true; }

}  // namespace kvhost::engine
