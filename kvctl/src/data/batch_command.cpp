// batch: the JSON of POST /v1/batch, carried out over TCP.
#include <algorithm>
#include <cerrno>
#include <cmath>
#include <fstream>
#include <iterator>
#include <system_error>

#include "data/commands.hpp"
#include "kvhost/size_text.hpp"
#include "text.hpp"
#include "transfer/text_input.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

Status wrong(const std::string& place, const std::string& why) {
  return {StatusCode::INVALID_ARGUMENT, place + ": " + why};
}

Result<std::string> read_text(Invocation& call) {
  const std::string& path = call.arguments[0];
  if (path == "-") return call.argument_or_input(0);
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    return Status(StatusCode::IO_ERROR,
                  path + ": cannot be opened: " + std::generic_category().message(errno));
  }
  return read_all(file, path);
}

// A misspelt "if" or "end" would make a careful batch a rash one: no member is overlooked.
Status check_members(const json::object& object, const std::string& place,
                     std::initializer_list<std::string_view> known) {
  for (const auto& member : object) {
    if (std::find(known.begin(), known.end(), std::string_view(member.key())) != known.end()) {
      continue;
    }
    std::string text =
        "unknown member \"" + std::string(member.key()) + "\"; the valid members are";
    for (const auto name : known) text += (name == *known.begin() ? " " : ", ") + std::string(name);
    return wrong(place, text);
  }
  return {};
}

// `name` or `name_base64`; nothing when neither is there.
Result<std::optional<std::string>> given_bytes(const json::object& object, const std::string& name,
                                               const std::string& place) {
  const int count = object.contains(name) + object.contains(name + "_base64");
  if (count == 0) return std::optional<std::string>();
  auto bytes = take_bytes(object, name);
  if (count == 1 && bytes) return bytes;
  return wrong(place, "expected either \"" + name + "\" (a string) or \"" + name +
                          "_base64\" (a base64 string), but not both");
}

Result<std::string> needed(const json::object& object, const std::string& name,
                           const std::string& place) {
  KVHOST_TRY_ASSIGN(auto bytes, given_bytes(object, name, place));
  if (bytes) return std::move(*bytes);
  return wrong(place, "needs \"" + name + "\" (a string) or \"" + name + "_base64\"");
}

Status add_condition(client::WriteBatch& batch, const json::object& object,
                     const std::string& place) {
  KVHOST_TRY(check_members(object, place,
                           {"key", "key_base64", "version", "absent", "value", "value_base64"}));
  KVHOST_TRY_ASSIGN(const auto key, needed(object, "key", place));
  KVHOST_TRY_ASSIGN(const auto value, given_bytes(object, "value", place));
  if (object.contains("version") + object.contains("absent") + (value ? 1 : 0) != 1) {
    return wrong(place, "must have exactly one of version, absent and value");
  }
  if (const auto* version = object.if_contains("version")) {
    boost::system::error_code failure;
    const auto number = version->to_number<uint64_t>(failure);
    if (failure) return wrong(place, "\"version\" must be an integer");
    batch.require_version(key, number);
  } else if (const auto* absent = object.if_contains("absent")) {
    if (!absent->is_bool()) return wrong(place, "\"absent\" must be true or false");
    absent->get_bool() ? batch.require_absent(key) : batch.require_present(key);
  } else {
    batch.require_value(key, *value);
  }
  return {};
}

Result<std::chrono::milliseconds> ttl_of(const json::object& object, const std::string& place) {
  const auto* ttl = object.if_contains("ttl");
  if (ttl == nullptr) return std::chrono::milliseconds(0);
  boost::system::error_code failure;
  const auto seconds = ttl->to_number<double>(failure);
  if (failure || !(seconds > 0) || seconds > 1e12) {
    return wrong(place, "\"ttl\" must be a number of seconds above 0");
  }
  return std::chrono::milliseconds(std::max<int64_t>(1, std::llround(seconds * 1000)));
}

Status add_op(client::WriteBatch& batch, const json::object& object, const std::string& place) {
  const auto* op = object.if_contains("op");
  const std::string name = op != nullptr && op->is_string() ? std::string(op->get_string()) : "";
  if (name == "delete_range") {
    KVHOST_TRY(check_members(object, place, {"op", "start", "start_base64", "end", "end_base64"}));
    KVHOST_TRY_ASSIGN(const auto start, needed(object, "start", place));
    KVHOST_TRY_ASSIGN(const auto end, given_bytes(object, "end", place));
    batch.erase_range(start, end ? std::optional<std::string_view>(*end) : std::nullopt);
    return {};
  }
  if (name != "put" && name != "delete" && name != "incr" && name != "expire") {
    return wrong(place, "\"op\" must be put, delete, delete_range, incr or expire");
  }
  KVHOST_TRY_ASSIGN(const auto key, needed(object, "key", place));
  if (name == "put") {
    KVHOST_TRY(
        check_members(object, place, {"op", "key", "key_base64", "value", "value_base64", "ttl"}));
    KVHOST_TRY_ASSIGN(const auto value, needed(object, "value", place));
    KVHOST_TRY_ASSIGN(const auto ttl, ttl_of(object, place));
    batch.put(key, value, ttl);
  } else if (name == "expire") {
    KVHOST_TRY(check_members(object, place, {"op", "key", "key_base64", "ttl"}));
    KVHOST_TRY_ASSIGN(const auto ttl, ttl_of(object, place));
    batch.expire(key, ttl);
  } else if (name == "delete") {
    KVHOST_TRY(check_members(object, place, {"op", "key", "key_base64"}));
    batch.erase(key, true);
  } else {
    KVHOST_TRY(check_members(object, place, {"op", "key", "key_base64", "by"}));
    int64_t by = 1;
    if (const auto* given = object.if_contains("by")) {
      boost::system::error_code failure;
      by = given->to_number<int64_t>(failure);
      if (failure) return wrong(place, "\"by\" must be a 64-bit integer");
    }
    batch.increment(key, by);
  }
  return {};
}

Status add_all(client::WriteBatch& batch, const json::object& root, const std::string& member,
               Status (*add)(client::WriteBatch&, const json::object&, const std::string&)) {
  const auto* list = root.if_contains(member);
  if (list == nullptr) return {};
  if (!list->is_array()) return wrong("\"" + member + "\"", "must be an array");
  for (std::size_t i = 0; i < list->get_array().size(); ++i) {
    const std::string place = member + "[" + std::to_string(i) + "]";
    const auto& item = list->get_array()[i];
    if (!item.is_object()) return wrong(place, "must be an object");
    KVHOST_TRY(add(batch, item.get_object(), place));
  }
  return {};
}

Result<client::WriteBatch> parse_batch(const std::string& text) {
  boost::system::error_code failure;
  const json::value root = json::parse(text, failure);
  if (failure || !root.is_object()) {
    return wrong("the batch",
                 "expected a JSON object" + (failure ? ": " + failure.message() : std::string()));
  }
  KVHOST_TRY(check_members(root.get_object(), "the batch", {"if", "ops"}));
  client::WriteBatch batch;
  KVHOST_TRY(add_all(batch, root.get_object(), "if", &add_condition));
  KVHOST_TRY(add_all(batch, root.get_object(), "ops", &add_op));
  if (batch.empty()) return wrong("\"ops\"", "has no operations");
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
  KVHOST_TRY_ASSIGN(const auto result, client->write(batch));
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
