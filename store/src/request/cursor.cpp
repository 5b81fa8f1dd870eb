#include "request/cursor.hpp"

#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "request/entry_ttl.hpp"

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

std::string_view CursorPage::first_key() const {
  return rows_.empty() ? std::string_view() : detail::to_view(rows_.front().key);
}

void Cursor::open(engine::Engine& engine, std::shared_ptr<const engine::Snapshot> snapshot,
                  uint64_t now_ms) {
  snapshot_ = snapshot != nullptr ? std::move(snapshot) : engine.snapshot();
  opened_ms_ = now_ms != 0 ? now_ms : engine.now_ms();
}

Result<CursorPage> Cursor::read_page(engine::Engine& engine, uint64_t max_rows,
                                     uint64_t max_bytes) {
  CursorPage page;
  if (is_used_up_) return page;
  engine::ReadOptions options;
  options.snapshot = snapshot_.get();
  options.now_ms = opened_ms_;
  KVHOST_TRY_ASSIGN(const auto rows, engine.iterator(options, range_));
  if (next_key_) {
    reverse_ ? rows->seek_for_prev(*next_key_) : rows->seek(*next_key_);
  } else {
    reverse_ ? rows->seek_to_last() : rows->seek_to_first();
  }
  const uint64_t now_ms = engine.now_ms();
  while (rows->valid() && page.rows().size() < max_rows) {
    const std::string_view key = rows->key();
    const std::string_view value = keys_only_ ? std::string_view() : rows->value();
    if (!page.rows().empty() && page.bytes() + key.size() + value.size() > max_bytes) break;
    page.add(key, value, rows->version(), rows->expires_at_ms(), now_ms);
    reverse_ ? rows->prev() : rows->next();
  }
  KVHOST_TRY(rows->status());
  if (rows->valid()) next_key_ = rows->key();
  is_used_up_ = !rows->valid();
  page.seal();
  return page;
}

void Cursor::unread(const CursorPage& page) {
  if (page.rows().empty()) return;
  next_key_ = page.first_key();
  is_used_up_ = false;
}

}  // namespace kvhost::host
