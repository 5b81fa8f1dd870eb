// A place in a range that a client walks page by page, over one state of the engine.
//
// Threads:   one page at a time; try_begin() and end() guard that. The rest by the page's owner.
// Lifetime:  holds a snapshot, from the first page on or from the start. It has an iterator only
//            while it reads a page, so a slow client keeps no memtable or table alive.
// Errors:    those of the iterator.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/permissions.hpp"
#include "kvhost/abi/store.h"
#include "kvhost/engine/engine.hpp"
#include "kvhost/result.hpp"
#include "kvhost/slots.hpp"
#include "request/byte_reservation.hpp"

namespace kvhost::host {

// Rows with the bytes that they point to.
class CursorPage {
 public:
  void add(std::string_view key, std::string_view value, uint64_t version, uint64_t expires_at_ms,
           uint64_t now_ms);
  kvh_entry& last_row() { return rows_.back(); }
  // Points the rows at the bytes; after the last add().
  void seal();
  const std::vector<kvh_entry>& rows() const { return rows_; }
  uint64_t bytes() const { return bytes_.size(); }

 private:
  // Not a string: a short one keeps its bytes inside, and they would move with the page.
  std::vector<char> bytes_;
  std::vector<kvh_entry> rows_;
};

class Cursor {
 public:
  // `ranges` are disjoint and in ascending order.
  Cursor(uint32_t space, std::vector<KeyInterval> ranges, bool reverse, bool keys_only,
         bool is_tracked, ByteReservation key_bytes)
      : space_(space),
        ranges_(std::move(ranges)),
        reverse_(reverse),
        keys_only_(keys_only),
        is_tracked_(is_tracked),
        key_bytes_(std::move(key_bytes)) {}

  // Fixes what the pages show: `snapshot`, or else the newest state, at `now_ms`, or else now.
  void open(engine::Engine& engine, std::shared_ptr<const engine::Snapshot> snapshot = nullptr,
            uint64_t now_ms = 0);
  // The past state that the owner of the first page has to open.
  void set_moment(Moment moment) { moment_ = moment; }
  std::optional<Moment> moment() const { return moment_; }
  bool is_open() const { return snapshot_ != nullptr; }
  uint64_t version() const { return is_open() ? snapshot_->sequence() : 0; }
  const engine::Snapshot* snapshot() const { return snapshot_.get(); }
  bool is_tracked() const { return is_tracked_; }
  uint32_t space() const { return space_; }
  const std::vector<KeyInterval>& ranges() const { return ranges_; }

  // False while another page is being read.
  bool try_begin() { return !busy_.exchange(true, std::memory_order_acquire); }
  void end() { busy_.store(false, std::memory_order_release); }

  // The next rows: at least one unless the range is used up. With `visible`, the keys of other
  // slots are skipped.
  Result<CursorPage> read_page(engine::Engine& engine, uint64_t max_rows, uint64_t max_bytes,
                               const SlotSet* visible = nullptr);
  // Puts the cursor back to before the last page, which nobody got.
  void unread() { next_ = previous_; }

 private:
  const uint32_t space_;
  const std::vector<KeyInterval> ranges_;
  const bool reverse_;
  const bool keys_only_;
  const bool is_tracked_;
  const ByteReservation key_bytes_;
  std::atomic<bool> busy_{false};
  std::shared_ptr<const engine::Snapshot> snapshot_;
  std::optional<Moment> moment_;
  uint64_t opened_ms_ = 0;
  struct Position {
    std::size_t finished_ranges = 0;
    std::optional<std::string> key;  // empty at the beginning of a range
  };
  Position next_;
  Position previous_;  // where the last page began
};

}  // namespace kvhost::host
