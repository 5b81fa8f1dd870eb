#include "transfer/row_builder.hpp"

#include <algorithm>
#include <boost/algorithm/string/predicate.hpp>
#include <boost/algorithm/string/trim.hpp>
#include <cmath>
#include <cstdlib>

#include "kvhost/assert.hpp"
#include "kvhost/engine/clock.hpp"
#include "support/strict_base64.hpp"
#include "support/units.hpp"
#include "text.hpp"
#include "transfer/grouped_number.hpp"

namespace kvhost::kvctl {
namespace {

std::string json_of_field(const Field& field) {
  return field.type == Field::Type::kText
             ? boost::json::serialize(boost::json::string_view(field.text))
             : field.text;
}

Status invalid_field(const Field& field, const std::string& expected) {
  return {StatusCode::INVALID_ARGUMENT, "\"" + printable(field.name) + "\" must be " + expected +
                                            ", found " +
                                            one_line(json_of_field(field).substr(0, 60))};
}

// The key or the value, from the one of its two fields that the row has.
Result<std::string> bytes_of_fields(const Field* text, const Field* coded) {
  KVHOST_INVARIANT(text != nullptr || coded != nullptr, "the names have been checked");
  if (coded == nullptr) {
    if (text->type == Field::Type::kNull) return invalid_field(*text, "present");
    return text->text;
  }
  if (text != nullptr) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "\"" + text->name + "\" is given both as text and in base64");
  }
  auto bytes = support::decode_padded_base64(coded->text);
  if (!bytes || coded->type != Field::Type::kText) return invalid_field(*coded, "text in base64");
  return std::move(*bytes);
}

std::string json_of_row(std::span<const Field> fields, const RowLayout& layout) {
  std::string text = "{";
  for (const Field& field : fields) {
    if (field.role == FieldRole::kIgnored || layout.ignores(field.name)) continue;
    if (text.size() > 1) text += ',';
    text += boost::json::serialize(boost::json::string_view(field.name));
    (text += ':') += json_of_field(field);
  }
  return text + '}';
}

std::string without_last_zeros(std::string number) {
  if (number.find('.') == std::string::npos) return number;
  number.erase(number.find_last_not_of('0') + 1);
  if (number.ends_with('.')) number.pop_back();
  return number;
}

// Null if the field is absent, null or an empty cell.
const Field* filled_field(std::span<const Field> fields, FieldRole role) {
  const Field* const field = find_field(fields, role);
  const bool is_empty = field == nullptr || field->type == Field::Type::kNull ||
                        field->text.find_first_not_of(' ') == std::string::npos;
  return is_empty ? nullptr : field;
}

}  // namespace

void RowBuilder::add(std::span<const Field> fields, const std::string& place) {
  place_ = place;
  for (const Field& field : fields) {
    if (field.role == FieldRole::kLeftOver) {
      warn_once("unused " + field.name, "\"" + printable(field.name) + "\" is not imported");
    } else if (field.role == FieldRole::kData && !layout_.ttl_column &&
               boost::iequals(field.name, "ttl")) {
      warn_once("ttl as data", "\"" + field.name + "\" is only stored; to let the keys expire, " +
                                   "pass --ttl-column " + field.name);
    }
  }
  const Result<ImportRow> row = row_of(fields);
  row ? importer_.add(*row, place) : importer_.reject(place, row.error().message());
}

Result<ImportRow> RowBuilder::row_of(std::span<const Field> fields) {
  ImportRow row;
  const Field* const key = find_field(fields, FieldRole::kKey);
  if (key != nullptr && key->type == Field::Type::kOtherJson)
    return invalid_field(*key, "a string or a number");
  KVHOST_TRY_ASSIGN(row.key, bytes_of_fields(key, find_field(fields, FieldRole::kKeyBase64)));
  if (layout_.stores_json) {
    row.value = json_of_row(fields, layout_);
  } else {
    KVHOST_TRY_ASSIGN(row.value, bytes_of_fields(find_field(fields, FieldRole::kValue),
                                                 find_field(fields, FieldRole::kValueBase64)));
  }
  if (const Field* const expiry = filled_field(fields, FieldRole::kExpiry)) {
    KVHOST_TRY_ASSIGN(row.ttl, ttl_until(*expiry));
  } else if (const Field* const ttl = filled_field(fields, FieldRole::kTtl)) {
    KVHOST_TRY_ASSIGN(row.ttl, ttl_of(*ttl));
  }
  return row;
}

Result<RowBuilder::Ttl> RowBuilder::ttl_of(const Field& field) {
  KVHOST_TRY_ASSIGN(const std::string text, field.type == Field::Type::kText
                                                ? with_plain_number(field)
                                                : Result<std::string>(field.text));
  Ttl ttl = field.type == Field::Type::kText ? support::parse_milliseconds(text) : std::nullopt;
  // JSON and R write numbers such as 1e+05.
  char* end = nullptr;
  const double seconds = std::strtod(text.c_str(), &end);
  if (!ttl && end == text.data() + text.size() && seconds > 0 &&
      text.find_first_not_of("0123456789.eE+-") == std::string::npos) {
    ttl = Ttl(std::max<int64_t>(1, std::llround(std::min(seconds, 1e12) * 1000)));
  }
  if (!ttl || ttl->count() <= 0)
    return invalid_field(field, "a number of seconds above 0 or a duration such as \"1m30s\"");
  if (*ttl >= std::chrono::seconds(1'000'000'000)) {
    warn_once("long ttl", "the TTL " + one_line(field.text) +
                              " is more than 30 years; a Unix time belongs in \"expires_at_ms\"");
  }
  return ttl;
}

Result<RowBuilder::Ttl> RowBuilder::ttl_until(const Field& field) {
  double at_ms = 0;
  if (field.type == Field::Type::kText) {
    // A spreadsheet's 1.9E+12 has lost its digits, so text may have no exponent.
    KVHOST_TRY_ASSIGN(const std::string text, with_plain_number(field));
    at_ms = std::strtod(plain_number(text, '.').value_or("").c_str(), nullptr);
  } else {
    at_ms = std::strtod(field.text.c_str(), nullptr);
  }
  // A time before 1973 was most likely given in seconds, and would silently count as expired.
  if (at_ms < 1e11) return invalid_field(field, "a Unix time in milliseconds");
  if (at_ms >= 1e14) {
    warn_once("late expiry", "the time " + one_line(field.text) + " is after the year 5000; \"" +
                                 field.name + "\" is read as milliseconds");
  }
  return Ttl(std::llround(std::min(at_ms, 1e15)) -
             static_cast<int64_t>(engine::system_clock().wall_ms()));
}

// Rewrites the number at the start of the text, and keeps a unit or an exponent that follows it.
// Returns empty text if there is no valid number.
Result<std::string> RowBuilder::with_plain_number(const Field& field) {
  const std::string text = boost::algorithm::trim_copy(field.text);
  const std::size_t end =
      text.find_last_of("0123456789", text.find_first_of("dehmnsuwDEHMNSUW")) + 1;
  const std::string number = text.substr(0, end);
  const auto with_point = plain_number(number, layout_.decimal_mark.value_or('.'));
  const auto with_comma = plain_number(number, layout_.decimal_mark.value_or(','));
  if (with_point && with_comma && with_point != with_comma) {
    const std::string doubt = "\"" + printable(field.name) + "\" is ambiguous: " + number +
                              " means " + without_last_zeros(*with_point) +
                              " with --decimal-mark point, and " + without_last_zeros(*with_comma) +
                              " with --decimal-mark comma";
    if (!suggests_point_ || number.find('.') == std::string::npos)
      return Status(StatusCode::INVALID_ARGUMENT, doubt + "; pass one of these options");
    warn_once("decimal mark", doubt + "; reading it with a decimal point");
  }
  const auto& plain = with_point ? with_point : with_comma;
  return plain ? *plain + text.substr(end) : std::string();
}

void RowBuilder::warn_once(const std::string& topic, const std::string& text) {
  importer_.warn_once(topic, place_ + ": " + text);
}

}  // namespace kvhost::kvctl
