#include "rpc/messages.hpp"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <vector>

#include "kvhost/assert.hpp"
#include "kvhost/result.hpp"

namespace kvhost::etcd {
namespace {

namespace protobuf = ::google::protobuf;

// A nested transaction takes two levels. etcd's default of 128 operations allows 128 transactions.
constexpr int kMaxMessageDepth = 600;
constexpr std::size_t kMaxJsonDepth = 200;
constexpr const char* kTypePrefix = "etcd";
constexpr unsigned char kDescriptors[] = {
#include <descriptors.inc>
};

// Recent releases of protobuf return a view.
std::string type_name(const Message& message) { return std::string(message.GetTypeName()); }

std::string type_url(const Message& message) { return kTypePrefix + ("/" + type_name(message)); }

// Whether `number` has an exponent that stands in for digits which it probably had. Lua's cjson
// keeps 14 digits, and printf's %g keeps 6.
bool looks_rounded(std::string_view number) {
  const std::size_t mark = number.find_first_of("eE");
  if (mark == std::string_view::npos) return false;
  const std::string_view power =
      number.substr(mark + (number.substr(mark + 1).starts_with('+') ? 2 : 1));
  std::size_t exponent = 0;
  std::from_chars(power.data(), power.data() + power.size(), exponent);
  const std::size_t point = number.find('.');
  const std::size_t decimals = point < mark ? mark - point - 1 : 0;
  return decimals < exponent && (decimals >= 5 || exponent >= 14);
}

// A rounded revision would make a watch miss events, and a rounded id would name another lease.
Status check_is_not_rounded(std::string_view json) {
  for (std::size_t at = 0; at < json.size(); ++at) {
    if (json[at] == '"') {
      for (++at; at < json.size() && json[at] != '"'; ++at) at += json[at] == '\\' ? 1 : 0;
    } else if (json[at] >= '0' && json[at] <= '9') {
      const auto number = json.substr(at, json.find_first_not_of("0123456789.eE+-", at) - at);
      at += number.size() - 1;
      if (!looks_rounded(number)) continue;
      return {StatusCode::INVALID_ARGUMENT,
              "the number " + std::string(number.substr(0, 40)) +
                  " lacks its last digits; send revisions and ids as strings or with all digits. "
                  "For shorter revisions, see \"After a restore\" in applications/ETCD.md"};
    }
  }
  return {};
}

// Removes what etcd's gateway skips: unknown fields, and line breaks in base64. The library's own
// option for unknown fields would also read a misspelled enum value as the default.
void remove_skipped_parts(boost::json::value& request, const protobuf::Descriptor* request_type) {
  struct Part {
    boost::json::value* value;
    const protobuf::Descriptor* type;
  };
  for (std::vector<Part> open{{&request, request_type}}; !open.empty();) {
    const Part part = open.back();
    open.pop_back();
    if (auto* const items = part.value->if_array()) {
      for (boost::json::value& item : *items) open.push_back({&item, part.type});
    }
    auto* const members = part.value->if_object();
    if (members == nullptr || part.type == nullptr) continue;
    const auto field_of = [&](const std::string& name) {
      const protobuf::FieldDescriptor* const field = part.type->FindFieldByName(name);
      return field != nullptr ? field : part.type->FindFieldByCamelcaseName(name);
    };
    boost::json::object known;
    for (auto& member : *members) {
      const protobuf::FieldDescriptor* const field = field_of(std::string(member.key()));
      if (field != nullptr) known[field->name()] = std::move(member.value());
    }
    *members = std::move(known);
    for (auto& member : *members) {
      const protobuf::FieldDescriptor* const field = field_of(std::string(member.key()));
      open.push_back({&member.value(), field->message_type()});
      auto* const text = member.value().if_string();
      if (text == nullptr || field->type() != protobuf::FieldDescriptor::TYPE_BYTES) continue;
      const auto is_break = [](char c) { return c == '\n' || c == '\r'; };
      text->erase(std::remove_if(text->begin(), text->end(), is_break), text->end());
    }
  }
}

}  // namespace

Status parse_message(std::string_view bytes, Message& message) {
  protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()),
                                       static_cast<int>(bytes.size()));
  input.SetRecursionLimit(kMaxMessageDepth);
  if (message.ParseFromCodedStream(&input) && input.ConsumedEntireMessage()) return {};
  return {StatusCode::INVALID_ARGUMENT,
          "the request is not a valid " + type_name(message) + ", or is nested too deeply"};
}

struct JsonCodec::Types {
  protobuf::DescriptorPool pool;
  std::unique_ptr<protobuf::util::TypeResolver> resolver{
      protobuf::util::NewTypeResolverForDescriptorPool(kTypePrefix, &pool)};
};

JsonCodec::JsonCodec() : types_(std::make_unique<Types>()) {
  protobuf::FileDescriptorSet files;
  bool is_valid = files.ParseFromArray(kDescriptors, sizeof(kDescriptors));
  for (const auto& file : files.file())
    is_valid = is_valid && types_->pool.BuildFile(file) != nullptr;
  KVHOST_ASSERT(is_valid, "the generated descriptors are invalid");
}

JsonCodec::~JsonCodec() = default;

Status JsonCodec::parse(std::string_view json, Message& message) const {
  KVHOST_TRY(check_is_not_rounded(json));
  std::string bytes;
  const auto convert = [&](std::string_view text) {
    bytes.clear();
    return protobuf::util::JsonToBinaryString(types_->resolver.get(), type_url(message),
                                              {text.data(), text.size()}, &bytes)
        .ok();
  };
  if (convert(json)) return parse_message(bytes, message);
  boost::system::error_code failure;
  boost::json::parse_options options;
  options.max_depth = kMaxJsonDepth;
  boost::json::value request = boost::json::parse(json, failure, {}, options);
  remove_skipped_parts(request, types_->pool.FindMessageTypeByName(message.GetTypeName()));
  if (request.is_object() && convert(serialize(request))) return parse_message(bytes, message);
  // The library's message quotes the input, which may hold a password.
  return {StatusCode::INVALID_ARGUMENT,
          "the request is not the JSON form of " + type_name(message) +
              "; keys and values must be in base64, and enum values in capitals"};
}

Status JsonCodec::append(const Message& message, std::string& out) const {
  protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  const auto status = protobuf::util::BinaryToJsonString(
      types_->resolver.get(), type_url(message), message.SerializeAsString(), &out, options);
  return status.ok() ? Status() : Status(StatusCode::INTERNAL, status.ToString());
}

}  // namespace kvhost::etcd
