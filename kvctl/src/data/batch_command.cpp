// batch: the JSON of POST /v1/batch, carried out over TCP.
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "data/commands.hpp"
#include "document/batch.hpp"
#include "kvhost/assert.hpp"
#include "kvhost/size_text.hpp"
#include "text.hpp"
#include "transfer/text_input.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

Result<std::string> read_text(Invocation& call) {
  const std::string& path = call.arguments[0];
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  if (!file) {
    return Status(StatusCode::IO_ERROR,
                  path + ": cannot be opened: " + std::generic_category().message(errno));
  }
  std::error_code ignored;
  if (path != "-" && std::filesystem::is_regular_file(path, ignored)) {
    return read_all(file, path, UINT64_MAX);
  }
  // A stream may never end. JSON may spell each byte as \u00XX.
  const auto node_limit = [&]() -> Result<uint64_t> {
    KVHOST_TRY_ASSIGN(const client::NodeFacts node, call.node_facts());
    return 7 * node.max_frame_bytes;
  };
  return path == "-" ? read_all(call.streams.in, "stdin", kUnaskedInputBytes, node_limit)
                     : read_all(file, path, kUnaskedInputBytes, node_limit);
}

void add_condition(client::WriteBatch& batch, const kvh_condition& condition) {
  const std::string_view key = detail::to_view(condition.key);
  switch (condition.type) {
    case KVH_IF_ABSENT:
      batch.require_absent(key);
      break;
    case KVH_IF_PRESENT:
      batch.require_present(key);
      break;
    case KVH_IF_VERSION:
      batch.require_version(key, condition.version);
      break;
    default:
      KVHOST_ASSERT(condition.type == KVH_IF_VALUE, "kvctl knows every condition of a batch");
      batch.require_value(key, detail::to_view(condition.value));
  }
}

void add_op(client::WriteBatch& batch, const kvh_op& op) {
  const std::string_view key = detail::to_view(op.key);
  const std::string_view value = detail::to_view(op.value);
  const std::chrono::milliseconds ttl(op.ttl_ms);
  switch (op.type) {
    case KVH_OP_PUT:
      (op.flags & KVH_OP_LEASED) != 0
          ? batch.put_leased(key, value, op.by)
          : batch.put(key, value, ttl, (op.flags & KVH_OP_KEEP_TTL) != 0);
      break;
    case KVH_OP_DELETE:
      batch.erase(key, (op.flags & KVH_OP_WANT_EXISTED) != 0);
      break;
    case KVH_OP_DELETE_RANGE:
      batch.erase_range(key, (op.flags & KVH_OP_TO_END) != 0 ? std::nullopt : std::optional(value));
      break;
    case KVH_OP_INCREMENT:
      batch.increment(key, op.by);
      break;
    default:
      KVHOST_ASSERT(op.type == KVH_OP_EXPIRE, "kvctl knows every operation of a batch");
      batch.expire(key, ttl);
  }
}

Result<client::WriteBatch> parse_batch(const std::string& text) {
  // The limit on JSON values protects a node's memory, and the node never sees this text.
  KVHOST_TRY_ASSIGN(auto body, http::JsonBody::parse(text, SIZE_MAX));
  KVHOST_TRY_ASSIGN(const WriteRequest write, http::read_batch(body));
  // The client routes a batch by its first operation.
  if (write.ops().empty())
    return Status(StatusCode::INVALID_ARGUMENT, "\"ops\": has no operations");
  client::WriteBatch batch;
  for (const kvh_condition& condition : write.conditions()) add_condition(batch, condition);
  for (const kvh_op& op : write.ops()) add_op(batch, op);
  return batch;
}

Status failed_conditions(const client::WriteResult& result) {
  std::string text;
  for (const auto& failed : result.failed) {
    text += (text.empty() ? "" : ", ") + ("if[" + std::to_string(failed.index) + "]") +
            (failed.current_version == 0
                 ? " (the key is absent)"
                 : " (its key has version " + std::to_string(failed.current_version) + ")");
  }
  return {StatusCode::CONDITION_FAILED, text + " was not met"};
}

}  // namespace

Status run_batch(Invocation& call) {
  KVHOST_TRY_ASSIGN(auto saved, read_text(call));
  KVHOST_TRY_ASSIGN(const auto text, decode_text(std::move(saved), call.arguments[0]));
  KVHOST_TRY_ASSIGN(const auto batch, parse_batch(text));
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(const auto result, client->write(batch, call.in_space()));
  if (!result.applied) return failed_conditions(result);
  json::array results;
  for (const auto& item : result.items) {
    results.push_back(
        json::object{{"version", item.version}, {"existed", item.existed}, {"value", item.number}});
  }
  call.print("OK, " + count_text(batch.size(), "operation"),
             {{"version", result.version}, {"results", std::move(results)}});
  return {};
}

}  // namespace kvhost::kvctl
