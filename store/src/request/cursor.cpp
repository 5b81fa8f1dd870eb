#include "request/cursor.hpp"

#include <utility>

#include "request/entry_ttl.hpp"
#include "request/key_facts.hpp"

namespace kvhost::host {

void CursorPage::add(std::string_view key, std::string_view value, uint64_t version,
                     uint64_t expires_at_ms, uint64_t now_ms) {
  bytes_.insert(bytes_.end(), key.begin(), key.end());
  bytes_.insert(bytes_.end(), value.begin(), value.end());
  rows_.push_back({sizeof(kvh_entry),
                   KVH_LOOKUP_FOUND,
                   {nullptr, key.size()},
                   {nullptr, value.size()},
                   version,
                   expires_at_ms,
                   ttl_left_ms(expires_at_ms, now_ms)});
}

void CursorPage::seal() {
  const char* at = bytes_.data();
  for (kvh_entry& row : rows_) {
    row.key.data = at;
    row.value.data = at + row.key.size;
    at += row.key.size + row.value.size;
  }
}

void Cursor::open(engine::Engine& engine, uint64_t now_ms) {
  if (!is_open() && !state_.moment) state_.snapshot = engine.snapshot();
  opened_ms_ = now_ms != 0 ? now_ms : engine.now_ms();
}

Result<CursorPage> Cursor::read_page(engine::Engine& engine, uint64_t max_rows, uint64_t max_bytes,
                                     const SlotSet* visible) {
  CursorPage page;
  engine::ReadOptions options;
  options.snapshot = state_.snapshot.get();
  options.now_ms = opened_ms_;
  const uint64_t now_ms = engine.now_ms();
  Position at = next_;
  for (; at.finished_ranges < ranges_.size(); at = {at.finished_ranges + 1, std::nullopt}) {
    const KeyInterval& range =
        ranges_[reverse_ ? ranges_.size() - 1 - at.finished_ranges : at.finished_ranges];
    KVHOST_TRY_ASSIGN(const auto rows, engine.iterator(options, {space(), range.start, range.end}));
    if (at.key) {
      reverse_ ? rows->seek_for_prev(*at.key) : rows->seek(*at.key);
    } else {
      reverse_ ? rows->seek_to_last() : rows->seek_to_first();
    }
    while (rows->valid() && page.rows().size() < max_rows) {
      const std::string_view key = rows->key();
      if (visible != nullptr && !visible->contains(key_slot(key))) {
        reverse_ ? rows->prev() : rows->next();
        continue;
      }
      const std::string_view value = keys_only_ ? std::string_view() : rows->value();
      if (!page.rows().empty() && page.bytes() + key.size() + value.size() > max_bytes) break;
      page.add(key, value, rows->version(), rows->expires_at_ms(), now_ms);
      if (state_.is_tracked)
        KVHOST_TRY(add_facts(engine, options, space(), key, page.last_row()).status());
      reverse_ ? rows->prev() : rows->next();
    }
    KVHOST_TRY(rows->status());
    if (!rows->valid()) continue;
    at.key = rows->key();
    break;
  }
  previous_ = std::exchange(next_, std::move(at));
  page.seal();
  return page;
}

}  // namespace kvhost::host
