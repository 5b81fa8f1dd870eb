#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <utility>

#include "base/prefetch.hpp"
#include "file/fault_records.hpp"
#include "file/mapped_copy.hpp"
#include "file/posix_error.hpp"
#include "file/posix_file.hpp"

namespace kvhost::engine {
namespace {

// How far ahead of the writes pages are made writable: large enough to share the call's cost, small
// enough that the write which makes the call is not much later than the others (some 20 us).
constexpr uint64_t kPrefault = uint64_t{32} << 10;

// From here on a system call costs less than the pages that stores would need in the mapping: their
// faults, and to take them out again before a sync.
constexpr std::size_t kLarge = std::size_t{1} << 10;

constexpr std::size_t kLine = 64;  // of the processor's cache

uint64_t page_size() {
  static const auto bytes = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  return bytes;
}

// Where the page begins that writes up to `end` have touched last: the next one may go on in it,
// over the padding of the one before.
uint64_t last_page_before(uint64_t end) {
  return end == 0 ? 0 : (end - 1) / page_size() * page_size();
}

// Returns where it stood before.
uint64_t raise_to(std::atomic<uint64_t>& mark, uint64_t least) {
  uint64_t before = mark.load(std::memory_order_relaxed);
  while (before < least && !mark.compare_exchange_weak(before, least)) continue;
  return before;
}

class Mapping {
 public:
  Mapping(char* begin, uint64_t size) : begin_(begin), size_(size) {}
  Mapping(Mapping&& other) noexcept
      : begin_(std::exchange(other.begin_, nullptr)), size_(other.size_) {}
  Mapping& operator=(Mapping&&) = delete;
  ~Mapping() {
    if (begin_ != nullptr) ::munmap(begin_, size_);
  }

  char* begin() const { return begin_; }
  uint64_t size() const { return size_; }

 private:
  char* begin_;
  uint64_t size_;
};

// Small writes are stores to a mapping, everything else is the positioned file's: both see the same
// pages.
class PosixMappedFile final : public PositionedFile {
 public:
  PosixMappedFile(std::string path, std::unique_ptr<PositionedFile> file, Mapping mapping)
      : path_(std::move(path)), file_(std::move(file)), mapping_(std::move(mapping)) {}

  Result<std::size_t> read_at(uint64_t offset, std::span<char> out) const override {
    return file_->read_at(offset, out);
  }
  Result<uint64_t> size() const override { return file_->size(); }
  void will_need(uint64_t offset, uint64_t length) const override {
    file_->will_need(offset, length);
  }
  Status write_at(uint64_t offset, std::string_view data) override {
    if (offset > mapping_.size() || data.size() > mapping_.size() - offset) {
      return posix_error(path_, "write beyond the mapping", EFBIG);
    }
    const uint64_t end = offset + data.size();
    if (end > writable_to_.load(std::memory_order_relaxed)) {
      if (data.size() >= kLarge) {
        KVHOST_TRY(file_->write_at(offset, data));
        note_written(end);
        return Status::ok();
      }
      if (const int error = prefault(offset, end)) return posix_error(path_, "madvise", error);
    }
    has_failed_ = has_failed_ || !copy_to_mapping(mapping_.begin() + offset, data);
    if (has_failed_) return posix_error(path_, "write to the mapping", EIO);
    note_written(end);
    fetch_ahead(mapping_.begin() + end, data.size());
    return Status::ok();
  }
  void will_write(uint64_t bytes) override {
    const uint64_t written = written_to_.load(std::memory_order_acquire);
    let_go_of_written(written);
    const uint64_t end = written + std::min(bytes, mapping_.size() - written);
    for (;;) {
      // The writer may have overtaken this.
      const uint64_t at = std::max(writable_to_.load(std::memory_order_relaxed),
                                   written_to_.load(std::memory_order_relaxed));
      if (at >= end || prefault(last_page_before(at), at + 1) != 0) return;
    }
  }
  Status sync() override {
    const uint64_t written = written_to_.load(std::memory_order_acquire);
    if (written == 0) return file_->sync();
    let_go_of_written(written);
    // What a sync of the whole file does, without the pages that are ready for the next writes: the
    // kernel would write-protect them.
    const LogWait wait;
    while (::msync(mapping_.begin(), written, MS_SYNC) != 0) {
      if (errno != EINTR) return posix_error(path_, "msync", errno);
    }
    return Status::ok();
  }
  Status close() override { return file_->close(); }

 private:
  // A later write may lie before an earlier one, which the next sync owes its caller, too.
  void note_written(uint64_t end) {
    if (end > written_to_.load(std::memory_order_relaxed)) {
      written_to_.store(end, std::memory_order_release);
    }
  }

  // The next write is likely to go on here with as much; stores to lines that are not at hand would
  // hold up whatever follows them. Harmless beyond the mapping.
  static void fetch_ahead(const char* next, std::size_t bytes) {
    constexpr std::size_t kMost = 512;
    for (std::size_t at = 0; at <= std::min(bytes, kMost); at += kLine) {
      prefetch_line_to_write(next + at);
    }
  }

  // A page that cannot be had is an error here; at a store it would be a SIGBUS. Returns errno, or
  // 0.
  int prefault(uint64_t offset, uint64_t end) {
    const uint64_t known = writable_to_.load(std::memory_order_relaxed);
    const uint64_t first = std::max(known, offset) / page_size() * page_size();
    const uint64_t last = std::min(mapping_.size(), (end + kPrefault - 1) / kPrefault * kPrefault);
    if (last <= known) return 0;
    const LogWait wait;
    while (::madvise(mapping_.begin() + first, last - first, MADV_POPULATE_WRITE) != 0) {
      if (errno == EINTR) continue;
      // A kernel before 5.14 does not know the advice: the stores take the faults.
      if (errno == EINVAL) break;
      return errno == EFAULT ? EIO : errno;
    }
    raise_to(writable_to_, last);
    return 0;
  }

  // Full pages leave the mapping together, what they hold stays with the kernel. It would
  // write-protect them one by one otherwise, and interrupt the other processors for each.
  void let_go_of_written(uint64_t written) {
    const uint64_t last = last_page_before(written);
    const uint64_t first = raise_to(let_go_to_, last);
    if (first < last) ::madvise(mapping_.begin() + first, last - first, MADV_DONTNEED);
  }

  const std::string path_;
  const std::unique_ptr<PositionedFile> file_;
  Mapping mapping_;
  bool has_failed_ = false;
  std::atomic<uint64_t> writable_to_{0};
  std::atomic<uint64_t> written_to_{0};  // the furthest end of all writes
  std::atomic<uint64_t> let_go_to_{0};
};

}  // namespace

// Only local file systems that overwrite in place are mapped: ext2 to ext4, XFS and tmpfs. On
// others, a store can need new space or a server, and its failure does not say why.
bool overwrites_in_place(int fd) {
  struct statfs where {};
  if (::fstatfs(fd, &where) != 0) return false;
  const auto type = static_cast<uint32_t>(where.f_type);
  return type == 0xEF53 || type == 0x58465342 || type == 0x01021994;
}

Result<std::unique_ptr<PositionedFile>> make_posix_mapped_file(std::string path, Descriptor fd) {
  struct stat status {};
  if (::fstat(fd.get(), &status) != 0) return posix_error(path, "fstat", errno);
  if (!overwrites_in_place(fd.get()) || !may_copy_to_mappings()) {
    return make_posix_positioned_file(path, std::move(fd));
  }
  const auto size = static_cast<uint64_t>(status.st_size);
  void* const begin = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd.get(), 0);
  auto file = make_posix_positioned_file(path, std::move(fd));
  // Some file systems do not map, and an empty file cannot be: plain writes do as well.
  if (begin == MAP_FAILED) return file;
  return std::unique_ptr<PositionedFile>(std::make_unique<PosixMappedFile>(
      std::move(path), std::move(file), Mapping(static_cast<char*>(begin), size)));
}

}  // namespace kvhost::engine
