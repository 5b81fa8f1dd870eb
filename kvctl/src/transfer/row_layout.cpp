#include "transfer/row_layout.hpp"

#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>

#include "text.hpp"
#include "tools/commands.hpp"

namespace kvhost::kvctl {
namespace {

constexpr std::size_t kMostListedNames = 12;

std::string quoted_name(std::string_view name) { return '"' + printable(name.substr(0, 60)) + '"'; }

std::string standard_name_near(const std::string& name) {
  return nearest(boost::algorithm::to_lower_copy(name),
                 {"key", "value", "ttl", "expires_at_ms", "key_base64", "value_base64", "version"});
}

bool is_same_name(std::string_view one, std::string_view other, bool in_any_case) {
  if (!in_any_case || one.size() != other.size()) return one == other;
  return boost::algorithm::to_lower_copy(std::string(one)) ==
         boost::algorithm::to_lower_copy(std::string(other));
}

std::string listed_names(std::span<const Field> fields) {
  std::string list;
  for (const Field& field : fields.first(std::min(fields.size(), kMostListedNames)))
    list += (list.empty() ? "" : ", ") + quoted_name(field.name);
  return fields.empty() ? "none" : list + (fields.size() > kMostListedNames ? " and more" : "");
}

}  // namespace

const Field* find_field(std::span<const Field> fields, FieldRole role) {
  const auto found = std::ranges::find(fields, role, &Field::role);
  return found == fields.end() ? nullptr : &*found;
}

Result<RowLayout> RowLayout::from(Invocation& call) {
  RowLayout layout{call.option("key-column"),
                   call.option("value-column"),
                   call.option("ttl-column"),
                   call.has("row-as-json"),
                   std::nullopt,
                   call.list_option("ignore")};
  if (const auto mark = call.option("decimal-mark")) {
    if (*mark != "point" && *mark != "comma")
      return call.usage("--decimal-mark: expected point or comma, found " + quoted_name(*mark));
    layout.decimal_mark = *mark == "point" ? '.' : ',';
  }
  if (layout.value_column && layout.stores_json)
    return call.usage("--value-column and --row-as-json exclude each other");
  if ((layout.key_column && layout.key_column == layout.value_column) ||
      (layout.ttl_column &&
       (layout.ttl_column == layout.key_column || layout.ttl_column == layout.value_column))) {
    return call.usage("the key, the value and the TTL need different columns");
  }
  if (call.has("from") && (layout.is_custom() || layout.ttl_column || layout.decimal_mark))
    return call.usage("the options for columns apply to a file, not to --from");
  return layout;
}

FieldRole RowLayout::role_of(std::string_view name, bool is_column) const {
  const auto is = [&](std::string_view wanted) { return is_same_name(name, wanted, is_column); };
  if (key_column && is(*key_column)) return FieldRole::kKey;
  if (value_column && is(*value_column)) return FieldRole::kValue;
  if (ttl_column && is(*ttl_column)) return FieldRole::kTtl;
  if (std::ranges::any_of(ignored, is)) return FieldRole::kIgnored;
  if (!key_column && is("key")) return FieldRole::kKey;
  if (!key_column && is("key_base64")) return FieldRole::kKeyBase64;
  // A secret must not be stored because its member has another case.
  const auto is_in_any_case = [&](std::string_view one) { return is_same_name(name, one, true); };
  if (stores_json)
    return std::ranges::any_of(ignored, is_in_any_case) ? FieldRole::kIgnored : FieldRole::kData;
  if (!value_column && is("value")) return FieldRole::kValue;
  if (!value_column && is("value_base64")) return FieldRole::kValueBase64;
  if (!ttl_column && is("ttl")) return FieldRole::kTtl;
  if (!ttl_column && is("expires_at_ms")) return FieldRole::kExpiry;
  if (value_column) return FieldRole::kLeftOver;
  return is("version") ? FieldRole::kIgnored : FieldRole::kUnknown;
}

bool RowLayout::ignores(std::string_view name) const {
  return std::ranges::find(ignored, name) != ignored.end();
}

void RowLayout::erase_found(std::vector<std::string>& names, std::span<const Field> fields) {
  for (const Field& field : fields) {
    std::erase_if(names, [&](const std::string& name) {
      return is_same_name(name, field.name, field.role == FieldRole::kIgnored);
    });
  }
}

bool RowLayout::has_key(std::span<const Field> fields) {
  return find_field(fields, FieldRole::kKey) != nullptr ||
         find_field(fields, FieldRole::kKeyBase64) != nullptr;
}

bool RowLayout::has_value(std::span<const Field> fields) const {
  return stores_json || find_field(fields, FieldRole::kValue) != nullptr ||
         find_field(fields, FieldRole::kValueBase64) != nullptr;
}

Status RowLayout::check_names(std::span<const Field> fields, const std::string& noun) const {
  const Field* const unknown = find_field(fields, FieldRole::kUnknown);
  const bool is_complete = has_key(fields) && has_value(fields);
  if (unknown == nullptr && is_complete) return {};
  if (is_complete) {
    std::string meant = standard_name_near(unknown->name);
    // An option may have given that name's role to another column.
    if (role_of(meant, false) == FieldRole::kUnknown) meant.clear();
    return {StatusCode::INVALID_ARGUMENT,
            "unknown " + noun + " " + quoted_name(unknown->name) +
                (meant.empty() ? "." : "; did you mean \"" + meant + "\"?") +
                " To import without it, pass --ignore '" + printable(unknown->name) + "'"};
  }
  const std::string missing =
      has_key(fields) ? value_column.value_or("value") : key_column.value_or("key");
  std::string advice = has_key(fields) ? "" : "--key-column NAME";
  if (!has_value(fields)) {
    advice += advice.empty() ? "" : ", and ";
    advice += "--value-column NAME or --row-as-json";
  }
  return {StatusCode::INVALID_ARGUMENT, "there is no " + noun + " " + quoted_name(missing) +
                                            "; found " + listed_names(fields) +
                                            ". To choose among them, pass " + advice};
}

}  // namespace kvhost::kvctl
