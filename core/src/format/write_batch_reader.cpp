#include "format/space_key.hpp"
#include "format/write_batch_format.hpp"
#include "kvhost/engine/side_records.hpp"

namespace kvhost::engine {

namespace wire = write_batch_format;

namespace {

constexpr int64_t unzigzag(uint64_t value) {
  return static_cast<int64_t>(value >> 1) ^ -static_cast<int64_t>(value & 1);
}

Status malformed(uint64_t offset, std::string_view expected, std::string found) {
  return {StatusCode::CORRUPTION, "batch, offset " + std::to_string(offset) + ": expected " +
                                      std::string(expected) + ", found " + std::move(found)};
}

bool read_expiry(Decoder& from, Expiry& expiry) {
  const uint8_t kind = from.fixed8();
  if (kind > static_cast<uint8_t>(Expiry::Kind::kKeepOld)) return false;
  expiry.kind = static_cast<Expiry::Kind>(kind);
  if (wire::expiry_has_value(expiry.kind)) expiry.value_ms = from.varint64();
  return true;
}

// Reads what follows the key of an operation. False: a byte that names no known choice.
bool read_op_rest(Decoder& from, BatchOp& op) {
  switch (op.type) {
    case OpType::kPut: {
      op.flags = from.fixed8();
      if (!read_expiry(from, op.expiry)) return false;
      if ((op.flags & wire::kLeasedFlag) != 0) {
        op.flags &= static_cast<uint8_t>(~wire::kLeasedFlag);
        op.lease = static_cast<int64_t>(from.varint64());
        if (op.lease == 0) return false;
      }
      op.value = from.length_prefixed();
      break;
    }
    case OpType::kEraseVersion:
    case OpType::kTrack:
      op.version = from.varint64();
      return op.type != OpType::kTrack || op.space < kTrackableSpaces;
    case OpType::kDelete:
      op.flags = from.fixed8();
      break;
    case OpType::kDeleteRange: {
      const uint8_t has_end = from.fixed8();
      if (has_end > 1) return false;
      op.has_end = has_end == 1;
      if (op.has_end) op.value = from.length_prefixed();
      break;
    }
    case OpType::kIncrement:
      op.by = unzigzag(from.varint64());
      break;
    case OpType::kExpire:
      return read_expiry(from, op.expiry);
  }
  const uint8_t known = op.type == OpType::kPut ? kWantExisted | kAppendAnswers : kWantExisted;
  return (op.flags & ~known) == 0;
}

bool read_comparison(Decoder& from, BatchCondition& condition) {
  Comparison& how = condition.comparison;
  how.field = static_cast<Comparison::Field>(from.fixed8());
  how.relation = static_cast<Comparison::Relation>(from.fixed8());
  const uint8_t flags = from.fixed8();
  how.is_negated = (flags & wire::kNegatedFlag) != 0;
  how.is_range = (flags & wire::kRangeFlag) != 0;
  if (how.field == Comparison::Field::kValue) {
    condition.value = from.length_prefixed();
  } else {
    condition.version = from.varint64();
  }
  if (how.is_range && (flags & wire::kToEndFlag) == 0) how.end = from.length_prefixed();
  return how.field <= Comparison::Field::kValue && how.relation <= Comparison::Relation::kGreater &&
         flags < 2 * wire::kToEndFlag;
}

bool is_op(uint8_t tag, uint8_t version) {
  if (tag >= wire::kTryIncrementTag && tag <= static_cast<uint8_t>(OpType::kTrack)) {
    return version >= wire::kVersionWithTry;
  }
  const OpType last = version < wire::kVersionWithExpire ? OpType::kIncrement : OpType::kExpire;
  return tag >= static_cast<uint8_t>(OpType::kPut) && tag <= static_cast<uint8_t>(last);
}

bool is_condition(uint8_t tag, uint8_t version) {
  const auto type = static_cast<uint8_t>(tag & ~wire::kConditionTag);
  const ConditionType last = version < wire::kVersionWithFloor ? ConditionType::kPresent
                             : version < wire::kVersionWithTry ? ConditionType::kVersionFloor
                                                               : ConditionType::kTracked;
  return (tag & wire::kConditionTag) != 0 && type >= static_cast<uint8_t>(ConditionType::kAbsent) &&
         type <= static_cast<uint8_t>(last);
}

}  // namespace

Result<wire::Header> wire::read_header(std::string_view batch_bytes) {
  if (batch_bytes.size() < kHeaderSize) {
    return malformed(0, "a header of 9 bytes", std::to_string(batch_bytes.size()) + " bytes");
  }
  const auto version = static_cast<uint8_t>(batch_bytes[0]);
  if (version < kVersion || version > kVersionWithTry) {
    return Status(
        StatusCode::FORMAT_UNSUPPORTED,
        "batch, offset 0: expected format version 1 to 5, found " + std::to_string(version));
  }
  return Header{load_fixed32(batch_bytes.data() + kOpCountAt),
                load_fixed32(batch_bytes.data() + kConditionCountAt)};
}

void wire::read_first_key(std::string_view batch_bytes, std::string& key) {
  key.clear();
  if (batch_bytes.size() <= kHeaderSize) return;
  Decoder from(batch_bytes.substr(kHeaderSize + 1));
  const uint32_t space = from.varint32();
  const std::string_view user_key = from.length_prefixed();
  if (!from.ok()) return;
  append_space_prefix(key, space);
  key.append(user_key);
}

WriteBatch::Reader::Reader(std::string_view batch_bytes)
    : rest_(batch_bytes), size_(batch_bytes.size()) {}

Result<bool> WriteBatch::Reader::next() {
  if (rest_.size() == size_) {
    if (auto header = wire::read_header(rest_); !header) return header.error();
    version_ = static_cast<uint8_t>(rest_[0]);
    rest_.remove_prefix(wire::kHeaderSize);
  }
  op_.reset();
  condition_.reset();
  if (rest_.empty()) return false;

  const uint64_t offset = size_ - rest_.size();
  Decoder from(rest_);
  const uint8_t tag = from.fixed8();
  if (!is_op(tag, version_) && !is_condition(tag, version_)) {
    return malformed(offset, "the tag of an operation or condition", "byte " + std::to_string(tag));
  }
  const uint32_t space = from.varint32();
  const std::string_view key = from.length_prefixed();
  bool known = true;
  if (is_op(tag, version_)) {
    op_.emplace();
    op_->type = tag == wire::kTryIncrementTag ? OpType::kIncrement : static_cast<OpType>(tag);
    op_->space = space;
    op_->key = key;
    known = read_op_rest(from, *op_);
    if (tag == wire::kTryIncrementTag) op_->flags = kFailsAlone;
    // Answers go into one put, behind everything that has one.
    const bool appends = (op_->flags & kAppendAnswers) != 0;
    if (has_appended_ || (appends && version_ < wire::kVersionWithAnswers)) known = false;
    has_appended_ = has_appended_ || appends;
    if (op_->lease != 0 && version_ < wire::kVersionWithTry) known = false;
    const bool is_alone = offset == wire::kHeaderSize && from.remaining() == 0;
    if (op_->type == OpType::kTrack && !is_alone) known = false;
  } else {
    condition_.emplace();
    condition_->type = static_cast<ConditionType>(tag & ~wire::kConditionTag);
    condition_->space = space;
    condition_->key = key;
    if (condition_->type == ConditionType::kVersion) condition_->version = from.varint64();
    if (condition_->type == ConditionType::kValue) condition_->value = from.length_prefixed();
    if (condition_->type == ConditionType::kCompare) known = read_comparison(from, *condition_);
    if (condition_->type == ConditionType::kVersionFloor) {
      condition_->version = from.varint64();
      known = condition_->version < wire::kFloorLimit;
    }
  }
  if (!from.ok() || !known) {
    op_.reset();
    condition_.reset();
    if (!from.ok()) {
      return malformed(offset + from.position(),
                       "the rest of the entry that begins at offset " + std::to_string(offset),
                       std::to_string(rest_.size() - from.position()) + " bytes");
    }
    return malformed(offset + from.position(),
                     "an entry with a valid expiry, flags and position in the batch",
                     "an invalid entry");
  }
  rest_.remove_prefix(from.position());
  return true;
}

Result<WriteBatch> WriteBatch::parse(std::string_view bytes) {
  KVHOST_TRY_ASSIGN(const wire::Header header, wire::read_header(bytes));
  Reader reader(bytes);
  uint64_t ops = 0;
  uint64_t conditions = 0;
  while (true) {
    KVHOST_TRY_ASSIGN(const bool more, reader.next());
    if (!more) break;
    reader.op() ? ++ops : ++conditions;
  }
  if (ops != header.ops || conditions != header.conditions) {
    return malformed(wire::kOpCountAt,
                     std::to_string(ops) + " operations and " + std::to_string(conditions) +
                         " conditions in the header, to match the batch's contents",
                     std::to_string(header.ops) + " and " + std::to_string(header.conditions));
  }
  WriteBatch batch;
  batch.bytes_.assign(bytes);
  return batch;
}

}  // namespace kvhost::engine
