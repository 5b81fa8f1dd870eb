#include "document/batch.hpp"

#include <string>

namespace kvhost::http {
namespace {

// The store's own limit.
constexpr TtlLimit kBatchTtl = {1000.0 * 366 * 86'400, "a thousand years"};

Status invalid(std::string text) { return {StatusCode::INVALID_ARGUMENT, std::move(text)}; }

// Unlike JsonBody::integer(), also takes a whole number in another notation, such as 5.0 or 1e3.
template <typename Integer>
Result<std::optional<Integer>> whole_number(const JsonBody::Object& row, const std::string& place,
                                            const char* name) {
  const auto* const found = row.if_contains(name);
  if (found == nullptr) return std::optional<Integer>();
  boost::system::error_code failure;
  const auto number = found->to_number<Integer>(failure);
  if (!failure) return std::optional(number);
  return invalid("\"" + place + name +
                 (found->is_int64() ? "\" must not be negative" : "\" must be a 64-bit integer"));
}

// A batch as it is read from the body; views of which the JsonBody keeps.
class BatchReader {
 public:
  explicit BatchReader(JsonBody& json) : json_(json) {}

  Status read() {
    const auto& root = json_.root();
    KVHOST_TRY(JsonBody::check_members(root, "", {"if", "ops"}));
    KVHOST_TRY(each(root, "if", [this](const auto& row, const std::string& place) {
      return read_condition(row, place);
    }));
    KVHOST_TRY(each(root, "ops", [this](const auto& row, const std::string& place) {
      return read_op(row, place);
    }));
    return {};
  }

  WriteRequest write;

 private:
  template <typename Read>
  Status each(const JsonBody::Object& root, std::string_view name, Read read) {
    const auto* list = root.if_contains({name.data(), name.size()});
    if (list == nullptr) return {};
    if (!list->is_array()) return invalid('"' + std::string(name) + "\" must be an array");
    std::size_t index = 0;
    for (const auto& row : list->get_array()) {
      const std::string at = std::string(name) + "[" + std::to_string(index++) + "]";
      if (!row.is_object()) return invalid("\"" + at + "\" must be an object");
      KVHOST_TRY(read(row.get_object(), at + "."));
    }
    return {};
  }

  Status read_condition(const JsonBody::Object& row, const std::string& place) {
    KVHOST_TRY(JsonBody::check_members(
        row, place, {"key", "key_base64", "version", "absent", "value", "value_base64"}));
    KVHOST_TRY_ASSIGN(const auto key, json_.required_bytes(row, place, "key"));
    KVHOST_TRY_ASSIGN(const auto version, whole_number<uint64_t>(row, place, "version"));
    KVHOST_TRY_ASSIGN(const auto value, json_.bytes(row, place, "value"));
    const auto* absent = row.if_contains("absent");
    const int given = (version ? 1 : 0) + (value ? 1 : 0) + (absent != nullptr ? 1 : 0);
    if (given != 1) {
      return invalid("\"" + place.substr(0, place.size() - 1) +
                     "\" must have exactly one of version, absent and value");
    }
    if (absent != nullptr) {
      if (!absent->is_bool()) return invalid("\"" + place + "absent\" must be true or false");
      if (absent->get_bool()) {
        write.require_absent(key);
      } else {
        write.require_present(key);
      }
    } else if (version) {
      write.require_version(key, *version);
    } else {
      write.require_value(key, *value);
    }
    return {};
  }

  Status read_op(const JsonBody::Object& row, const std::string& place) {
    const auto* op = row.if_contains("op");
    if (op == nullptr || !op->is_string()) {
      return invalid("\"" + place + "op\" must be put, delete, delete_range, incr or expire");
    }
    const std::string_view name(op->get_string().data(), op->get_string().size());
    if (name == "put") return read_put(row, place);
    if (name == "delete") return read_delete(row, place);
    if (name == "delete_range") return read_delete_range(row, place);
    if (name == "incr") return read_increment(row, place);
    if (name == "expire") return read_expire(row, place);
    return invalid("\"" + place + "op\" is \"" + std::string(name) +
                   "\"; expected put, delete, delete_range, incr or expire");
  }

  Status read_put(const JsonBody::Object& row, const std::string& place) {
    KVHOST_TRY(JsonBody::check_members(
        row, place,
        {"op", "key", "key_base64", "value", "value_base64", "ttl", "lease", "keep_ttl"}));
    KVHOST_TRY_ASSIGN(const auto key, json_.required_bytes(row, place, "key"));
    KVHOST_TRY_ASSIGN(const auto value, json_.required_bytes(row, place, "value"));
    KVHOST_TRY_ASSIGN(const Lifetime lifetime, read_lifetime(row, place, kBatchTtl));
    return add_put(write, key, value, lifetime);
  }
  Status read_delete(const JsonBody::Object& row, const std::string& place) {
    KVHOST_TRY(JsonBody::check_members(row, place, {"op", "key", "key_base64"}));
    KVHOST_TRY_ASSIGN(const auto key, json_.required_bytes(row, place, "key"));
    write.erase(key, KVH_OP_WANT_EXISTED);
    return {};
  }
  Status read_delete_range(const JsonBody::Object& row, const std::string& place) {
    KVHOST_TRY(
        JsonBody::check_members(row, place, {"op", "start", "start_base64", "end", "end_base64"}));
    KVHOST_TRY_ASSIGN(const auto start, json_.required_bytes(row, place, "start"));
    KVHOST_TRY_ASSIGN(const auto end, json_.bytes(row, place, "end"));
    write.erase_range(start, end);
    return {};
  }
  Status read_increment(const JsonBody::Object& row, const std::string& place) {
    KVHOST_TRY(JsonBody::check_members(row, place, {"op", "key", "key_base64", "by"}));
    KVHOST_TRY_ASSIGN(const auto key, json_.required_bytes(row, place, "key"));
    KVHOST_TRY_ASSIGN(const auto by, whole_number<int64_t>(row, place, "by"));
    write.increment(key, by.value_or(1));
    return {};
  }
  Status read_expire(const JsonBody::Object& row, const std::string& place) {
    KVHOST_TRY(JsonBody::check_members(row, place, {"op", "key", "key_base64", "ttl"}));
    KVHOST_TRY_ASSIGN(const auto key, json_.required_bytes(row, place, "key"));
    KVHOST_TRY_ASSIGN(const auto ttl_ms, JsonBody::ttl_ms(row, place, kBatchTtl));
    write.expire(key, ttl_ms);
    return {};
  }

  JsonBody& json_;
};

}  // namespace

Result<WriteRequest> read_batch(JsonBody& json) {
  BatchReader reader(json);
  KVHOST_TRY(reader.read());
  return std::move(reader.write);
}

Result<Lifetime> read_lifetime(const JsonBody::Object& object, std::string_view place,
                               TtlLimit limit) {
  KVHOST_TRY_ASSIGN(const uint64_t ttl_ms, JsonBody::ttl_ms(object, place, limit));
  KVHOST_TRY_ASSIGN(const auto lease, JsonBody::integer(object, place, "lease"));
  const auto* const keep = object.if_contains("keep_ttl");
  if (keep != nullptr && !keep->is_bool()) {
    return invalid('"' + std::string(place) + "keep_ttl\" must be true or false");
  }
  return Lifetime{ttl_ms, lease, keep != nullptr && keep->get_bool()};
}

Status add_put(WriteRequest& write, std::string_view key, std::string_view value,
               const Lifetime& lifetime) {
  const auto& [ttl_ms, lease, keeps_ttl] = lifetime;
  if (keeps_ttl && (lease || ttl_ms != 0)) {
    return invalid(R"(a put with "keep_ttl" cannot have a "ttl" or a "lease")");
  }
  if (lease && ttl_ms != 0) {
    return {StatusCode::INVALID_ARGUMENT, R"(a put can have a "ttl" or a "lease", but not both)"};
  }
  lease ? write.put_leased(key, value, *lease)
        : write.put(key, value, ttl_ms, keeps_ttl ? KVH_OP_KEEP_TTL : 0);
  return {};
}

}  // namespace kvhost::http
