// The generated classes of etcd's messages, and their conversion from and to bytes and JSON.
//
// Threads:   any.
// Errors:    INVALID_ARGUMENT for input that is not the expected message.
#pragma once

#include <rpc.pb.h>

#include <memory>
#include <string>
#include <string_view>

#include "kvhost/status.hpp"

namespace kvhost::etcd {

// NOLINTNEXTLINE(misc-unused-alias-decls): the files that include this one use it.
namespace pb = ::etcdserverpb;
using KeyValue = ::mvccpb::KeyValue;
using Message = ::google::protobuf::MessageLite;

Status parse_message(std::string_view bytes, Message& message);

// The lite classes have no descriptors, so the converter keeps a pool of its own.
class JsonCodec {
 public:
  JsonCodec();
  ~JsonCodec();

  Status parse(std::string_view json, Message& message) const;
  Status append(const Message& message, std::string& out) const;

 private:
  struct Types;
  std::unique_ptr<Types> types_;
};

}  // namespace kvhost::etcd
