#include "rpc/errors.hpp"

#include <array>

namespace kvhost::etcd {
namespace {

constexpr std::string_view kCodeDetail = "etcd.code";
constexpr std::string_view kTextDetail = "etcd.text";

struct CodeRow {
  std::string_view name;
  int http_status;
};
constexpr std::array<CodeRow, kGrpcCodes> kCodeRows = {{
    {"OK", 200},
    {"Canceled", 408},
    {"Unknown", 500},
    {"InvalidArgument", 400},
    {"DeadlineExceeded", 408},
    {"NotFound", 404},
    {"AlreadyExists", 409},
    {"PermissionDenied", 403},
    {"ResourceExhausted", 429},
    {"FailedPrecondition", 412},
    {"Aborted", 409},
    {"OutOfRange", 400},
    {"Unimplemented", 501},
    {"Internal", 500},
    {"Unavailable", 503},
    {"DataLoss", 500},
    {"Unauthenticated", 401},
}};

}  // namespace

std::string_view name_of(GrpcCode code) { return kCodeRows[static_cast<std::size_t>(code)].name; }

int http_status_of(GrpcCode code) { return kCodeRows[static_cast<std::size_t>(code)].http_status; }

Status ApiError::status(std::string_view cause) const {
  return Status(StatusCode::PROTOCOL_ERROR, std::string(cause.empty() ? text : cause))
      .with(kCodeDetail, name_of(code))
      .with(kTextDetail, text);
}

ApiError api_error_of(const Status& status) {
  if (const auto name = status.detail(kCodeDetail)) {
    for (std::size_t code = 0; code < kGrpcCodes; ++code) {
      if (kCodeRows[code].name != *name) continue;
      return {static_cast<GrpcCode>(code), status.detail(kTextDetail).value_or("")};
    }
  }
  // etcd's own texts for these codes would hide which filter and limit have refused the write.
  if (status.reason() == KVH_REASON_FILTERED &&
      (status.code() == StatusCode::OVERLOADED || status.code() == StatusCode::NO_SPACE)) {
    return {GrpcCode::kResourceExhausted, status.message()};
  }
  switch (status.code()) {
    case StatusCode::OK:
      return {};
    case StatusCode::KEY_ABSENT:  // an absent key is not an error, so this is a lease
      return errors::kLeaseNotFound;
    case StatusCode::INVALID_ARGUMENT:
      if (status.reason() == KVH_REASON_FUTURE) return errors::kFutureRevision;
      return {GrpcCode::kInvalidArgument, status.message()};
    case StatusCode::COMPACTED:
      return errors::kCompacted;
    case StatusCode::TOO_LARGE:
      return errors::kTooLarge;
    case StatusCode::UNAUTHENTICATED:
      return errors::kInvalidToken;
    case StatusCode::FORBIDDEN:
      return errors::kDenied;
    case StatusCode::OVERLOADED:
    case StatusCode::STALLED:
    case StatusCode::OUT_OF_MEMORY:
      return errors::kTooManyRequests;
    case StatusCode::NO_SPACE:
      return errors::kNoSpace;
    case StatusCode::NO_QUORUM:
      return errors::kNoLeader;
    case StatusCode::DRAINING:
      return errors::kStopped;
    case StatusCode::OUTCOME_UNKNOWN:
    case StatusCode::DEADLINE_EXCEEDED:
      return errors::kTimeout;
    case StatusCode::CORRUPTION:
      return errors::kCorrupt;
    case StatusCode::CANCELLED:
      return {GrpcCode::kCanceled, status.message()};
    case StatusCode::REQUEST_TIMEOUT:
      return {GrpcCode::kDeadlineExceeded, status.message()};
    case StatusCode::NOT_SUPPORTED:
      return {GrpcCode::kFailedPrecondition, status.message()};
    case StatusCode::NOT_LEADER:
    case StatusCode::STARTING:
    case StatusCode::READ_ONLY:
      return {GrpcCode::kUnavailable, status.message()};
    default:
      return {GrpcCode::kInternal, status.message()};
  }
}

std::string cancel_reason_of(const Status& status) {
  const ApiError error = api_error_of(status);
  return "rpc error: code = " + std::string(name_of(error.code)) +
         " desc = " + std::string(error.text);
}

}  // namespace kvhost::etcd
