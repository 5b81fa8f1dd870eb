#include "request/request_checks.hpp"

#include <string>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/size_text.hpp"
#include "request/store_counters.hpp"

namespace kvhost::host {
namespace {

// About a thousand years: longer ttls are mistakes of unit.
constexpr uint64_t kMaxTtlMs = uint64_t{1'000} * 366 * 24 * 3600 * 1000;

// Of ABI 1.0: whoever was built with it is served, whatever the structs have gained since.
constexpr std::size_t kOpSize = KVH_SIZE_TO(kvh_op, by);
constexpr std::size_t kConditionSize = KVH_SIZE_TO(kvh_condition, value);

Status invalid(std::string text) { return {StatusCode::INVALID_ARGUMENT, std::move(text)}; }

Status too_large(const std::string& what, uint64_t found, uint64_t limit, const char* setting) {
  return {StatusCode::TOO_LARGE, what + " is too large: " + std::to_string(found) +
                                     " bytes; the limit is " + exact_size_text(limit) + " (" +
                                     setting + ")"};
}

Status check_value(const StoreSettings& settings, kvh_bytes value) {
  if (value.size > settings.max_value_bytes) {
    return too_large("value", value.size, settings.max_value_bytes, "[engine] max_value_size");
  }
  if (value.size != 0 && value.data == nullptr)
    return invalid("value: the length is not zero but the pointer is null");
  return {};
}

Status check_put(const StoreSettings& settings, const kvh_op& op) {
  KVHOST_TRY(check_value(settings, op.value));
  if ((op.flags & KVH_OP_LEASED) != 0 && op.by == 0) return invalid("put: no lease has the id 0");
  const bool keeps = (op.flags & KVH_OP_KEEP_TTL) != 0;
  if ((op.ttl_ms != 0) + (op.expires_at_ms != 0) + keeps > 1) {
    return invalid("put: a TTL, an expiry time and the keep-TTL flag cannot be combined");
  }
  if (op.ttl_ms > kMaxTtlMs) {
    return invalid("put: the TTL is " + std::to_string(op.ttl_ms) + " ms; the limit is " +
                   std::to_string(kMaxTtlMs) + " ms (a thousand years)");
  }
  return {};
}

Status check_expire(const kvh_op& op) {
  if ((op.ttl_ms != 0 && op.expires_at_ms != 0) || (op.flags & KVH_OP_KEEP_TTL) != 0) {
    return invalid("expire: give either a TTL or an expiry time, and no keep-TTL flag");
  }
  if (op.ttl_ms <= kMaxTtlMs) return {};
  return invalid("expire: the TTL is " + std::to_string(op.ttl_ms) + " ms; the limit is " +
                 std::to_string(kMaxTtlMs) + " ms (a thousand years)");
}

Status check_space(uint32_t space, uint64_t session) {
  if (space < kClientSpaces || (space == KVH_SERVICE_SPACE && is_service_session(session)))
    return {};
  return invalid("key space " + std::to_string(space) + " is reserved; use 0 to " +
                 std::to_string(kClientSpaces - 1));
}

Status check_op(const StoreSettings& settings, const kvh_op& op) {
  KVHOST_TRY(check_key(settings, op.key));
  switch (op.type) {
    case KVH_OP_PUT:
      return check_put(settings, op);
    case KVH_OP_EXPIRE:
      return check_expire(op);
    case KVH_OP_DELETE:
    case KVH_OP_INCREMENT:
      return {};
    case KVH_OP_DELETE_RANGE:
      return (op.flags & KVH_OP_TO_END) != 0 ? Status() : check_key(settings, op.value);
    default:
      return invalid("unknown operation type " + std::to_string(op.type));
  }
}

Status check_comparison(const StoreSettings& settings, const kvh_condition& condition) {
  if (condition.field > KVH_FIELD_VALUE || condition.relation > KVH_RELATION_GREATER ||
      condition.flags >= 2 * KVH_COMPARE_TO_END) {
    return invalid("comparison: unknown field, relation or flag");
  }
  KVHOST_TRY(check_key(settings, condition.end));
  return check_value(settings, condition.value);
}

Status check_condition(const StoreSettings& settings, const kvh_condition& condition) {
  KVHOST_TRY(check_key(settings, condition.key));
  switch (condition_kind(condition)) {
    case KVH_IF_ABSENT:
    case KVH_IF_PRESENT:
    case KVH_IF_VERSION:
      return {};
    case KVH_IF_VALUE:
      return check_value(settings, condition.value);
    case KVH_IF_COMPARE:
      return check_comparison(settings, condition);
    default:
      return invalid("unknown condition type " + std::to_string(condition.type));
  }
}

Status check_counts(const StoreSettings& settings, const WriteInput& input) {
  if (input.op_count > settings.max_batch_ops || input.condition_count > settings.max_batch_ops) {
    return {StatusCode::TOO_LARGE, "the batch has " + std::to_string(input.op_count) +
                                       " operations and " + std::to_string(input.condition_count) +
                                       " conditions; the limit is " +
                                       std::to_string(settings.max_batch_ops) + " of each"};
  }
  if (input.op_count != 0 && (input.ops == nullptr || input.op_stride < kOpSize)) {
    return invalid("operations: the array is null, or its stride is less than " +
                   std::to_string(kOpSize));
  }
  if (input.condition_count != 0 &&
      (input.conditions == nullptr || input.condition_stride < kConditionSize)) {
    return invalid("conditions: the array is null, or its stride is less than " +
                   std::to_string(kConditionSize));
  }
  return {};
}

}  // namespace

Status check_call(const kvh_call* call) {
  if (call == nullptr || !KVH_COVERS(call, kvh_call, trace)) {
    return invalid("the kvh_call is missing or smaller than " + std::to_string(sizeof(kvh_call)) +
                   " bytes");
  }
  KVHOST_TRY(check_space(call->space, call->session));
  if (call->read_level > KVH_READ_LINEARIZABLE) {
    return invalid("unknown read level " + std::to_string(call->read_level));
  }
  if ((call->flags & (KVH_CALL_TRACKED | KVH_CALL_KEEP_PRECEDING)) == KVH_CALL_KEEP_PRECEDING) {
    return invalid("KVH_CALL_KEEP_PRECEDING needs KVH_CALL_TRACKED");
  }
  if (call->request_id.size > kMaxRequestIdBytes) {
    return invalid("the request id has " + std::to_string(call->request_id.size) +
                   " bytes; at most " + std::to_string(kMaxRequestIdBytes) + " are allowed");
  }
  return {};
}

Status check_key(const StoreSettings& settings, kvh_bytes key) {
  if (key.size > settings.max_key_bytes) {
    return too_large("key", key.size, settings.max_key_bytes, "[engine] max_key_size");
  }
  if (key.size != 0 && key.data == nullptr)
    return invalid("key: the length is not zero but the pointer is null");
  return {};
}

namespace {

// A range may begin behind the largest key: at the key and a zero byte, as the next page does.
Status check_bound(const StoreSettings& settings, kvh_bytes bound) {
  if (bound.size != settings.max_key_bytes + 1 || bound.data == nullptr ||
      bound.data[bound.size - 1] != '\0') {
    return check_key(settings, bound);
  }
  return {};
}

}  // namespace

Status check_read(const StoreSettings& settings, const kvh_bytes* keys, uint64_t count) {
  if (count > settings.max_read_keys) {
    return {StatusCode::TOO_LARGE, "the read has " + std::to_string(count) +
                                       " keys; the limit is " +
                                       std::to_string(settings.max_read_keys) + " keys per read"};
  }
  if (count != 0 && keys == nullptr)
    return invalid("keys: the count is not zero but the array is null");
  for (uint64_t i = 0; i < count; ++i) KVHOST_TRY(check_key(settings, keys[i]));
  return {};
}

Status check_range(const StoreSettings& settings, const kvh_range* range) {
  if (range == nullptr || !KVH_COVERS(range, kvh_range, end)) {
    return invalid("the kvh_range is missing or smaller than " + std::to_string(sizeof(kvh_range)) +
                   " bytes");
  }
  KVHOST_TRY(check_bound(settings, range->start));
  return (range->flags & KVH_RANGE_TO_END) != 0 ? Status() : check_bound(settings, range->end);
}

Status check_moved_op(const StoreSettings& settings, const kvh_op& op, uint32_t space) {
  return space == 0 ? check_op(settings, op) : Status();
}

kvh_op WriteInput::op(uint64_t index) const {
  // Every write asks for its operations several times, so this must be cheap enough to inline.
  static_assert(sizeof(kvh_op) == kOpSize, "a caller's kvh_op may be shorter: use strided()");
  return *detail::strided_at(ops, op_stride, index);
}
kvh_condition WriteInput::condition(uint64_t index) const {
  return detail::strided(conditions, condition_stride, index);
}

Result<uint64_t> check_write(const StoreSettings& settings, uint64_t session,
                             const WriteInput& input) {
  KVHOST_TRY(check_counts(settings, input));
  uint64_t bytes = 0;
  for (uint64_t i = 0; i < input.op_count; ++i) {
    const kvh_op& op = input.op(i);
    KVHOST_TRY(check_space(space_of(op.flags, 0), session));
    KVHOST_TRY(check_op(settings, op));
    bytes += op.key.size + op.value.size;
  }
  for (uint64_t i = 0; i < input.condition_count; ++i) {
    const kvh_condition& condition = input.condition(i);
    KVHOST_TRY(check_space(space_of(condition.type, 0), session));
    KVHOST_TRY(check_condition(settings, condition));
    bytes += condition.key.size + condition.value.size + condition.end.size;
  }
  if (bytes > settings.max_batch_bytes) {
    return too_large("batch", bytes, settings.max_batch_bytes, "the node's max_batch_size");
  }
  return bytes;
}

}  // namespace kvhost::host
