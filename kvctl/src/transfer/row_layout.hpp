// What the columns of a CSV file or the members of a JSON object mean, as the options define it.
//
// Threads:   values.
// Errors:    INVALID_ARGUMENT, without the place in the file.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "invocation.hpp"

namespace kvhost::kvctl {

enum class FieldRole : uint8_t {
  kKey,
  kKeyBase64,
  kValue,
  kValueBase64,
  kTtl,
  kExpiry,
  kData,      // only a part of the value, with --row-as-json
  kIgnored,   // on request
  kLeftOver,  // unused beside --value-column, which gets a warning
  kUnknown,
};

// A cell or a member.
struct Field {
  enum class Type : uint8_t { kText, kNumber, kNull, kOtherJson };

  std::string name;
  FieldRole role = FieldRole::kUnknown;
  Type type = Type::kText;
  std::string text{};  // JSON without white space, unless the type is kText
};

// Null if no field has this role.
const Field* find_field(std::span<const Field> fields, FieldRole role);

struct RowLayout {
  static Result<RowLayout> from(Invocation& call);

  // The names of columns are read in any case, and so is --ignore with --row-as-json.
  FieldRole role_of(std::string_view name, bool is_column) const;
  bool ignores(std::string_view name) const;
  // Removes those of the names from --ignore that apply to one of the fields.
  static void erase_found(std::vector<std::string>& names, std::span<const Field> fields);
  // Whether the options describe a file that is not in the format of an export.
  bool is_custom() const { return key_column || value_column || stores_json; }
  static bool has_key(std::span<const Field> fields);
  bool has_value(std::span<const Field> fields) const;
  // Requires a key and a value, and no unknown name. `noun` is "column" or "member".
  Status check_names(std::span<const Field> fields, const std::string& noun) const;

  std::optional<std::string> key_column;
  std::optional<std::string> value_column;
  std::optional<std::string> ttl_column;
  bool stores_json = false;
  std::optional<char> decimal_mark;
  std::vector<std::string> ignored;
};

}  // namespace kvhost::kvctl
