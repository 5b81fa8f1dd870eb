#include "kvhost/client/types.hpp"
#include "kvhost/slots.hpp"

namespace kvhost::client {

WriteBatch::Op& WriteBatch::add(uint32_t type, uint32_t flags, std::string_view key,
                                std::string_view value) {
  bytes_ += key.size() + value.size();
  Op& op = ops_.emplace_back();
  op.type = type;
  op.flags = flags;
  op.key = key;
  op.value = value;
  return op;
}

WriteBatch& WriteBatch::require(uint32_t type, std::string_view key, uint64_t version,
                                std::string_view value) {
  bytes_ += key.size() + value.size();
  conditions_.push_back({type, std::string(key), version, std::string(value)});
  return *this;
}

WriteBatch& WriteBatch::put(std::string_view key, std::string_view value,
                            std::chrono::milliseconds ttl, bool keep_ttl) {
  add(KVH_OP_PUT, keep_ttl ? KVH_OP_KEEP_TTL : 0, key, value).ttl_ms =
      ttl.count() > 0 ? static_cast<uint64_t>(ttl.count()) : 0;
  return *this;
}

WriteBatch& WriteBatch::put_leased(std::string_view key, std::string_view value, int64_t lease) {
  add(KVH_OP_PUT, KVH_OP_LEASED, key, value).by = lease;
  return *this;
}

WriteBatch& WriteBatch::put_until(std::string_view key, std::string_view value,
                                  uint64_t expires_at_ms) {
  add(KVH_OP_PUT, 0, key, value).expires_at_ms = expires_at_ms;
  return *this;
}

WriteBatch& WriteBatch::erase(std::string_view key, bool want_existed) {
  add(KVH_OP_DELETE, want_existed ? KVH_OP_WANT_EXISTED : 0, key, {});
  return *this;
}

WriteBatch& WriteBatch::erase_range(std::string_view start, std::optional<std::string_view> end) {
  add(KVH_OP_DELETE_RANGE, end ? 0 : KVH_OP_TO_END, start, end.value_or(std::string_view()));
  return *this;
}

WriteBatch& WriteBatch::increment(std::string_view key, int64_t by) {
  add(KVH_OP_INCREMENT, 0, key, {}).by = by;
  return *this;
}

WriteBatch& WriteBatch::expire(std::string_view key, std::chrono::milliseconds ttl) {
  add(KVH_OP_EXPIRE, 0, key, {}).ttl_ms = ttl.count() > 0 ? static_cast<uint64_t>(ttl.count()) : 0;
  return *this;
}

WriteBatch& WriteBatch::require_absent(std::string_view key) {
  return require(KVH_IF_ABSENT, key, 0, {});
}
WriteBatch& WriteBatch::require_present(std::string_view key) {
  return require(KVH_IF_PRESENT, key, 0, {});
}
WriteBatch& WriteBatch::require_version(std::string_view key, uint64_t version) {
  return require(KVH_IF_VERSION, key, version, {});
}
WriteBatch& WriteBatch::require_value(std::string_view key, std::string_view value) {
  return require(KVH_IF_VALUE, key, 0, value);
}

void WriteBatch::clear() {
  ops_.clear();
  conditions_.clear();
  bytes_ = 0;
}

Range Range::with_prefix(std::string_view prefix) {
  Range range;
  range.start = prefix;
  range.end = prefix_end(prefix);
  return range;
}

Range Range::of_key(std::string_view key) { return {std::string(key), std::string(key) + '\0'}; }

std::optional<uint32_t> Range::slot() const {
  if (end == start + '\0') return key_slot(start);
  const std::string_view tag = hash_tag(start);
  if (tag.empty() || !end) return std::nullopt;
  const std::size_t tag_end = static_cast<std::size_t>(tag.end() - start.data()) + 1;
  if (end > prefix_end(start.substr(0, tag_end))) return std::nullopt;
  return key_slot(start);
}

}  // namespace kvhost::client
