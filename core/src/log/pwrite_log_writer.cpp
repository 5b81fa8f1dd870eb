#include "log/pwrite_log_writer.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "file/passing_error.hpp"
#include "kvhost/size_text.hpp"
#include "log/segment_chain.hpp"

namespace kvhost::engine {
namespace {

// A buffer that a huge record left behind is given back.
constexpr std::size_t kKeptBuffer = std::size_t{4} << 20;
// A longer payload is written from the caller's memory instead of the buffer.
constexpr std::size_t kLongestCopy = std::size_t{4} << 20;
constexpr uint64_t kBlock = 4096;
// The next segment is asked for when this part of the current one is full: a burst of large values
// fills one in less time than a busy device takes to make one.
constexpr uint64_t kNextAtPart = 8;
// Where the average write is as long as this, nothing is gained by a mapping's pages at hand: they
// cost more than the system calls that they save. And a log that is not synced fills a segment in
// less time than the syncs of another one's header take on a busy device: two are made ahead.
constexpr uint64_t kLongWrite = uint64_t{2} << 10;
// So much is mapped ahead of the appends, and moved on in such steps. Whenever the kernel writes
// the log back, every mapped page costs an interrupt of all processors that the process runs on.
constexpr uint64_t kWindow = uint64_t{8} << 20;
constexpr uint64_t kWindowStep = uint64_t{2} << 20;
// More than this is not filled to reach a prepared segment: a huge record came early.
constexpr uint64_t kLongestFilling = uint64_t{2} << 20;
// Of a log that is written again after a crash, at once.
constexpr uint64_t kRewritten = uint64_t{1} << 20;

uint64_t round_up_to_block(uint64_t bytes) { return (bytes + kBlock - 1) / kBlock * kBlock; }

// A full disk that shows at a sync has lost bytes that the kernel had accepted: no longer harmless.
Status as_sync_failure(const Status& cause) {
  if (cause.code() != StatusCode::NO_SPACE) return cause;
  return {StatusCode::IO_ERROR, cause.message() + "; the disk was full when the log was synced"};
}

Status refused(const Status& cause) {
  return cause.with_context("the log refuses writes after an earlier failure");
}

}  // namespace

PwriteLogWriter::PwriteLogWriter(FileSystem& files, std::string directory,
                                 const LogOptions& options)
    : files_(files),
      directory_(std::move(directory)),
      options_(options),
      pool_(files, directory_, options.segment_size, options.max_spares,
            /*writes_zeros=*/options.syncs != LogSyncs::kSeldom, options.key),
      incarnations_(options.incarnation_seed != 0 ? options.incarnation_seed : random_seed()) {}

Status PwriteLogWriter::adopt_existing() {
  KVHOST_TRY_ASSIGN(const auto names, files_.list(directory_));
  KVHOST_TRY(pool_.adopt(names));
  for (const uint64_t number : segment_numbers(names)) {
    const std::string path = directory_ + "/" + segment_file_name(number);
    KVHOST_TRY_ASSIGN(const uint64_t bytes, files_.file_size(path));
    KVHOST_TRY_ASSIGN(const auto header, read_file_header(files_, path));
    MutexLock lock(mutex_);
    live_[number] = {bytes, 0, false, header ? header->key : kPlaintext};
  }
  return Status::ok();
}

Status PwriteLogWriter::start(const LogEnd& end) {
  // What recovery read may so far lie in the page cache only, and the new header will call it
  // durable.
  if (end.durable < end.position) {
    for (const uint64_t number : end.replayed) KVHOST_TRY(make_durable(number, end));
  }
  KVHOST_TRY(adopt_existing());
  {
    MutexLock lock(mutex_);
    next_number_ = end.next_segment;
    durable_ = end.position;
    set_end(end.position);
    if (end.position.segment != 0) live_[end.position.segment].incarnation = end.incarnation;
  }
  if (const Status begun = begin_segment(end.position, options_.segment_size); !begun.is_ok()) {
    // What the log holds can be read without room for more: rotate() tries again.
    if (end.position.segment == 0 || !is_passing(begun)) return begun;
    static_cast<void>(fail_append(begun));
    return Status::ok();
  }
  if (options_.trims_last && end.position.segment != 0) trim(end.position);
  MutexLock lock(mutex_);
  durable_ = this->end();
  must_look_.store(true, std::memory_order_release);
  return Status::ok();
}

// A write-back that fails is told once; then the kernel takes the pages for clean, and a sync
// passes over them. So what no sync is known to have covered is written again.
Status PwriteLogWriter::make_durable(uint64_t number, const LogEnd& end) {
  KVHOST_TRY_ASSIGN(const auto file,
                    files_.open_positioned(directory_ + "/" + segment_file_name(number)));
  KVHOST_TRY_ASSIGN(const uint64_t bytes, file->size());
  const uint64_t until = number == end.position.segment ? end.position.offset : bytes;
  uint64_t at = number > end.durable.segment    ? 0
                : number == end.durable.segment ? end.durable.offset
                                                : until;
  std::string piece;
  while (at < until) {
    piece.resize(std::min(until - at, kRewritten));
    KVHOST_TRY_ASSIGN(const std::size_t count, file->read_at(at, piece));
    if (count == 0) break;
    const Status written = file->write_at(at, std::string_view(piece).substr(0, count));
    // A full file system that writes elsewhere than before: the database is opened all the same.
    if (written.code() == StatusCode::NO_SPACE) break;
    KVHOST_TRY(written);
    at += count;
  }
  if (Status synced = file->sync(); !synced.is_ok()) return as_sync_failure(synced);
  return Status::ok();
}

void PwriteLogWriter::set_end(const LogPosition& end) {
  end_segment_ = end.segment;
  end_offset_.store(end.offset, std::memory_order_release);
  tip_.end = end;
}

void PwriteLogWriter::trim(const LogPosition& end) {
  // With room for a record's header, so that damage to the last one is told from a cut.
  const uint64_t bytes = round_up_to_block(end.offset + kRecordHeaderSize);
  MutexLock lock(mutex_);
  uint64_t& held = live_[end.segment].bytes;
  if (bytes >= held) return;
  const std::string path = directory_ + "/" + segment_file_name(end.segment);
  // What cannot be given back now is with the whole segment.
  if (files_.truncate(path, bytes).is_ok()) held = bytes;
}

uint64_t PwriteLogWriter::incarnation_of(uint64_t segment) const {
  const auto found = live_.find(segment);
  return found == live_.end() ? 0 : found->second.incarnation;
}

Result<PwriteLogWriter::SegmentPointer> PwriteLogWriter::make_segment(const LogPosition& previous,
                                                                      uint64_t bytes) {
  SegmentHeader header;
  header.previous_end = previous;
  {
    MutexLock lock(mutex_);
    header.number = next_number_;
    header.incarnation = incarnations_.next();
    header.previous_incarnation = incarnation_of(previous.segment);
    KVHOST_ASSERT(durable_ <= previous, "a new segment would cut off durable records");
    header.durable = durable_;
    header.key = key_;
  }
  auto segment = SegmentWriter::begin(files_, directory_, pool_, bytes, header,
                                      options_.syncs != LogSyncs::kEachGroup, is_next_awaited_);
  if (!segment) {
    abandon_number(header.number, bytes);
    return segment.error();
  }
  MutexLock lock(mutex_);
  KVHOST_ASSERT(header.number == next_number_, "a segment number is used twice");
  ++next_number_;
  live_[header.number] = {(*segment)->size(), header.incarnation, false, header.key};
  return segment;
}

void PwriteLogWriter::enter(SegmentPointer segment) {
  MutexLock lock(mutex_);
  KVHOST_INVARIANT(current_ == nullptr || segment->number() > current_->number(),
                   "the log goes back to an earlier segment");
  KVHOST_INVARIANT(next_.empty() || (segment == next_.front() && end().offset >= current_->size()),
                   "a prepared segment is entered out of turn, or before the previous one is full");
  if (current_ != nullptr && durable_ < end()) unsynced_.push_back(std::move(current_));
  if (!next_.empty()) next_.pop_front();
  current_ = std::move(segment);
  is_next_awaited_ = false;
  writes_ = 0;
  set_end({current_->number(), kSegmentHeaderSize});
}

Status PwriteLogWriter::begin_segment(const LogPosition& previous, uint64_t bytes) {
  KVHOST_TRY_ASSIGN(SegmentPointer segment, make_segment(previous, bytes));
  enter(std::move(segment));
  return Status::ok();
}

Status PwriteLogWriter::prepare_next() {
  wants_next_.store(false, std::memory_order_relaxed);
  const bool is_seldom_synced = options_.syncs == LogSyncs::kSeldom;
  const bool writes_long = writes_long_.load(std::memory_order_relaxed);
  while (const auto previous = begin_making_next(is_seldom_synced && writes_long ? 2 : 1)) {
    const Making making(*this);
    KVHOST_TRY_ASSIGN(const SegmentPointer segment, make_segment(*previous, options_.segment_size));
    MutexLock lock(mutex_);
    next_.push_back(segment);
    wants_window_.store(true, std::memory_order_relaxed);
  }
  return Status::ok();
}

void PwriteLogWriter::move_window() {
  wants_window_.store(false, std::memory_order_relaxed);
  const uint64_t ahead = writes_long_.load(std::memory_order_relaxed) ? 0 : kWindow;
  MutexLock lock(mutex_);
  const SegmentPointer current = current_;
  const SegmentPointer next = next_.empty() ? nullptr : next_.front();
  const uint64_t until = end().offset + ahead;
  lock.unlock();
  if (current == nullptr) return;
  current->will_write(ahead);
  if (next != nullptr && until > current->size()) next->will_write(until - current->size());
  for (std::size_t i = 0; const SegmentPointer left = unsynced(i); ++i) left->will_write(0);
}

PwriteLogWriter::SegmentPointer PwriteLogWriter::unsynced(std::size_t index) const {
  MutexLock lock(mutex_);
  return index < unsynced_.size() ? unsynced_[index] : nullptr;
}

std::optional<LogPosition> PwriteLogWriter::begin_making_next(std::size_t most) {
  MutexLock lock(mutex_);
  if (is_making_ || next_.size() >= most || !append_failure_.is_ok()) return std::nullopt;
  is_making_ = true;
  const SegmentWriter& last = next_.empty() ? *current_ : *next_.back();
  return LogPosition{last.number(), last.size()};
}

PwriteLogWriter::SegmentPointer PwriteLogWriter::next_for(uint64_t bytes) {
  MutexLock lock(mutex_);
  is_next_awaited_ = next_.empty();
  while (next_.empty() && is_making_) making_finished_.wait(mutex_);
  if (next_.empty() || !next_.front()->fits(kSegmentHeaderSize, bytes)) return nullptr;
  return next_.front();
}

void PwriteLogWriter::begin_making() {
  MutexLock lock(mutex_);
  while (is_making_) making_finished_.wait(mutex_);
  is_making_ = true;
  next_.clear();
}

void PwriteLogWriter::finish_making() {
  MutexLock lock(mutex_);
  is_making_ = false;
  making_finished_.notify_all();
}

Status PwriteLogWriter::fill_rest(const Tip& from, uint64_t bytes) {
  const std::string nothing(bytes - kRecordHeaderSize, '\0');
  const std::string_view payload = nothing;
  return write_records(RecordKind::kMark, std::span(&payload, 1), from).status();
}

Status PwriteLogWriter::switch_segment(const Tip& from, uint64_t bytes) {
  const uint64_t rest = current_->size() - from.end.offset;
  if (rest == 0 || (rest >= kRecordHeaderSize && rest <= kLongestFilling)) {
    if (SegmentPointer next = next_for(bytes)) {
      if (rest > 0) KVHOST_TRY(fill_rest(from, rest));
      enter(std::move(next));
      return Status::ok();
    }
  }
  is_next_awaited_ = true;
  begin_making();
  const Making making(*this);
  const uint64_t needed = round_up_to_block(kSegmentHeaderSize + bytes);
  const Status begun = begin_segment(from.end, std::max(needed, options_.segment_size));
  return begun.is_ok() ? begun : fail_append(begun);
}

// A name that is, or may be, in the directory is not given to another file.
void PwriteLogWriter::abandon_number(uint64_t number, uint64_t bytes) {
  const auto left_behind = files_.exists(directory_ + "/" + segment_file_name(number));
  if (left_behind && !*left_behind) return;
  MutexLock lock(mutex_);
  ++next_number_;
  live_[number] = {bytes, 0, true};
}

Result<PwriteLogWriter::Tip> PwriteLogWriter::tip() {
  if (!must_look_.load(std::memory_order_acquire)) [[likely]]
    return tip_;
  MutexLock lock(mutex_);
  if (!append_failure_.is_ok()) return refused(append_failure_);
  must_look_.store(false, std::memory_order_relaxed);
  KVHOST_INVARIANT(!live_.at(end_segment_).is_tainted && sync_failure_.is_ok(),
                   "the log appends to a segment after an I/O error");
  tip_.durable = durable_;
  return tip_;
}

Result<LogPosition> PwriteLogWriter::append(std::string_view payload) {
  return append_group(std::span(&payload, 1));
}

Result<LogPosition> PwriteLogWriter::append_group(std::span<const std::string_view> payloads) {
  uint64_t bytes = 0;
  for (const std::string_view payload : payloads) {
    bytes += record_size(counter_bytes_ + payload.size());
    if (payload.size() > kMaxLogRecord || bytes > record_size(kMaxLogRecord)) {
      return Status(StatusCode::TOO_LARGE,
                    directory_ + ": log record: expected at most " +
                        exact_size_text(kMaxLogRecord) +
                        " in one write, but the batch is larger; split the batch");
    }
  }
  KVHOST_TRY_ASSIGN(Tip start, tip());
  if (payloads.empty()) return start.end;
  if (!current_->fits(start.end.offset, bytes)) {
    KVHOST_TRY(switch_segment(start, bytes));
    KVHOST_TRY_ASSIGN(start, tip());
  }
  return write_records(RecordKind::kPayload, payloads, start);
}

Result<LogPosition> PwriteLogWriter::write_records(RecordKind kind,
                                                   std::span<const std::string_view> payloads,
                                                   const Tip& start) {
  KVHOST_INVARIANT(start.end == tip_.end && start.end.segment == current_->number(),
                   "a record is not written at the end of the log");
  KVHOST_INVARIANT(start.durable <= start.end, "a record declares unwritten bytes durable");
  LogPosition at = start.end;
  buffer_.clear();
  const Cipher* const cipher = kind == RecordKind::kPayload ? current_->cipher() : nullptr;
  // Growing the buffer would hold a large group twice.
  uint64_t bytes = 0;
  for (const std::string_view payload : payloads) {
    const bool is_copied = payload.size() <= kLongestCopy || cipher != nullptr;
    bytes += record_size(counter_bytes_ + (is_copied ? payload.size() : 1));
  }
  buffer_.reserve(bytes + kBlock);
  uint64_t buffer_at = start.end.offset;
  for (const std::string_view payload : payloads) {
    if (cipher != nullptr) {
      append_encrypted_record(buffer_, encryptor_, *cipher, payload, at, current_->incarnation(),
                              start.durable);
    } else if (payload.size() <= kLongestCopy) [[likely]] {
      append_record(buffer_, kind, payload, at, current_->incarnation(), start.durable);
    } else {
      append_record_header(buffer_, kind, payload, at, current_->incarnation(), start.durable);
      // The last byte waits for the final write, so that the record is not complete without it.
      for (const auto piece : {std::string_view(buffer_), payload.substr(0, payload.size() - 1)}) {
        if (Status written = current_->write(buffer_at, piece); !written.is_ok()) {
          return fail_write(written);
        }
        buffer_at += piece.size();
      }
      buffer_.assign(1, payload.back());
      buffer_.resize(at.offset + record_size(payload.size()) - buffer_at);
    }
    at.offset = buffer_at + buffer_.size();
  }
  // A recycled segment may have left the kernel's cache. A block that is written in part is then
  // read first, behind all that a busy device has to write.
  if (options_.syncs != LogSyncs::kEachGroup && buffer_.size() >= kLongWrite &&
      at.offset > round_up_to_block(buffer_at)) {
    buffer_.resize(round_up_to_block(at.offset) - buffer_at);
  }
  if (Status written = current_->write(buffer_at, buffer_); !written.is_ok()) {
    return fail_write(written);
  }
  if (buffer_.capacity() > kKeptBuffer) std::string().swap(buffer_);
  tip_.end = at;
  end_offset_.store(at.offset, std::memory_order_release);
  look_ahead(start.end.offset, at);
  return at;
}

void PwriteLogWriter::look_ahead(uint64_t from, const LogPosition& to) {
  ++writes_;
  const bool is_next_due = to.offset >= current_->size() / kNextAtPart && asked_for_ != to.segment;
  if (!is_next_due && from / kWindowStep == to.offset / kWindowStep) return;
  writes_long_.store(to.offset / writes_ >= kLongWrite, std::memory_order_relaxed);
  wants_window_.store(true, std::memory_order_relaxed);
  if (!is_next_due) return;
  asked_for_ = to.segment;
  wants_next_.store(true, std::memory_order_relaxed);
}

// No segment could be begun: what was appended before is as good as ever and can still be synced.
Status PwriteLogWriter::fail_append(const Status& cause) {
  MutexLock lock(mutex_);
  append_failure_ = cause;
  must_look_.store(true, std::memory_order_release);
  return cause;
}

Status PwriteLogWriter::fail_write(const Status& cause) {
  MutexLock lock(mutex_);
  append_failure_ = cause;
  must_look_.store(true, std::memory_order_release);
  live_[current_->number()].is_tainted = true;
  if (cause.code() != StatusCode::NO_SPACE) sync_failure_ = cause;
  return cause;
}

Status PwriteLogWriter::sync() {
  MutexLock lock(mutex_);
  KVHOST_ASSERT(!is_syncing_, "two threads are syncing the log at the same time");
  if (!sync_failure_.is_ok()) return refused(sync_failure_);
  const LogPosition target = end();
  if (durable_ == target) return Status::ok();
  KVHOST_ASSERT(durable_ < target, "the durable position is beyond the end of the log");
  std::vector<SegmentPointer> segments = unsynced_;
  if (target.offset > kSegmentHeaderSize) segments.push_back(current_);
  is_syncing_ = true;
  lock.unlock();
  Status synced;
  for (std::size_t i = 0; i < segments.size() && synced.is_ok(); ++i) synced = segments[i]->sync();
  lock.lock();
  is_syncing_ = false;
  must_look_.store(true, std::memory_order_release);
  sync_finished_.notify_all();
  if (!synced.is_ok()) {
    append_failure_ = sync_failure_ = as_sync_failure(synced);
    return sync_failure_;
  }
  durable_ = target;
  std::erase_if(unsynced_, [&target](const SegmentPointer& segment) {
    return segment->number() < target.segment;
  });
  return Status::ok();
}

// The log does not end behind this mark: the next record takes its place.
void PwriteLogWriter::note_durable() {
  const Result<Tip> last = tip();
  if (!last || last->durable != last->end) return;
  if (!current_->fits(last->end.offset, record_size(0))) return;
  buffer_.clear();
  append_record(buffer_, RecordKind::kMark, {}, last->end, current_->incarnation(), last->durable);
  if (const Status written = current_->write(last->end.offset, buffer_); !written.is_ok()) {
    static_cast<void>(fail_write(written));
  }
}

Status PwriteLogWriter::rotate() {
  begin_making();
  const Making making(*this);
  return rotate_now();
}

Status PwriteLogWriter::set_key(KeyId key) {
  if (current_ != nullptr && current_->cipher() == known_cipher(key)) {
    const MutexLock lock(mutex_);
    if (key == key_) return Status::ok();
  }
  begin_making();
  const Making making(*this);
  KVHOST_TRY(pool_.set_key(key));
  counter_bytes_ = kCounterBytes;
  {
    const MutexLock lock(mutex_);
    key_ = key;
  }
  return rotate_now();
}

Status PwriteLogWriter::rotate_now() {
  MutexLock lock(mutex_);
  // A sync under way decides how far the log reached.
  while (is_syncing_) sync_finished_.wait(mutex_);
  KVHOST_INVARIANT(is_making_ && next_.empty(),
                   "the log rotates although another segment may claim to follow");
  const bool is_lossy = !sync_failure_.is_ok();
  const bool is_fresh = append_failure_.is_ok() && end().offset == kSegmentHeaderSize &&
                        current_->cipher() == known_cipher(key_);
  if (is_fresh) return Status::ok();
  const LogPosition previous = is_lossy ? durable_ : end();
  lock.unlock();
  const Status begun = begin_segment(previous, options_.segment_size);
  lock.lock();
  if (!begun.is_ok()) return begun;
  append_failure_ = Status::ok();
  must_look_.store(true, std::memory_order_release);
  if (!is_lossy) return Status::ok();
  sync_failure_ = Status::ok();
  unsynced_.clear();
  durable_ = end();
  for (auto& [number, segment] : live_) {
    if (number >= previous.segment && number < end_segment_) segment.is_tainted = true;
  }
  return Status::ok();
}

Status PwriteLogWriter::close() {
  KVHOST_TRY(sync());
  KVHOST_TRY_ASSIGN(Tip last, tip());
  // The mark says that all before it is durable, and that the rest of the segment is unused.
  if (!current_->fits(last.end.offset, record_size(0))) {
    KVHOST_TRY(rotate());
    KVHOST_TRY_ASSIGN(last, tip());
  }
  const std::string_view nothing;
  KVHOST_TRY(write_records(RecordKind::kMark, std::span(&nothing, 1), last).status());
  return sync();
}

Status PwriteLogWriter::release_before(const LogPosition& position) {
  std::map<uint64_t, LiveSegment> released;
  {
    MutexLock lock(mutex_);
    const uint64_t first_kept = std::min(position.segment, end_segment_);
    for (auto at = live_.begin(); at != live_.end() && at->first < first_kept;) {
      released.insert(live_.extract(at++));
    }
    std::erase_if(unsynced_,
                  [&](const SegmentPointer& segment) { return segment->number() < first_kept; });
  }
  Status first_error;
  for (const auto& [number, segment] : released) {
    const std::string path = directory_ + "/" + segment_file_name(number);
    const Status done =
        segment.is_tainted ? files_.remove(path) : pool_.put(path, segment.bytes, segment.key);
    if (done.is_ok()) continue;
    if (first_error.is_ok()) first_error = done;
    if (!files_.exists(path).value_or(true)) continue;
    // The next call tries again, because a change of the key cannot end while this file exists.
    const MutexLock lock(mutex_);
    if (segment.key != key_) live_.emplace(number, segment);
  }
  return first_error;
}

LogPosition PwriteLogWriter::end_position() const {
  MutexLock lock(mutex_);
  return end();
}

LogPosition PwriteLogWriter::durable_position() const {
  MutexLock lock(mutex_);
  return durable_;
}

LogUsage PwriteLogWriter::usage() const {
  MutexLock lock(mutex_);
  LogUsage usage;
  usage.segments = live_.size();
  for (const auto& [number, segment] : live_) {
    usage.bytes += segment.bytes;
    if (segment.key != key_) ++usage.segments_with_other_keys;
  }
  usage.spares = pool_.spares();
  return usage;
}

Result<std::unique_ptr<LogWriter>> LogWriter::open(FileSystem& files, std::string directory,
                                                   const LogOptions& options, const LogEnd& end) {
  if (options.segment_size < 2 * kSegmentHeaderSize || options.segment_size % kBlock != 0) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  directory +
                      ": segment_size: expected a multiple of 4096 that is at least 8192, found " +
                      std::to_string(options.segment_size));
  }
  auto writer = std::make_unique<PwriteLogWriter>(files, std::move(directory), options);
  KVHOST_TRY(writer->start(end));
  return std::unique_ptr<LogWriter>(std::move(writer));
}

}  // namespace kvhost::engine
