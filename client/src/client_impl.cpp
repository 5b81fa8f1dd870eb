#include "client_impl.hpp"

#include "kvhost/detail/boundary.hpp"

namespace kvhost::client {

Status Client::Impl::check(const CallOptions& options, Effect effect) {
  const auto wrong = [](const std::string& why) {
    return Status(StatusCode::INVALID_ARGUMENT, why);
  };
  if (options.timeout && options.timeout->count() <= 0)
    return wrong("timeout: must be greater than 0");
  if (options.at && effect == Effect::kWrite) return wrong("at: only a read can name a moment");
  if (options.at && options.snapshot != 0) return wrong("at: cannot be used with a snapshot");
  if (options.request_id.size() > tcp::kMaxRequestIdBytes) {
    return wrong("the request_id has " + std::to_string(options.request_id.size()) +
                 " bytes, at most 128 are allowed");
  }
  if (options.trace.size() > tcp::kMaxTraceBytes) {
    return wrong("the trace has " + std::to_string(options.trace.size()) +
                 " bytes, at most 255 are allowed");
  }
  return {};
}

tcp::RequestContext Client::Impl::context(const CallOptions& options, TimePoint deadline) {
  const auto left =
      std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
  tcp::RequestContext context;
  context.deadline_ms = static_cast<uint32_t>(
      std::clamp<int64_t>(left.count(), 1, std::numeric_limits<uint32_t>::max()));
  context.space = options.space;
  context.read_level = static_cast<uint8_t>(options.read_level);
  context.snapshot = snapshot_at_node(options.snapshot);
  context.idempotency_id = options.request_id;
  context.trace = options.trace;
  context.at = options.at;
  return context;
}

std::optional<std::string_view> Client::Impl::routing_key(const WriteBatch& batch) {
  for (const auto& op : batch.ops_) {
    if (op.type == KVH_OP_DELETE_RANGE) return std::nullopt;
  }
  return batch.ops_.front().key;
}

Result<Rows> Client::Impl::scan_at(Endpoints& endpoints, const Range& range,
                                   const CallOptions& options, uint32_t max_rows,
                                   uint32_t max_bytes) {
  return call(
      endpoints, options, Effect::kRead,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.scan(id, context, view_of(range), max_rows, max_bytes);
      },
      to_rows);
}

Result<Cursor> Client::Impl::open_cursor_at(Endpoints& endpoints, const Range& range,
                                            const CallOptions& options,
                                            std::chrono::milliseconds page_timeout) {
  std::shared_ptr<Channel> channel;
  const auto encode = [&](auto& encoder, uint64_t id, const auto& context) {
    encoder.cursor_open(id, context, view_of(range));
  };
  KVHOST_TRY_ASSIGN(const uint64_t id,
                    call(endpoints, options, Effect::kRead, encode, to_handle, &channel));
  return Cursor(channel, id, page_timeout);
}

Result<KeyCount> Client::Impl::count_at(Endpoints& endpoints, const Range& range,
                                        const CallOptions& options) {
  return call(
      endpoints, options, Effect::kRead,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.count(id, context, view_of(range));
      },
      to_count);
}

Client::Impl::RawBatch Client::Impl::raw(const WriteBatch& batch) {
  RawBatch raw;
  raw.ops.reserve(batch.ops_.size());
  for (const auto& op : batch.ops_) {
    raw.ops.push_back({op.type, op.flags, detail::to_bytes(op.key), detail::to_bytes(op.value),
                       op.ttl_ms, op.expires_at_ms, op.by});
  }
  for (const auto& condition : batch.conditions_) {
    raw.conditions.push_back({condition.type, 0, detail::to_bytes(condition.key), condition.version,
                              detail::to_bytes(condition.value)});
  }
  return raw;
}

}  // namespace kvhost::client
