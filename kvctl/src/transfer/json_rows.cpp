// The JSON forms that import reads. Only one row at a time is in memory.
#include <algorithm>

#include "kvhost/assert.hpp"
#include "kvhost/size_text.hpp"
#include "support/strict_base64.hpp"
#include "text.hpp"
#include "transfer/json_text.hpp"
#include "transfer/row_builder.hpp"
#include "transfer/sources.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

// An object with a list is a row if its key follows within this distance, and otherwise a listing.
constexpr std::size_t kPreviewBytes = 4 << 20;
constexpr std::size_t kMostJsonDepth = 500;

Status invalid_json(std::string why) { return {StatusCode::INVALID_ARGUMENT, std::move(why)}; }

Result<json::object> parse_object(const std::string& text) {
  json::parse_options options;
  options.max_depth = kMostJsonDepth;
  boost::system::error_code failure;
  json::parser parser({}, options);
  const std::size_t valid_bytes = parser.write(text, failure);
  if (failure) {
    const std::string rest = text.substr(valid_bytes, 20);
    return invalid_json("expected a JSON object: " + failure.message() +
                        (rest.empty() ? "" : " before: " + printable(rest)));
  }
  json::value value = parser.release();
  if (!value.is_object()) return invalid_json("expected a JSON object");
  return std::move(value.get_object());
}

// etcd omits an empty value.
std::optional<std::string> etcd_bytes(const json::object& pair, const char* name) {
  const json::value* const text = pair.if_contains(name);
  if (text == nullptr) return std::string();
  return text->is_string() ? support::decode_padded_base64(text->get_string()) : std::nullopt;
}

// etcdctl omits "kvs" if there are no keys.
bool is_empty_etcd_dump(const json::object& object) {
  return object.contains("header") && std::ranges::all_of(object, [](const auto& member) {
           return member.key() == "header" || member.key() == "count" || member.key() == "more";
         });
}

// The text of the dump may be incomplete. etcd's gateway writes numbers as strings.
std::optional<int64_t> revision_of_dump(const std::string& text) {
  for (const JsonMember& member : split_members(text)) {
    if (member.name != R"("header")") continue;
    for (JsonMember& field : split_members(member.value)) {
      std::erase(field.value, '"');
      if (field.name == R"("revision")") return parse_integer(field.value);
    }
  }
  return std::nullopt;
}

class JsonReader {
 public:
  JsonReader(TextInput& input, const RowLayout& layout, Importer& importer)
      : input_(input), layout_(layout), importer_(importer), rows_(layout, importer, true) {}

  Status read_all_rows() {
    while (input_.peek_past_space() != TextInput::kEnd)
      KVHOST_TRY(input_.peek() == '[' ? read_array({}, {}) : read_object(input_.place(), {}));
    if (etcd_pairs_ != 0 && etcd_values_ == 0) {
      importer_.warn(
          "no key of the dump has a value, so all are empty now; was it created with "
          "--keys-only?");
    }
    if (!has_rows_ || importer_.has_failed()) return {};
    for (const std::string& name : missing_names_) {
      importer_.warn("--ignore: there is no member \"" + printable(name) + "\" in any row" +
                     (layout_.stores_json ? ", so that name kept nothing out of the values" : ""));
    }
    return {};
  }

 private:
  // `list` is the name of the listing's member that is being read, if any.
  Status read_array(std::string_view list, const std::string& list_place) {
    input_.get();
    for (uint64_t index = 0; input_.peek_past_space() == '{'; ++index) {
      KVHOST_TRY(read_object(
          list.empty() ? input_.place() : list_place + "[" + std::to_string(index) + "]", list));
      if (input_.peek_past_space() != ',') break;
      input_.get();
    }
    if (input_.peek_past_space() != ']') {
      return invalid_json(input_.place() +
                          ": expected objects that are separated by commas, and then \"]\"");
    }
    input_.get();
    return {};
  }

  Status read_object(const std::string& place, std::string_view list) {
    // The value may be in base64.
    const std::size_t most_bytes = importer_.most_row_bytes() / 3 * 4;
    ObjectText text;
    const std::size_t first_bytes = std::min(most_bytes, kPreviewBytes / 4);
    std::string_view inner_list = text.take(input_, first_bytes, list.empty());
    if (text.has_reached(first_bytes)) {
      KVHOST_TRY(check_holds_no_rows(text.with_preview(input_, kPreviewBytes)).with_context(place));
      inner_list = text.take(input_, most_bytes, list.empty());
    }
    const bool is_listing =
        !inner_list.empty() && !names_key(text.with_preview(input_, kPreviewBytes));
    if (is_listing) {
      if (inner_list == "kvs") KVHOST_TRY(importer_.begin_dump(revision_of_dump(text.text())));
      KVHOST_TRY(read_array(inner_list, place + ":" + std::string(inner_list)));
      text.add_empty_list();
    }
    // A second list must not be mistaken for a member that has no meaning.
    if (!text.take(input_, most_bytes, is_listing).empty())
      return invalid_json(input_.place() + ": the object has a second list of entries");
    if (text.has_reached(most_bytes))
      return invalid_json(place + ": the object does not end within " +
                          rounded_size_text(most_bytes));
    const Result<json::object> object = parse_object(text.text());
    if (is_listing) return end_listing(object, place);
    if (!object) {
      importer_.reject(place, object.error().message());
    } else if (list == "kvs") {
      add_etcd_pair(*object, place);
    } else if (!is_empty_etcd_dump(*object)) {
      add_row(*object, text.text(), place);
    } else if (const json::value* const count = object->if_contains("count");
               count != nullptr && *count != 0) {
      importer_.fail(place +
                     ": the dump counts keys but holds none; create it without --count-only");
    } else {
      return importer_.begin_dump(revision_of_dump(text.text()));
    }
    return {};
  }

  FieldRole role_of(const JsonMember& member) const {
    boost::system::error_code failure;
    const json::value name = json::parse(member.name, failure);
    return name.is_string() ? layout_.role_of(name.get_string(), false) : FieldRole::kUnknown;
  }

  bool names_key(const std::string& text) const {
    return std::ranges::any_of(split_members(text), [this](const JsonMember& member) {
      return role_of(member) == FieldRole::kKey || role_of(member) == FieldRole::kKeyBase64;
    });
  }

  // Fails for an object such as {"data":[{...}]}, whose text may be incomplete.
  Status check_holds_no_rows(const std::string& text) const {
    if (names_key(text)) return {};
    for (const JsonMember& member : split_members(text)) {
      if (!member.value.starts_with("[{") || member.name == R"("items")" ||
          member.name == R"("kvs")" || role_of(member) == FieldRole::kValue ||
          role_of(member) == FieldRole::kIgnored) {
        continue;
      }
      const std::string name = one_line(member.name.substr(0, 60));
      std::string why = "the object has the list " + name + ", but no member \"";
      why.append(printable(layout_.key_column.value_or("key")));
      why.append("\" before it. If the list holds the rows, extract them with `jq -c '.[");
      why.append(name).append("][]'`. If the object is a row, name its key with --key-column");
      return invalid_json(why + " and put the key first");
    }
    return {};
  }

  // The output of etcdctl, of `kvctl scan --output json`, or of GET /v1/kv, without its entries.
  Status end_listing(const Result<json::object>& frame, const std::string& place) {
    if (!frame) return frame.error().with_context(place);
    if (names_key(json::serialize(*frame))) {
      return invalid_json(place + ": the row was read as a list of entries, because its key " +
                          "follows a list of more than " + rounded_size_text(kPreviewBytes));
    }
    if (frame->contains("more") && frame->at("more") == true && !layout_.ignores("more")) {
      importer_.fail(place +
                     ": the dump holds only a part of the keys. Create it without --limit, "
                     "or pass --ignore more to import one part at a time");
    }
    if (frame->contains("next_cursor"))
      importer_.warn(place + ": the input is only one page of a longer listing");
    return {};
  }

  void add_row(const json::object& object, const std::string& text, const std::string& place) {
    std::vector<JsonMember> members = split_members(text);
    KVHOST_INVARIANT(members.size() >= object.size(), "the parser drops only repeated members");
    if (members.size() != object.size()) return importer_.reject(place, "a member appears twice");
    std::vector<Field> fields;
    fields.reserve(members.size());
    for (const auto& member : object) {
      const json::value& value = member.value();
      const Field::Type type = value.is_string()   ? Field::Type::kText
                               : value.is_number() ? Field::Type::kNumber
                               : value.is_null()   ? Field::Type::kNull
                                                   : Field::Type::kOtherJson;
      fields.push_back({member.key(), layout_.role_of(member.key(), false), type,
                        value.is_string() ? std::string(value.get_string())
                                          : std::move(members[fields.size()].value)});
    }
    const Status names = layout_.check_names(fields, "member");
    if (!names.is_ok()) {
      const Status shape = check_holds_no_rows(text);
      return importer_.reject(place, (shape.is_ok() ? names : shape).message());
    }
    has_rows_ = true;
    RowLayout::erase_found(missing_names_, fields);
    if (layout_.ttl_column && find_field(fields, FieldRole::kTtl) == nullptr) {
      importer_.warn_once("no ttl", place + ": rows without \"" + printable(*layout_.ttl_column) +
                                        "\" never expire");
    }
    rows_.add(fields, place);
  }

  void add_etcd_pair(const json::object& pair, const std::string& place) {
    if (layout_.is_custom() || layout_.ttl_column)
      return importer_.reject(place, "the options for columns do not apply to etcdctl's output");
    const auto key = etcd_bytes(pair, "key");
    const auto value = etcd_bytes(pair, "value");
    if (!key || key->empty() || !value) {
      return importer_.reject(place,
                              R"(expected "key" and "value" in base64, as etcdctl writes them)");
    }
    ++etcd_pairs_;
    if (!value->empty()) ++etcd_values_;
    const json::value* const lease = pair.if_contains("lease");
    if (lease == nullptr || lease->is_null() || *lease == 0 || layout_.ignores("lease"))
      return importer_.add({*key, *value}, place);
    importer_.leave_out(place,
                        "\"" + printable(*key) +
                            "\" has an etcd lease, whose TTL is not in the file. To import such "
                            "keys without a TTL, pass --ignore lease");
  }

  TextInput& input_;
  const RowLayout& layout_;
  Importer& importer_;
  RowBuilder rows_;
  bool has_rows_ = false;
  uint64_t etcd_pairs_ = 0;
  uint64_t etcd_values_ = 0;
  std::vector<std::string> missing_names_ = layout_.ignored;  // that no row has had so far
};

}  // namespace

Status read_json_rows(TextInput& input, const RowLayout& layout, Importer& importer) {
  return JsonReader(input, layout, importer).read_all_rows();
}

}  // namespace kvhost::kvctl
