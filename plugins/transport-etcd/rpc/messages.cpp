#include "rpc/messages.hpp"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver.h>
#include <google/protobuf/util/type_resolver_util.h>

#include "kvhost/assert.hpp"

namespace kvhost::etcd {
namespace {

namespace protobuf = ::google::protobuf;

// A nested transaction takes two levels. etcd's default of 128 operations allows 128 transactions.
constexpr int kMaxMessageDepth = 600;
constexpr const char* kTypePrefix = "etcd";
constexpr unsigned char kDescriptors[] = {
#include <descriptors.inc>
};

std::string type_url(const Message& message) { return kTypePrefix + ("/" + message.GetTypeName()); }

}  // namespace

Status parse_message(std::string_view bytes, Message& message) {
  protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()),
                                       static_cast<int>(bytes.size()));
  input.SetRecursionLimit(kMaxMessageDepth);
  if (message.ParseFromCodedStream(&input) && input.ConsumedEntireMessage()) return {};
  return {StatusCode::INVALID_ARGUMENT,
          "the request is not a valid " + message.GetTypeName() + ", or is nested too deeply"};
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
  protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  std::string bytes;
  const auto status = protobuf::util::JsonToBinaryString(
      types_->resolver.get(), type_url(message), {json.data(), json.size()}, &bytes, options);
  if (status.ok()) return parse_message(bytes, message);
  // The library's message quotes the input, which may hold a password.
  return {StatusCode::INVALID_ARGUMENT, "the request is not the JSON form of " +
                                            message.GetTypeName() +
                                            "; keys and values must be in base64"};
}

Status JsonCodec::append(const Message& message, std::string& out) const {
  protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  const auto status = protobuf::util::BinaryToJsonString(
      types_->resolver.get(), type_url(message), message.SerializeAsString(), &out, options);
  return status.ok() ? Status() : Status(StatusCode::INTERNAL, status.ToString());
}

}  // namespace kvhost::etcd
