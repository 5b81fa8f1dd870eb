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

#include "request/permissions.hpp"
#include "kvhost/abi/store.h"
#include "kvhost/engine/engine.hpp"
#include "kvhost/result.hpp"
#include "kvhost/slots.hpp"
#include "request/byte_reservation.hpp"
#include "request/read_state.hpp"

namespace kvhost::host {

// Rows with the bytes that they point to.
class CursorPage {
 public:
  void add(std::string_view key, std::string_view value, uint64_t version, uint64_t expires_at_ms,
           uint64_t now_ms);
  void reserve(uint64_t bytes) { bytes_.reserve(bytes); }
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
  Cursor(ReadState state, std::vector<KeyInterval> ranges, bool reverse, bool keys_only,
         ByteReservation key_bytes)
      : state_(std::move(state)),
        ranges_(std::move(ranges)),
        reverse_(reverse),
        keys_only_(keys_only),
        key_bytes_(std::move(key_bytes)) {}

  // Fixes the time of the pages: `now_ms`, or else now. Pins the newest state if none was named.
  // The owner of the first page resolves a moment.
  void open(engine::Engine& engine, uint64_t now_ms = 0);
  ReadState& state() { return state_; }
  bool is_open() const { return state_.snapshot != nullptr; }
  uint64_t version() const { return is_open() ? state_.snapshot->sequence() : 0; }
  uint32_t space() const { return state_.space; }
  const std::vector<KeyInterval>& ranges() const { return ranges_; }

  // A cursor without values can read the keys' facts instead, if they mirror its range. It asks
  // once.
  bool may_use_facts() const {
    return keys_only_ && state_.is_tracked && ranges_.size() == 1 && !uses_facts_.has_value();
  }
  void use_facts(bool is_mirrored) { uses_facts_ = is_mirrored; }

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
  ReadState state_;
  const std::vector<KeyInterval> ranges_;
  const bool reverse_;
  const bool keys_only_;
  const ByteReservation key_bytes_;
  std::atomic<bool> busy_{false};
  uint64_t opened_ms_ = 0;
  std::optional<bool> uses_facts_;
  struct Position {
    std::size_t finished_ranges = 0;
    std::optional<std::string> key;  // empty at the beginning of a range
  };
  Position next_;
  Position previous_;  // where the last page began
};

}  // namespace kvhost::host
