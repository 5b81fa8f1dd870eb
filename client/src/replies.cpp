#include "replies.hpp"

#include "kvhost/byte_reader.hpp"
#include "kvhost/size_text.hpp"
#include "wire/reply.hpp"

namespace kvhost::client {

namespace {

// The frame of a reply that is no failure.
Result<tcp::Frame> checked(const Result<tcp::Frame>& reply) {
  if (reply && reply->is_error()) return tcp::decode_error(*reply).status;
  return reply;
}

Entry owned(const EntryView& view) {
  return {std::string(view.key), std::string(view.value), view.version, view.expires_at_ms,
          view.ttl_ms};
}

Status wrong_count(std::size_t found) {
  return {StatusCode::PROTOCOL_ERROR,
          "expected a reply with 1 row, but it has " + count_text(found, "row")};
}

}  // namespace

tcp::RangeMessage view_of(const Range& range) {
  tcp::RangeMessage message;
  message.start = range.start;
  if (range.end) message.end = *range.end;
  if (!range.end) message.flags |= KVH_RANGE_TO_END;
  if (range.reverse) message.flags |= KVH_RANGE_REVERSE;
  if (range.keys_only) message.flags |= KVH_RANGE_KEYS_ONLY;
  return message;
}

Result<std::optional<Entry>> to_entry(const Result<tcp::Frame>& reply) {
  KVHOST_TRY_ASSIGN(const auto frame, checked(reply));
  KVHOST_TRY_ASSIGN(const auto rows, tcp::decode_rows_reply(frame));
  if (rows.rows.size() != 1) return wrong_count(rows.rows.size());
  std::optional<Entry> entry;
  if (rows.rows[0].found) entry = owned(rows.rows[0]);
  return entry;
}

Result<std::vector<std::optional<Entry>>> to_entries(const Result<tcp::Frame>& reply) {
  KVHOST_TRY_ASSIGN(const auto frame, checked(reply));
  KVHOST_TRY_ASSIGN(const auto rows, tcp::decode_rows_reply(frame));
  std::vector<std::optional<Entry>> entries;
  entries.reserve(rows.rows.size());
  for (const auto& row : rows.rows) {
    entries.push_back(row.found ? std::optional(owned(row)) : std::nullopt);
  }
  return entries;
}

Result<Rows> to_rows(const Result<tcp::Frame>& reply) {
  KVHOST_TRY_ASSIGN(const auto frame, checked(reply));
  KVHOST_TRY_ASSIGN(const auto decoded, tcp::decode_rows_reply(frame));
  Rows rows;
  rows.more = decoded.more;
  rows.rows.reserve(decoded.rows.size());
  for (const auto& row : decoded.rows) rows.rows.push_back(owned(row));
  return rows;
}

Result<WriteResult> to_write_result(const Result<tcp::Frame>& reply) {
  if (!reply) return reply.error();
  WriteResult result;
  WriteReply wire;
  if (reply->is_error()) {
    auto error = tcp::decode_error(*reply);
    if (error.status.code() != StatusCode::CONDITION_FAILED) return error.status;
    result.applied = false;
    wire = std::move(error.write);
  } else {
    KVHOST_TRY_ASSIGN(wire, tcp::decode_write_reply(*reply));
  }
  result.version = wire.version;
  result.items.reserve(wire.items.size());
  for (const auto& item : wire.items) {
    result.items.push_back({item.existed != 0, item.number, item.version});
  }
  for (const auto& failed : wire.failed) {
    result.failed.push_back({failed.index, failed.current_version});
  }
  return result;
}

Result<uint64_t> to_handle(const Result<tcp::Frame>& reply) {
  KVHOST_TRY_ASSIGN(const auto frame, checked(reply));
  return tcp::decode_handle_reply(frame);
}

Result<KeyCount> to_count(const Result<tcp::Frame>& reply) {
  KVHOST_TRY_ASSIGN(const auto frame, checked(reply));
  ByteReader reader(frame.payload);
  const KeyCount count{reader.u64("keys"), reader.u64("keys with TTL"), reader.u8("exact") != 0};
  KVHOST_TRY(reader.finish("count reply"));
  return count;
}

Result<ResolvedMoment> to_resolved_moment(const Result<tcp::Frame>& reply) {
  KVHOST_TRY_ASSIGN(const auto frame, checked(reply));
  ByteReader reader(frame.payload);
  ResolvedMoment resolved{reader.u64("version"), reader.u64("now"), {}};
  const bool has_history = reader.u8("has history") != 0;
  const HistoryFloor floor{reader.u64("floor version"), reader.u64("floor time")};
  if (has_history) resolved.floor = floor;
  KVHOST_TRY(reader.finish("resolve reply"));
  return resolved;
}

Result<ShardView> to_shard_view(const Result<tcp::Frame>& reply) {
  KVHOST_TRY_ASSIGN(const auto frame, checked(reply));
  return ShardView::decode(frame.payload);
}

Result<std::string> to_text(const Result<tcp::Frame>& reply) {
  KVHOST_TRY_ASSIGN(const auto frame, checked(reply));
  return std::string(frame.payload);
}

Result<uint64_t> to_version(const Result<WriteResult>& result) {
  if (!result) return result.error();
  if (!result->applied) {
    return Status(StatusCode::PROTOCOL_ERROR,
                  "the node reported a failed condition, but the request had none");
  }
  return result->version;
}

}  // namespace kvhost::client
