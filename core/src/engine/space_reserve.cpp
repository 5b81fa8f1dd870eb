#include "engine/space_reserve.hpp"

#include <algorithm>
#include <utility>

#include "file/file_tree.hpp"
#include "kvhost/size_text.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {

SpaceReserve::SpaceReserve(FileSystem& files, const std::string& directory, const Options& options,
                           Logger& logger)
    : files_(files),
      directory_(directory),
      path_(directory + "/" + std::string(kReserveName)),
      bytes_(options.reserve_bytes != 0 ? options.reserve_bytes : options.memtable_size),
      min_free_bytes_(options.min_free_bytes),
      scarce_bytes_(std::max({16 * options.memtable_size, 16 * min_free_bytes_, 8 * bytes_})),
      logger_(logger) {
  if (&files != &posix_file_system()) return;
  std::string scope = directory.substr(0, directory.find_last_not_of('/') + 1);
  // The log of a replica is beside the directory of its state.
  if (scope.substr(scope.rfind('/') + 1).starts_with("state-")) scope = parent_directory(scope);
  file_.emplace(ReserveFile::Settings{path_, scope, bytes_, min_free_bytes_ != 0});
}

void SpaceReserve::adopt() {
  if (file_) {
    is_held_ = file_->adopt();
  } else if (const auto there = files_.exists(path_); there && *there) {
    const auto size = files_.file_size(path_);
    is_held_ = size && *size == bytes_;
    if (!is_held_) static_cast<void>(files_.remove(path_));
  }
  if (min_free_bytes_ == 0) return;
  const auto free = files_.free_bytes(directory_);
  if (free && !leaves(*free, min_free_bytes_)) release();
}

bool SpaceReserve::leaves(uint64_t free, uint64_t margin) const {
  return free >= margin + (is_held_ ? 0 : bytes_);
}

Status SpaceReserve::alarm() const {
  if (!is_alarmed_.load(std::memory_order_acquire)) return Status::ok();
  return {StatusCode::NO_SPACE,
          "the disk of " + directory_ +
              " is full, so the node accepts only reads and deletes; delete keys, or files outside "
              "that directory, until " +
              rounded_size_text(bytes_ + 2 * min_free_bytes_) + " is free or in its file RESERVE"};
}

void SpaceReserve::raise_alarm() {
  if (min_free_bytes_ == 0 || is_alarmed_.exchange(true)) return;
  logger_.log(LogLevel::kError, "writes are refused: " + alarm().message());
}

Status SpaceReserve::make() {
  KVHOST_TRY(file_ ? file_->claim() : files_.create_allocated(path_, bytes_).status());
  is_held_ = true;
  was_released_ = false;
  return Status::ok();
}

void SpaceReserve::keep() {
  if (is_held_ && min_free_bytes_ == 0) return;
  // A write has found the disk full, or the operator has deleted the file.
  if (file_ && is_held_ && !file_->is_whole()) {
    file_->release();
    is_held_ = false;
    was_released_ = true;
  }
  // Plugins and the log write small files without asking for space.
  if (file_ && is_alarmed_) file_->top_up(min_free_bytes_ / 8);
  const auto free = files_.free_bytes(directory_);
  if (!free) return;
  if (min_free_bytes_ != 0 && !leaves(*free, min_free_bytes_)) return release();
  if (is_alarmed_) {
    // The wider margin keeps the alarm from coming back with the next write.
    if (!leaves(*free, 2 * min_free_bytes_) || (was_released_ && !make())) return;
    is_alarmed_ = false;
    logger_.log(LogLevel::kInfo, "writes are accepted again: disk space is available");
  }
  // A quota does not show in the free space.
  if (file_ && was_released_ && make().code() == StatusCode::NO_SPACE) return raise_alarm();
  if (is_held_ || *free >= scarce_bytes_) return;
  const Status made = make();
  if (std::exchange(has_told_, true)) return;
  logger_.log(
      LogLevel::kWarning,
      directory_ + ": only " + rounded_size_text(*free) + " is free; " +
          (made.is_ok()
               ? rounded_size_text(bytes_) + " of it is reserved for flushes and compactions"
               : "could not reserve space for flushes and compactions: " + made.to_string()));
}

void SpaceReserve::release() {
  // The alarm comes first, so that ordinary writes do not use up the reserve.
  raise_alarm();
  if (!is_held_) return;
  if (file_) {
    file_->release();
  } else if (const Status removed = files_.remove(path_); !removed) {
    logger_.log(LogLevel::kWarning,
                "cannot release the reserved disk space: " + removed.to_string());
    return;
  }
  is_held_ = false;
  was_released_ = true;
  logger_.log(LogLevel::kWarning, "the disk is full; using the " + rounded_size_text(bytes_) +
                                      " reserved for flushes and compactions");
}

Status SpaceReserve::restore() { return was_released_ && !is_alarmed_ ? make() : Status::ok(); }

}  // namespace kvhost::engine
