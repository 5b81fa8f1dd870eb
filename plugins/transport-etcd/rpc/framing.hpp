// The small text and binary formats around the messages of gRPC and of the JSON gateway.
//
// Threads:   any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "rpc/errors.hpp"

namespace kvhost::etcd {

// A gRPC message follows a compression flag and its length.
inline constexpr std::size_t kPrefixBytes = 5;
// Requires kPrefixBytes bytes.
uint32_t message_length(std::string_view prefix);
void append_prefix(std::string& out, uint32_t length);

// Converts the value of the header grpc-timeout to nanoseconds, of at most a year.
std::optional<uint64_t> parse_grpc_timeout(std::string_view text);
// Percent-encodes the beginning of `text` for the trailer grpc-message.
std::string encode_grpc_message(std::string_view text);

// The length of the first JSON object in `text` with the white space around it, or all of `text` if
// no object ends in it. It does not validate the object.
std::size_t json_object_length(std::string_view text);
// The gateway's two forms of an error: a whole body, and a line of a stream.
std::string json_error(const ApiError& error, std::string_view cause);
std::string json_stream_error(const ApiError& error);

}  // namespace kvhost::etcd
