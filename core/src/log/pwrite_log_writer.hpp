// The LogWriter that hands records to the kernel by positioned writes.
//
// The next segment is begun ahead, beside the appends. Its header must say where the log leaves the
// current one: at that one's very end. So when the time comes, what is left of the current segment
// is filled by a mark, and the log goes on in the next one without touching a file.
//
// Threads:   as LogWriter says. The appending thread owns buffer_, tip_ and current_, which only
//            it changes, under the mutex. An append takes no lock: it moves end_offset_, and looks
//            at what the others have changed (durable_, the failures) only when told to.
// Errors:    append_failure_ stops appends; sync_failure_ (set along with it) stops syncs, too.
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "base/random.hpp"
#include "log/log_writer.hpp"
#include "log/segment_pool.hpp"
#include "log/segment_writer.hpp"

namespace kvhost::engine {

class PwriteLogWriter final : public LogWriter {
 public:
  PwriteLogWriter(FileSystem& files, std::string directory, const LogOptions& options);

  // The work of LogWriter::open().
  Status start(const LogEnd& end);

  Result<LogPosition> append(std::string_view payload) override;
  Result<LogPosition> append_group(std::span<const std::string_view> payloads) override;
  Status sync() override;
  void note_durable() override;
  Status rotate() override;
  Status set_key(KeyId key) override;
  Status close() override;
  Status release_before(const LogPosition& position) override;
  bool needs_spare() const override { return pool_.spares() == 0; }
  Status prepare_spare() override { return pool_.prepare(); }
  bool needs_next() const override { return wants_next_.load(std::memory_order_relaxed); }
  Status prepare_next() override;
  bool needs_window_moved() const override { return wants_window_.load(std::memory_order_relaxed); }
  void move_window() override;
  LogPosition end_position() const override;
  LogPosition durable_position() const override;
  LogUsage usage() const override;

 private:
  using SegmentPointer = std::shared_ptr<SegmentWriter>;

  // A segment file that has not been released.
  struct LiveSegment {
    uint64_t bytes = 0;
    uint64_t incarnation = 0;
    // A failed write or sync touched it: never to be used again.
    bool is_tainted = false;
    KeyId key = kPlaintext;
  };
  // What an append begins from.
  struct Tip {
    LogPosition end;
    LogPosition durable;
  };

  // By the appending thread.
  Result<Tip> tip();
  Result<LogPosition> write_records(RecordKind kind, std::span<const std::string_view> payloads,
                                    const Tip& start);
  // Asks for what the background has to do after a write from `from` to `to`.
  void look_ahead(uint64_t from, const LogPosition& to);
  Status adopt_existing();
  Status make_durable(uint64_t number, const LogEnd& end);
  // Shortens the segment where the log before this life ended, whose successor is durable.
  void trim(const LogPosition& end);
  // A new segment of at least `bytes` that goes on from `previous`. One thread at a time.
  Result<SegmentPointer> make_segment(const LogPosition& previous, uint64_t bytes);
  // Makes such a segment the current one.
  Status begin_segment(const LogPosition& previous, uint64_t bytes);
  // Leaves the current segment for one that takes `bytes`: the prepared one, if it fits.
  Status switch_segment(const Tip& from, uint64_t bytes);
  Status rotate_now();
  // Where the next segment to be made ahead goes on from; nothing when none is to be made now. Ends
  // with finish_making(), like begin_making().
  std::optional<LogPosition> begin_making_next(std::size_t most);
  // The segment made ahead to follow the current one, if it takes `bytes`; waits for one on its
  // way. It stays the first of next_ until it is entered: what is made meanwhile goes on from it.
  SegmentPointer next_for(uint64_t bytes);
  // Waits for a making under way, and keeps others from beginning one. What was made ahead says
  // that the log went on to the end of the current segment: it is forgotten. That leaves files that
  // no header names, which are released like the others.
  void begin_making();
  void finish_making();
  // Ends the making also when memory runs out in it: whoever comes next would wait for ever.
  struct Making {
    explicit Making(PwriteLogWriter& writer) : log(writer) {}
    ~Making() { log.finish_making(); }
    Making(const Making&) = delete;
    Making& operator=(const Making&) = delete;
    PwriteLogWriter& log;
  };
  // Writes a mark over the last `bytes` of the current segment.
  Status fill_rest(const Tip& from, uint64_t bytes);
  void enter(SegmentPointer segment);
  // Null beyond the last.
  SegmentPointer unsynced(std::size_t index) const;
  void abandon_number(uint64_t number, uint64_t bytes);
  Status fail_append(const Status& cause);
  Status fail_write(const Status& cause);
  uint64_t incarnation_of(uint64_t segment) const KVHOST_REQUIRES(mutex_);
  LogPosition end() const KVHOST_REQUIRES(mutex_) {
    return {end_segment_, end_offset_.load(std::memory_order_acquire)};
  }
  void set_end(const LogPosition& end) KVHOST_REQUIRES(mutex_);

  FileSystem& files_;
  const std::string directory_;
  const LogOptions options_;
  SegmentPool pool_;

  SegmentPointer current_;
  std::string buffer_;
  RecordEncryptor encryptor_;
  // The most that encryption adds to a payload, in the current segment or a later one.
  uint64_t counter_bytes_ = options_.key == kPlaintext ? 0 : kCounterBytes;
  Tip tip_;
  // The segment that a next one was asked for last.
  uint64_t asked_for_ = 0;
  uint64_t writes_ = 0;  // to the current segment
  std::atomic<bool> writes_long_{false};
  std::atomic<bool> wants_next_{false};
  std::atomic<bool> wants_window_{false};
  // An append stands still until another segment is entered.
  std::atomic<bool> is_next_awaited_{false};
  // durable_ or append_failure_ has changed since the appending thread looked.
  std::atomic<bool> must_look_{true};
  // Moved by the appending thread alone; read under the mutex, beside end_segment_.
  std::atomic<uint64_t> end_offset_{0};

  mutable Mutex mutex_;
  CondVar sync_finished_;
  CondVar making_finished_;
  KeyId key_ KVHOST_GUARDED_BY(mutex_) = options_.key;  // of new segments
  Random incarnations_ KVHOST_GUARDED_BY(mutex_);
  uint64_t next_number_ KVHOST_GUARDED_BY(mutex_) = 1;
  // Made ahead, each to go on from the end of the one before it.
  std::deque<SegmentPointer> next_ KVHOST_GUARDED_BY(mutex_);
  // A segment is being made, or decided upon, by one thread.
  bool is_making_ KVHOST_GUARDED_BY(mutex_) = false;
  uint64_t end_segment_ KVHOST_GUARDED_BY(mutex_) = 0;
  LogPosition durable_ KVHOST_GUARDED_BY(mutex_);
  Status append_failure_ KVHOST_GUARDED_BY(mutex_);
  Status sync_failure_ KVHOST_GUARDED_BY(mutex_);
  bool is_syncing_ KVHOST_GUARDED_BY(mutex_) = false;
  // Segments before the current one with records that no sync has covered, oldest first.
  std::vector<SegmentPointer> unsynced_ KVHOST_GUARDED_BY(mutex_);
  std::map<uint64_t, LiveSegment> live_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::engine
