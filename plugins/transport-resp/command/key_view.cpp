#include "command/key_view.hpp"

#include <algorithm>

#include "kvhost/detail/boundary.hpp"

namespace kvhost::resp {

namespace {

// More keys than this are found by hash.
constexpr std::size_t kLinearItems = 8;

std::string index_key(uint32_t space, std::string_view key) {
  std::string made(1, static_cast<char>(space));
  made.append(key);
  return made;
}

bool is_changed(const KeyView::Item& item) {
  return item.is_written && (item.is_found || item.was_found);
}

}  // namespace

uint32_t in_space(uint32_t space, uint32_t call_space) {
  return space == call_space ? 0 : KVH_IN_SPACE(space);
}

void KeyView::begin(uint32_t space, uint64_t now_ms, uint64_t max_value_bytes) {
  space_ = space;
  now_ms_ = now_ms;
  max_value_bytes_ = max_value_bytes;
  items_.clear();
  index_.clear();
  cleared_.reset();
}

KeyView::Item* KeyView::item(uint32_t space, std::string_view key) {
  if (items_.size() > kLinearItems) {
    const auto found = index_.find(index_key(space, key));
    return found == index_.end() ? nullptr : &items_[found->second];
  }
  for (auto& each : items_) {
    if (each.space == space && each.key == key) return &each;
  }
  return nullptr;
}

KeyView::Item& KeyView::wanted(uint32_t space, std::string_view key) {
  if (Item* const known = item(space, key)) return *known;
  Item& made = items_.emplace_back();
  made.space = space;
  made.key = key;
  if (items_.size() == kLinearItems + 1) {
    for (std::size_t i = 0; i < items_.size(); ++i) {
      index_.emplace(index_key(items_[i].space, items_[i].key), i);
    }
  } else if (items_.size() > kLinearItems) {
    index_.emplace(index_key(space, key), items_.size() - 1);
  }
  return made;
}

void KeyView::want(uint32_t space, std::string_view key) { wanted(space, key); }

void KeyView::loaded(std::size_t index, const kvh_entry& entry) {
  Item& item = items_[index];
  item.was_found = item.is_found = entry.lookup == KVH_LOOKUP_FOUND;
  item.version = item.was_found ? entry.version : 0;
  item.record.value.assign(item.was_found ? detail::to_view(entry.value) : std::string_view());
  item.record.expires_at_ms = entry.expires_at_ms;
  item.record.ttl_ms = entry.ttl_ms;
}

void KeyView::add_loaded(uint32_t space, std::string_view key, const EntryView& entry) {
  Item& item = wanted(space, key);
  item.was_found = entry.found;
  item.version = entry.found ? entry.version : 0;
  item.is_found = entry.found && !cleared_.test(space);
  if (item.is_found) item.record = {std::string(entry.value), entry.expires_at_ms, entry.ttl_ms};
}

uint64_t KeyView::version(uint32_t space, std::string_view key) const {
  const Item* const found = item(space, key);
  return found == nullptr ? 0 : found->version;
}

void KeyView::restart(uint64_t now_ms) {
  now_ms_ = now_ms;
  cleared_.reset();
  sealed_.clear();
  sealed_bytes_ = 0;
  for (auto& each : items_) {
    each.was_found = each.is_found = each.is_written = each.is_sealed = each.is_final = false;
    each.version = 0;
    std::string().swap(each.record.value);  // an assignment would keep its buffer
    each.record = {};
  }
}

// ---- handlers

const Record* KeyView::find(uint32_t space, std::string_view key) const {
  const Item* const found = item(space, key);
  return found != nullptr && found->is_found ? &found->record : nullptr;
}

void KeyView::put(uint32_t space, std::string_view key, std::string value, Expiry expiry) {
  if (expiry.kind == Expiry::Kind::kAt && expiry.ms <= now_ms_) return erase(space, key);
  Item& item = wanted(space, key);
  item.keeps_value =
      item.is_found && (!item.is_written || item.keeps_value) && value == item.record.value;
  item.is_written = item.is_found = true;
  item.expiry = expiry;
  item.record.value = std::move(value);
  switch (expiry.kind) {
    case Expiry::Kind::kNever:
      item.record.expires_at_ms = item.record.ttl_ms = 0;
      break;
    case Expiry::Kind::kAfter:
      item.record.expires_at_ms = now_ms_ + expiry.ms;
      item.record.ttl_ms = expiry.ms;
      break;
    case Expiry::Kind::kAt:
      item.record.expires_at_ms = expiry.ms;
      item.record.ttl_ms = expiry.ms - now_ms_;
  }
}

void KeyView::change(std::string_view key, std::string value) {
  Item& item = wanted(space_, key);
  if (!item.is_found) return put(key, std::move(value), Expiry::never());
  if (!item.is_written && !item.is_sealed) item.expiry = item.record.expiry();
  item.is_written = true;
  item.keeps_value = false;
  item.record.value = std::move(value);
}

void KeyView::erase(uint32_t space, std::string_view key) {
  Item& item = wanted(space, key);
  item.is_written = true;
  item.is_found = false;
  item.record = {};
}

void KeyView::erase_all(uint32_t space) {
  cleared_.set(space);
  for (auto& each : items_) {
    if (each.space != space) continue;
    each.is_found = each.is_written = false;
    each.record = {};
  }
}

// ---- the store

// A filter takes a put under the condition "absent" for the creation of its key, so a batch must
// not change a key that it has created. Nor may it write a key that it has deleted, because etcd's
// watchers get only the last event of each key in a batch.
bool KeyView::seal(std::size_t max_bytes) {
  std::size_t bytes = sealed_bytes_;
  for (const Item& each : items_) {
    if (!each.is_written) continue;
    if (each.is_final) return false;
    bytes += each.key.size() + each.record.value.size();
  }
  if (cleared_.any() || bytes > max_bytes) return false;
  sealed_bytes_ = bytes;
  for (Item& each : items_) {
    if (is_changed(each)) {
      sealed_.push_back(each);
      each.is_sealed = true;
      each.is_final = !each.was_found || !each.is_found;
    }
    each.is_written = false;
  }
  return true;
}

void KeyView::drop_unsealed() {
  cleared_.reset();
  for (Item& each : items_) each.is_written = false;
}

bool KeyView::has_changes() const {
  return cleared_.any() || !sealed_.empty() || std::ranges::any_of(items_, is_changed);
}

bool KeyView::has_expiry_change() const {
  return std::ranges::any_of(items_, [](const Item& each) {
    return each.is_written && each.is_found && each.keeps_value;
  });
}

std::vector<kvh_op> KeyView::changes(uint32_t call_space, bool uses_expire) const {
  std::vector<kvh_op> ops;
  for (uint32_t space = 0; space < kDatabases; ++space) {
    if (!cleared_.test(space)) continue;
    kvh_op& op = ops.emplace_back(kvh_op{});
    op.type = KVH_OP_DELETE_RANGE;
    op.flags = KVH_OP_TO_END | in_space(space, call_space);
  }
  const auto add = [&](const Item& each) {
    if (!is_changed(each)) return;
    kvh_op& op = ops.emplace_back(kvh_op{});
    op.type = each.is_found ? KVH_OP_PUT : KVH_OP_DELETE;
    op.flags = in_space(each.space, call_space);
    op.key = detail::to_bytes(each.key);
    if (!each.is_found) return;
    if (uses_expire && each.keeps_value) {
      op.type = KVH_OP_EXPIRE;
    } else {
      op.value = detail::to_bytes(each.record.value);
    }
    if (each.expiry.kind == Expiry::Kind::kAfter) op.ttl_ms = each.expiry.ms;
    if (each.expiry.kind == Expiry::Kind::kAt) op.expires_at_ms = each.expiry.ms;
  };
  std::ranges::for_each(sealed_, add);
  std::ranges::for_each(items_, add);
  return ops;
}

std::vector<kvh_condition> KeyView::conditions(uint32_t call_space) const {
  std::vector<kvh_condition> all;
  all.reserve(items_.size());
  for (const auto& each : items_) {
    kvh_condition& condition = all.emplace_back(kvh_condition{});
    condition.type =
        (each.was_found ? KVH_IF_VERSION : KVH_IF_ABSENT) | in_space(each.space, call_space);
    condition.key = detail::to_bytes(each.key);
    condition.version = each.version;
  }
  return all;
}

}  // namespace kvhost::resp
