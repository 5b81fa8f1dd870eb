// The errors of etcd's API. Clients compare their texts, so those are part of the protocol.
//
// Threads:   any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "kvhost/status.hpp"

namespace kvhost::etcd {

enum class GrpcCode : uint8_t {
  kOk = 0,
  kCanceled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};
inline constexpr std::size_t kGrpcCodes = 17;

std::string_view name_of(GrpcCode code);
// The status with which the JSON gateway reports the code.
int http_status_of(GrpcCode code);

struct ApiError {
  GrpcCode code = GrpcCode::kOk;
  std::string_view text;

  // A Status that api_error_of() turns into this error. `cause` is for people.
  Status status(std::string_view cause = {}) const;
};

// The error that a client gets for `status`. Its text may point into `status`.
ApiError api_error_of(const Status& status);
// The error as the field cancel_reason of a watch has it.
std::string cancel_reason_of(const Status& status);

namespace errors {
using enum GrpcCode;
inline constexpr ApiError kEmptyKey{kInvalidArgument, "etcdserver: key is not provided"};
inline constexpr ApiError kKeyNotFound{kInvalidArgument, "etcdserver: key not found"};
inline constexpr ApiError kValueProvided{kInvalidArgument, "etcdserver: value is provided"};
inline constexpr ApiError kLeaseProvided{kInvalidArgument, "etcdserver: lease is provided"};
inline constexpr ApiError kTooManyOps{kInvalidArgument,
                                      "etcdserver: too many operations in txn request"};
inline constexpr ApiError kDuplicateKey{kInvalidArgument,
                                        "etcdserver: duplicate key given in txn request"};
inline constexpr ApiError kInvalidSort{kInvalidArgument, "etcdserver: invalid sort option"};
inline constexpr ApiError kTooLarge{kInvalidArgument, "etcdserver: request is too large"};
inline constexpr ApiError kTooManyRequests{kResourceExhausted, "etcdserver: too many requests"};
inline constexpr ApiError kCompacted{kOutOfRange,
                                     "etcdserver: mvcc: required revision has been compacted"};
inline constexpr ApiError kFutureRevision{
    kOutOfRange, "etcdserver: mvcc: required revision is a future revision"};
inline constexpr ApiError kNoSpace{kResourceExhausted, "etcdserver: mvcc: database space exceeded"};
inline constexpr ApiError kLeaseNotFound{kNotFound, "etcdserver: requested lease not found"};
inline constexpr ApiError kLeaseExists{kFailedPrecondition, "etcdserver: lease already exists"};
inline constexpr ApiError kTtlTooLarge{kOutOfRange, "etcdserver: too large lease TTL"};
inline constexpr ApiError kNoUser{kInvalidArgument, "etcdserver: user name is empty"};
inline constexpr ApiError kLoginFailed{
    kInvalidArgument, "etcdserver: authentication failed, invalid user ID or password"};
inline constexpr ApiError kInvalidToken{kUnauthenticated, "etcdserver: invalid auth token"};
inline constexpr ApiError kDenied{kPermissionDenied, "etcdserver: permission denied"};
inline constexpr ApiError kNoAuthentication{kFailedPrecondition,
                                            "etcdserver: authentication is not enabled"};
inline constexpr ApiError kNoLeader{kUnavailable, "etcdserver: no leader"};
inline constexpr ApiError kStopped{kUnavailable, "etcdserver: server stopped"};
inline constexpr ApiError kTimeout{kUnavailable, "etcdserver: request timed out"};
inline constexpr ApiError kCorrupt{kDataLoss, "etcdserver: corrupt cluster"};
inline constexpr ApiError kSessionExpired{kUnknown, "mutex: session is expired"};
inline constexpr ApiError kNotElected{kUnknown, "election: not leader"};
inline constexpr ApiError kNobodyElected{kUnknown, "election: no leader"};
inline constexpr ApiError kNoLeaderKey{kUnknown, R"("leader" field must be provided)"};
}  // namespace errors

}  // namespace kvhost::etcd
