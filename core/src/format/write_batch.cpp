#include "kvhost/engine/write_batch.hpp"

#include "format/write_batch_format.hpp"

namespace kvhost::engine {

namespace wire = write_batch_format;

namespace {

// Counts lie at fixed places so that adding an entry patches them without moving bytes.
void count_one_more(std::string& bytes, std::size_t at) {
  store_fixed32(bytes.data() + at, load_fixed32(bytes.data() + at) + 1);
}

void begin_entry(std::string& bytes, uint8_t tag, uint32_t space, std::string_view key) {
  // One growth and one pass for the parts that every entry has.
  char head[1 + kMaxVarint32 + kMaxVarint64];
  char* at = head;
  *at++ = static_cast<char>(tag);
  at = store_varint64(at, space);
  at = store_varint64(at, key.size());
  bytes.append(head, static_cast<std::size_t>(at - head));
  bytes.append(key);
}

void begin_op(std::string& bytes, OpType type, uint32_t space, std::string_view key) {
  count_one_more(bytes, wire::kOpCountAt);
  begin_entry(bytes, static_cast<uint8_t>(type), space, key);
}

void begin_condition(std::string& bytes, ConditionType type, uint32_t space, std::string_view key) {
  count_one_more(bytes, wire::kConditionCountAt);
  begin_entry(bytes, static_cast<uint8_t>(wire::kConditionTag | static_cast<uint8_t>(type)), space,
              key);
}

void require_format(std::string& bytes, uint8_t version) {
  if (static_cast<uint8_t>(bytes[0]) < version) bytes[0] = static_cast<char>(version);
}

void append_expiry(std::string& bytes, Expiry expiry) {
  bytes.push_back(static_cast<char>(expiry.kind));
  if (wire::expiry_has_value(expiry.kind)) append_varint64(bytes, expiry.value_ms);
}

constexpr uint64_t zigzag(int64_t value) {
  return (static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63);
}

}  // namespace

WriteBatch::WriteBatch() { clear(); }

void WriteBatch::clear() {
  bytes_.assign(wire::kHeaderSize, '\0');
  bytes_[0] = static_cast<char>(wire::kVersion);
}

void WriteBatch::put(uint32_t space, std::string_view key, std::string_view value, Expiry expiry,
                     uint8_t flags) {
  if ((flags & kAppendAnswers) != 0) require_format(bytes_, wire::kVersionWithAnswers);
  begin_op(bytes_, OpType::kPut, space, key);
  bytes_.push_back(static_cast<char>(flags));
  append_expiry(bytes_, expiry);
  append_length_prefixed(bytes_, value);
}

void WriteBatch::put_leased(uint32_t space, std::string_view key, std::string_view value,
                            int64_t lease, Expiry expiry, uint8_t flags) {
  require_format(bytes_, wire::kVersionWithTry);
  begin_op(bytes_, OpType::kPut, space, key);
  bytes_.push_back(static_cast<char>(flags | wire::kLeasedFlag));
  append_expiry(bytes_, expiry);
  append_varint64(bytes_, static_cast<uint64_t>(lease));
  append_length_prefixed(bytes_, value);
}

void WriteBatch::erase_version(uint32_t space, std::string_view key, uint64_t version) {
  require_format(bytes_, wire::kVersionWithTry);
  begin_op(bytes_, OpType::kEraseVersion, space, key);
  append_varint64(bytes_, version);
}

void WriteBatch::track(uint32_t space, uint64_t from) {
  require_format(bytes_, wire::kVersionWithTry);
  begin_op(bytes_, OpType::kTrack, space, {});
  append_varint64(bytes_, from);
}

void WriteBatch::erase(uint32_t space, std::string_view key, uint8_t flags) {
  begin_op(bytes_, OpType::kDelete, space, key);
  bytes_.push_back(static_cast<char>(flags));
}

void WriteBatch::erase_range(uint32_t space, std::string_view start,
                             std::optional<std::string_view> end) {
  begin_op(bytes_, OpType::kDeleteRange, space, start);
  bytes_.push_back(end ? 1 : 0);
  if (end) append_length_prefixed(bytes_, *end);
}

void WriteBatch::increment(uint32_t space, std::string_view key, int64_t by) {
  begin_op(bytes_, OpType::kIncrement, space, key);
  append_varint64(bytes_, zigzag(by));
}

void WriteBatch::try_increment(uint32_t space, std::string_view key, int64_t by) {
  require_format(bytes_, wire::kVersionWithTry);
  const std::size_t tag_at = bytes_.size();
  increment(space, key, by);
  bytes_[tag_at] = static_cast<char>(wire::kTryIncrementTag);
}

void WriteBatch::expire(uint32_t space, std::string_view key, Expiry expiry) {
  require_format(bytes_, wire::kVersionWithExpire);
  begin_op(bytes_, OpType::kExpire, space, key);
  append_expiry(bytes_, expiry);
}

void WriteBatch::require_absent(uint32_t space, std::string_view key) {
  begin_condition(bytes_, ConditionType::kAbsent, space, key);
}

void WriteBatch::require_present(uint32_t space, std::string_view key) {
  begin_condition(bytes_, ConditionType::kPresent, space, key);
}

void WriteBatch::require_version(uint32_t space, std::string_view key, uint64_t version) {
  begin_condition(bytes_, ConditionType::kVersion, space, key);
  append_varint64(bytes_, version);
}

void WriteBatch::require_value(uint32_t space, std::string_view key, std::string_view value) {
  begin_condition(bytes_, ConditionType::kValue, space, key);
  append_length_prefixed(bytes_, value);
}

void WriteBatch::require_comparison(uint32_t space, std::string_view key,
                                    const Comparison& comparison, int64_t number,
                                    std::string_view value) {
  require_format(bytes_, wire::kVersionWithTry);
  begin_condition(bytes_, ConditionType::kCompare, space, key);
  const int range = comparison.end ? wire::kRangeFlag : wire::kRangeFlag | wire::kToEndFlag;
  bytes_.push_back(static_cast<char>(comparison.field));
  bytes_.push_back(static_cast<char>(comparison.relation));
  bytes_.push_back(static_cast<char>((comparison.is_negated ? wire::kNegatedFlag : 0) |
                                     (comparison.is_range ? range : 0)));
  if (comparison.field == Comparison::Field::kValue) {
    append_length_prefixed(bytes_, value);
  } else {
    append_varint64(bytes_, static_cast<uint64_t>(number));
  }
  if (comparison.is_range && comparison.end) append_length_prefixed(bytes_, *comparison.end);
}

void WriteBatch::require_tracked(uint32_t space) {
  require_format(bytes_, wire::kVersionWithTry);
  begin_condition(bytes_, ConditionType::kTracked, space, {});
}

void WriteBatch::raise_versions(uint64_t floor) {
  require_format(bytes_, wire::kVersionWithFloor);
  begin_condition(bytes_, ConditionType::kVersionFloor, 0, {});
  append_varint64(bytes_, floor);
}

void WriteBatch::append(const WriteBatch& other) {
  require_format(bytes_, static_cast<uint8_t>(other.bytes_[0]));
  store_fixed32(bytes_.data() + wire::kOpCountAt, op_count() + other.op_count());
  store_fixed32(bytes_.data() + wire::kConditionCountAt,
                condition_count() + other.condition_count());
  bytes_.append(other.bytes_, wire::kHeaderSize);
}

uint32_t WriteBatch::op_count() const { return load_fixed32(bytes_.data() + wire::kOpCountAt); }

uint32_t WriteBatch::condition_count() const {
  return load_fixed32(bytes_.data() + wire::kConditionCountAt);
}

}  // namespace kvhost::engine
