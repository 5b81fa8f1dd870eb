#include "session/key_reader.hpp"

#include <algorithm>
#include <vector>

namespace kvhost::resp {

Flight::Wait KeyReader::read() {
  const auto& items = view_.items();
  const uint32_t space = items[next_].space;
  const std::size_t most = std::min(items.size() - next_, max_keys_);
  kvh_bytes single{};
  std::vector<kvh_bytes> many(most == 1 ? 0 : most);
  kvh_bytes* const keys = most == 1 ? &single : many.data();
  for (keys_ = bytes_ = 0; keys_ < most && items[next_ + keys_].space == space; ++keys_) {
    keys[keys_] = detail::to_bytes(items[next_ + keys_].key);
  }
  const auto take = [](void* ctx, const kvh_entry* all, uint64_t count, uint64_t stride) noexcept {
    auto& self = *static_cast<KeyReader*>(ctx);
    return self.flight_.in_sink([&] { self.load(all, count, stride); });
  };
  const auto wait = flight_.call(&kvh_store::read, space, keys, keys_, kvh_entry_sink{take, this});
  was_pending_ = wait.is_pending;
  if (was_pending_) flight_.session().gets().read_began();
  return wait;
}

void KeyReader::load(const kvh_entry* entries, uint64_t count, uint64_t stride) {
  uint64_t hits = 0;
  for (uint64_t i = 0; i < count; ++i) {
    kvh_entry entry = detail::strided(entries, stride, i);
    hits += entry.lookup == KVH_LOOKUP_FOUND ? 1 : 0;
    if (!options_.keeps_values) entry.value = {};
    bytes_ += entry.value.size;
    if (bytes_ > options_.max_bytes) return;
    view_.loaded(next_++, entry);
  }
  if (!options_.counts_hits) return;
  ServerCounters& counters = flight_.session().server().counters;
  if (hits != 0) counters.hits.fetch_add(hits, std::memory_order_relaxed);
  if (hits != count) counters.misses.fetch_add(count - hits, std::memory_order_relaxed);
}

Status KeyReader::accept(const Status& status) {
  if (was_pending_) flight_.session().gets().read_ended(bytes_);
  if (bytes_ > options_.max_bytes) return {StatusCode::TOO_LARGE, {}};
  if (status.is_ok()) return {};
  if (status.code() != StatusCode::TOO_LARGE || options_.keeps_values || keys_ == 1) return status;
  max_keys_ = keys_ / 2;
  return {};
}

}  // namespace kvhost::resp
