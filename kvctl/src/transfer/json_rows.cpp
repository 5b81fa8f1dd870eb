// The JSON forms that import reads.
#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>
#include <cmath>

#include "command_table.hpp"
#include "kvhost/engine/clock.hpp"
#include "support/strict_base64.hpp"
#include "support/units.hpp"
#include "text.hpp"
#include "transfer/importer.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

using RowTtl = std::optional<std::chrono::milliseconds>;

Status invalid_row(std::string why) { return {StatusCode::INVALID_ARGUMENT, std::move(why)}; }

// Null if the member is absent, null or ignored.
const json::value* used_member(const json::object& row, const char* name,
                               const Importer& importer) {
  const json::value* const value = row.if_contains(name);
  return value == nullptr || value->is_null() || importer.ignores(name) ? nullptr : value;
}

Result<RowTtl> ttl_of_row(const json::object& row, const Importer& importer) {
  boost::system::error_code failure;
  if (const json::value* const expiry = used_member(row, "expires_at_ms", importer)) {
    const auto at_ms = expiry->to_number<uint64_t>(failure);
    // A time before 1973 was most likely given in seconds, and would silently count as expired.
    if (failure || at_ms < 100'000'000'000) {
      return invalid_row("\"expires_at_ms\" must be a Unix time in milliseconds, found " +
                         json::serialize(*expiry));
    }
    return RowTtl(static_cast<int64_t>(std::min<uint64_t>(at_ms, INT64_MAX)) -
                  static_cast<int64_t>(engine::system_clock().wall_ms()));
  }
  const json::value* const ttl = used_member(row, "ttl", importer);
  if (ttl == nullptr) return RowTtl();
  if (ttl->is_string()) {
    const RowTtl parsed = support::parse_milliseconds(ttl->get_string());
    if (parsed && parsed->count() > 0) return parsed;
  } else if (const auto seconds = ttl->to_number<double>(failure); !failure && seconds > 0) {
    return RowTtl(std::max<int64_t>(1, std::llround(std::min(seconds, 1e12) * 1000)));
  }
  return invalid_row(
      "\"ttl\" must be a number of seconds above 0 or a duration such as \"1m30s\", found " +
      json::serialize(*ttl));
}

Result<ImportRow> row_of_object(const json::object& row, const Importer& importer) {
  const auto is_known = [](const auto& member) {
    return std::ranges::count(row_members(),
                              boost::algorithm::to_lower_copy(std::string(member.key()))) != 0;
  };
  if (std::ranges::none_of(row, is_known)) {
    return invalid_row(R"(expected one object for each entry, such as {"key":"a","value":"1"})");
  }
  for (const auto& member : row) {
    if (std::ranges::count(row_members(), member.key()) == 0 && !importer.ignores(member.key())) {
      return invalid_row(unknown_member_text("member", member.key()));
    }
  }
  for (const std::string name : {"key", "value"}) {
    if (row.contains(name) && !row.at(name).is_string()) {
      return invalid_row("\"" + name + "\" must be a string in quotes, found " +
                         json::serialize(row.at(name)).substr(0, 60));
    }
    if (!row.contains(name) || !row.contains(name + "_base64")) continue;
    return invalid_row("\"" + name + "\" is given both as text and in base64");
  }
  auto key = take_bytes(row, "key");
  auto value = take_bytes(row, "value");
  if (!key || !value) {
    return invalid_row(
        R"(expected the strings "key" and "value", or "key_base64" and "value_base64")");
  }
  KVHOST_TRY_ASSIGN(const RowTtl ttl, ttl_of_row(row, importer));
  return ImportRow{std::move(*key), std::move(*value), ttl};
}

// etcd omits an empty value.
std::optional<std::string> etcd_bytes(const json::object& pair, const char* name) {
  const json::value* const text = pair.if_contains(name);
  if (text == nullptr) return std::string();
  return text->is_string() ? support::decode_padded_base64(text->get_string()) : std::nullopt;
}

void add_etcd_pair(const json::value& pair, const std::string& place, Importer& importer) {
  const json::object* const fields = pair.if_object();
  const auto key = fields == nullptr ? std::nullopt : etcd_bytes(*fields, "key");
  const auto value = fields == nullptr ? std::nullopt : etcd_bytes(*fields, "value");
  if (!key || key->empty() || !value) {
    return importer.reject(place,
                           R"(expected "key" and "value" in base64, as etcdctl writes them)");
  }
  const json::value* const lease = used_member(*fields, "lease", importer);
  if (lease == nullptr || *lease == 0) return importer.add({*key, *value}, place);
  importer.leave_out(place,
                     "\"" + printable(*key) +
                         "\" has an etcd lease, whose TTL is not in the file. To import such "
                         "keys without a TTL, pass --ignore lease");
}

void add_json_value(const json::value& value, const std::string& place, Importer& importer) {
  const json::object* const object = value.if_object();
  if (object == nullptr) return importer.reject(place, "expected a JSON object");
  const bool is_etcd = object->contains("header") || object->contains("kvs");
  if (object->contains("key") || (!is_etcd && !object->contains("items"))) {
    return add_json_row(*object, place, importer);
  }
  // The output of etcdctl, of `kvctl scan --output json`, or of GET /v1/kv.
  const std::string name = is_etcd ? "kvs" : "items";
  if (object->contains("next_cursor") || (object->contains("more") && object->at("more") == true)) {
    importer.warn(place + ": the input is only one page of a longer listing");
  }
  const json::value* const list = object->if_contains(name);
  if (list == nullptr) return;
  if (!list->is_array()) return importer.reject(place, "\"" + name + "\" must be an array");
  const std::string list_place = place + ":" + name + "[";
  std::size_t index = 0;
  for (const json::value& item : list->get_array()) {
    const std::string item_place = list_place + std::to_string(index++) + "]";
    (is_etcd ? add_etcd_pair : add_json_value)(item, item_place, importer);
  }
}

// Returns the text up to the brace that closes the next object, so that a large array never has to
// be in memory as a whole. If no object follows, it returns the rest of the line.
std::string take_object_text(TextInput& input) {
  std::string text;
  int depth = 0;
  bool is_in_string = false;
  for (int byte = input.get(); byte != TextInput::kEnd; byte = input.get()) {
    if (byte == '\n' && (is_in_string || depth == 0)) break;
    text += static_cast<char>(byte);
    if (is_in_string && byte == '\\') {
      text += static_cast<char>(input.get());
    } else if (byte == '"') {
      is_in_string = !is_in_string;
    } else if (!is_in_string && byte == '{') {
      ++depth;
    } else if (!is_in_string && byte == '}' && --depth == 0) {
      break;
    }
  }
  return text;
}

// Returns false if the text was not valid JSON.
bool read_json_object(TextInput& input, Importer& importer) {
  const std::string place = input.place();
  boost::system::error_code failure;
  const json::value value = json::parse(take_object_text(input), failure);
  if (failure) {
    importer.reject(place, "expected a JSON object: " + failure.message());
  } else {
    add_json_value(value, place, importer);
  }
  return !failure;
}

Status read_json_array(TextInput& input, Importer& importer) {
  input.get();
  while (input.peek_past_space() == '{' && read_json_object(input, importer)) {
    if (input.peek_past_space() != ',') break;
    input.get();
  }
  if (input.peek_past_space() != ']') {
    return invalid_row(input.place() +
                       ": expected objects that are separated by commas, and then \"]\"");
  }
  input.get();
  return {};
}

}  // namespace

const std::vector<std::string>& row_members() {
  static const std::vector<std::string> kNames = {
      "key", "value", "ttl", "expires_at_ms", "key_base64", "value_base64", "version"};
  return kNames;
}

std::string unknown_member_text(std::string_view noun, const std::string& name) {
  const std::string meant = nearest(boost::algorithm::to_lower_copy(name), row_members());
  return "unknown " + std::string(noun) + " \"" + printable(name) + "\"" +
         (meant.empty() ? "." : "; did you mean \"" + meant + "\"?") +
         " To import without it, pass --ignore '" + printable(name) + "'";
}

void add_json_row(const json::object& row, const std::string& place, Importer& importer) {
  const Result<ImportRow> parsed = row_of_object(row, importer);
  parsed ? importer.add(*parsed, place) : importer.reject(place, parsed.error().message());
}

Status read_json_rows(TextInput& input, Importer& importer) {
  while (input.peek_past_space() != TextInput::kEnd) {
    if (input.peek() == '[') {
      KVHOST_TRY(read_json_array(input, importer));
    } else {
      read_json_object(input, importer);
    }
  }
  return {};
}

}  // namespace kvhost::kvctl
