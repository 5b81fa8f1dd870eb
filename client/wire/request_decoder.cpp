#include "kvhost/byte_reader.hpp"
#include "kvhost/detail/boundary.hpp"
#include "wire/request.hpp"
#include "wire/request_fields.hpp"

namespace kvhost::tcp {

namespace {

constexpr std::size_t kMaxPingBytes = 4096;
// Keeps what one decoder allocates within a small multiple of the frame.
constexpr uint32_t kMaxItems = 1u << 20;
// Vectors that one large request made larger than this are given back before the next.
constexpr std::size_t kKeptItems = 4096;

template <typename T>
void restart(std::vector<T>& items) {
  if (items.capacity() > kKeptItems) {
    items = {};
  } else {
    items.clear();
  }
}

uint32_t read_item_count(ByteReader& reader, const char* field, uint64_t element_bytes) {
  const uint32_t count = reader.count(field, element_bytes);
  if (count > kMaxItems) reader.refuse(field, "exceeds the limit of 1048576 per request");
  return count;
}

Moment read_moment(ByteReader& reader, Opcode opcode) {
  if (opcode != Opcode::kRead && opcode != Opcode::kScan && opcode != Opcode::kCursorOpen &&
      opcode != Opcode::kCount && opcode != Opcode::kResolve && opcode != Opcode::kLease) {
    reader.refuse("moment", "applies only to read, scan, cursor open, count, resolve and lease");
  }
  const uint8_t kind = reader.u8("moment kind");
  if (kind > 1) reader.refuse("moment kind", "must be 0 or 1");
  return {kind == 1 ? Moment::Kind::kTime : Moment::Kind::kVersion, reader.u64("moment")};
}

RequestContext read_context(ByteReader& reader, Opcode opcode) {
  RequestContext context;
  const uint8_t mask = reader.u8("context mask");
  if ((mask & ~kContextKnown) != 0) reader.refuse("context mask", "has unknown bits");
  if ((mask & kContextDeadline) != 0) context.deadline_ms = reader.u32("deadline");
  if ((mask & kContextSpace) != 0) context.space = reader.u32("space");
  if ((mask & kContextReadLevel) != 0) context.read_level = reader.u8("read level");
  if (context.read_level > KVH_READ_LINEARIZABLE) {
    reader.refuse("read level", "must be 0, 1, 2 or 3");
  }
  if ((mask & kContextSnapshot) != 0) context.snapshot = reader.u64("snapshot");
  if ((mask & kContextIdempotencyId) != 0) {
    context.idempotency_id = reader.counted8("idempotency id");
    if (context.idempotency_id.size() > kMaxRequestIdBytes) {
      reader.refuse("idempotency id", "is longer than 128 bytes");
    }
  }
  if ((mask & kContextTrace) != 0) context.trace = reader.counted8("trace");
  if ((mask & kContextMoment) != 0) context.at = read_moment(reader, opcode);
  if (context.at && context.snapshot != 0) reader.refuse("moment", "excludes a snapshot");
  return context;
}

RangeMessage read_range(ByteReader& reader, uint32_t more_flags = 0) {
  RangeMessage range;
  range.flags = reader.u8("range flags");
  if ((range.flags & ~(KVH_RANGE_TO_END | KVH_RANGE_REVERSE | KVH_RANGE_KEYS_ONLY | more_flags)) !=
      0) {
    reader.refuse("range flags", "has unknown bits");
  }
  range.start = reader.counted32("start");
  if ((range.flags & KVH_RANGE_TO_END) == 0) range.end = reader.counted32("end");
  return range;
}

// The store takes 0 for "does not expire": a client that reckoned 0 must not get a value that
// stays.
uint64_t read_time(ByteReader& reader, const char* field) {
  const uint64_t time = reader.u64(field);
  if (time == 0)
    reader.refuse(field, "must not be 0; omit the flag for a value that does not expire");
  return time;
}

kvh_op read_op(ByteReader& reader) {
  kvh_op op{};
  op.type = reader.u8("op type");
  const uint8_t flags = reader.u8("op flags");
  if ((flags & ~(kOpStoreFlags | kOpHasTtl | kOpHasExpiry)) != 0) {
    reader.refuse("op flags", "has unknown bits");
  }
  op.flags = flags & kOpStoreFlags;
  const bool is_leased = (flags & KVH_OP_LEASED) != 0;
  if (is_leased && op.type != KVH_OP_PUT) reader.refuse("op flags", "has a lease, but no put");
  op.key = detail::to_bytes(reader.counted32("op key"));
  switch (op.type) {
    case KVH_OP_PUT:
    case KVH_OP_EXPIRE:
      if ((flags & kOpHasTtl) != 0) op.ttl_ms = read_time(reader, "ttl");
      if ((flags & kOpHasExpiry) != 0) op.expires_at_ms = read_time(reader, "expires at");
      if (is_leased) op.by = reader.i64("lease");
      if (op.type == KVH_OP_PUT) op.value = detail::to_bytes(reader.counted32("op value"));
      break;
    case KVH_OP_DELETE:
      break;
    case KVH_OP_DELETE_RANGE:
      if ((flags & KVH_OP_TO_END) == 0) op.value = detail::to_bytes(reader.counted32("op end"));
      break;
    case KVH_OP_INCREMENT:
      op.by = reader.i64("by");
      break;
    default:
      reader.refuse("op type", "must be 1, 2, 3, 4 or 5");
  }
  return op;
}

kvh_condition read_condition(ByteReader& reader) {
  kvh_condition condition{};
  condition.type = reader.u8("condition type");
  condition.key = detail::to_bytes(reader.counted32("condition key"));
  if (condition.type == KVH_IF_VERSION) {
    condition.version = reader.u64("version");
  } else if (condition.type == KVH_IF_VALUE) {
    condition.value = detail::to_bytes(reader.counted32("condition value"));
  } else if (condition.type != KVH_IF_ABSENT && condition.type != KVH_IF_PRESENT) {
    reader.refuse("condition type", "must be 1, 2, 3 or 4");
  }
  return condition;
}

void read_keys(ByteReader& reader, std::vector<kvh_bytes>& keys) {
  const uint32_t count = read_item_count(reader, "key count", kMinKeyBytes);
  if (count == 0) reader.refuse("key count", "is 0, expected at least 1");
  restart(keys);
  for (uint32_t i = 0; i < count && reader.ok(); ++i) {
    keys.push_back(detail::to_bytes(reader.counted32("key")));
  }
}

void read_write(ByteReader& reader, DecodedRequest& request) {
  const uint32_t ops = read_item_count(reader, "op count", kMinOpBytes);
  if (ops == 0) reader.refuse("op count", "is 0, expected at least 1");
  restart(request.ops);
  for (uint32_t i = 0; i < ops && reader.ok(); ++i) {
    request.ops.push_back(read_op(reader));
    if ((request.ops.back().flags & KVH_OP_LEASED) != 0) request.has_leased_puts = true;
  }
  const uint32_t conditions = read_item_count(reader, "condition count", kMinConditionBytes);
  restart(request.conditions);
  for (uint32_t i = 0; i < conditions && reader.ok(); ++i) {
    request.conditions.push_back(read_condition(reader));
  }
}

void read_limits(ByteReader& reader, DecodedRequest& request) {
  request.max_rows = reader.u32("max rows");
  request.max_bytes = reader.u32("max bytes");
}

void read_body(Opcode opcode, ByteReader& reader, DecodedRequest& request) {
  switch (opcode) {
    case Opcode::kPing:
      if (reader.left() > kMaxPingBytes) reader.refuse("payload", "is longer than 4096 bytes");
      request.text = reader.rest();
      break;
    case Opcode::kAuthenticate:
      request.name = reader.counted32("user");
      request.text = reader.counted32("secret");
      break;
    case Opcode::kRead:
      read_keys(reader, request.keys);
      break;
    case Opcode::kWrite:
      read_write(reader, request);
      break;
    case Opcode::kScan:
      request.range = read_range(reader);
      read_limits(reader, request);
      break;
    case Opcode::kWatchOpen:
      request.range = read_range(reader, KVH_RANGE_PREVIOUS);
      request.from = reader.u64("from");
      break;
    case Opcode::kCount:
    case Opcode::kResolve:
    case Opcode::kCursorOpen:
      request.range = read_range(reader);
      break;
    case Opcode::kLease:
      request.lease = {sizeof(kvh_lease_request), reader.u8("action"), reader.i64("lease"),
                       reader.u64("ttl")};
      break;
    case Opcode::kCursorNext:
      request.handle = reader.u64("cursor");
      read_limits(reader, request);
      break;
    case Opcode::kCancel:
    case Opcode::kSnapshotClose:
    case Opcode::kCursorClose:
    case Opcode::kWatchCredit:
    case Opcode::kWatchClose:
      request.handle = reader.u64("handle");
      break;
    case Opcode::kCommand:
      request.name = reader.counted32("name");
      request.text = reader.counted32("arguments");
      break;
    case Opcode::kInfo:
      request.name = reader.counted32("section");
      break;
    default:
      break;
  }
}

}  // namespace

Status RequestDecoder::decode(const Frame& frame) {
  const std::size_t index = request_index(frame.opcode);
  if (index == kRequestOpcodes.size()) {
    return {StatusCode::NOT_SUPPORTED,
            "opcode " + std::to_string(frame.opcode) + " is not defined in protocol version 1"};
  }
  ByteReader reader(frame.payload);
  const auto opcode = static_cast<Opcode>(frame.opcode);
  request_.context = {};
  request_.has_leased_puts = false;
  if ((frame.flags & ~kHasContext) != 0) reader.refuse("frame flags", "has unknown bits");
  if ((frame.flags & kHasContext) != 0) request_.context = read_context(reader, opcode);
  if (reader.ok()) read_body(opcode, reader, request_);
  if (reader.ok() && reader.left() == 0) return {};
  return reader.finish(std::string(kRequestOpcodes[index].name) + " request");
}

}  // namespace kvhost::tcp
