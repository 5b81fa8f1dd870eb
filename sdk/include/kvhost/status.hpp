// What an operation came to: a code of the one status table and, on failure, words for a person.
//
// Threads:   a Status is a value.
// Errors:    a failure always carries a non-empty message that names the place. Advice that
//            depends on the cause belongs in the message; remedy() has the advice that does not.
//            Code decides by code() and detail(), never by the message.
//            An absent key is a value, never a Status, inside a process.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/abi/details.h"
#include "kvhost/abi/status.h"

namespace kvhost {

enum class StatusCode : int32_t {
#define KVHOST_STATUS_ENUM(number, NAME, ...) NAME = number,
  KVH_STATUS_TABLE(KVHOST_STATUS_ENUM)
#undef KVHOST_STATUS_ENUM
};

// One row of the status table.
struct StatusInfo {
  StatusCode code;
  std::string_view name;
  bool retryable;
  int http_status;
  std::string_view resp_prefix;
  int kvctl_exit;
  int kvhost_exit;
  std::string_view meaning;
  std::string_view remedy;  // general advice for the reference page; see Status::remedy()
};

inline constexpr auto kStatusTable = std::to_array<StatusInfo>({
#define KVHOST_STATUS_ROW(number, NAME, text, retryable, http, resp, ctl_exit, host_exit, meaning, \
                          remedy)                                                                  \
  StatusInfo{StatusCode::NAME, text,      retryable != 0, http,  resp,                             \
             ctl_exit,         host_exit, meaning,        remedy},
    KVH_STATUS_TABLE(KVHOST_STATUS_ROW)
#undef KVHOST_STATUS_ROW
});

// The row of `code`; a number that this build does not know reads as `internal`.
constexpr const StatusInfo& status_info(StatusCode code) {
  const auto index = static_cast<std::size_t>(static_cast<int32_t>(code));
  return index < kStatusTable.size()
             ? kStatusTable[index]
             : kStatusTable[static_cast<std::size_t>(static_cast<int32_t>(StatusCode::INTERNAL))];
}

// The code with the table's text name (`key-absent`), or INTERNAL for an unknown name.
constexpr StatusCode status_code_from_name(std::string_view name) {
  for (const auto& row : kStatusTable) {
    if (row.name == name) return row.code;
  }
  return StatusCode::INTERNAL;
}

// A field of an error. abi/details.h lists the names.
struct StatusDetail {
  std::string name;
  std::string value;
};

class [[nodiscard]] Status {
 public:
  Status() = default;
  // An empty message on a failure is replaced by the table's meaning.
  Status(StatusCode code, std::string message) : code_(code), message_(std::move(message)) {
    if (code_ != StatusCode::OK && message_.empty()) message_ = status_info(code_).meaning;
  }

  static Status ok() { return {}; }
  bool is_ok() const { return code_ == StatusCode::OK; }
  explicit operator bool() const { return is_ok(); }

  StatusCode code() const { return code_; }
  const StatusInfo& info() const { return status_info(code_); }
  const std::string& message() const { return message_; }
  // Returns the advice to show with this failure, or an empty string. Most codes have many causes
  // (io-error is a mistyped path as often as a failing disk), so the table's advice is returned
  // only for the codes where it fits every cause.
  std::string_view remedy() const {
    // A filter's limit has nothing to do with the node's disk or load.
    if (reason() == KVH_REASON_FILTERED) return {};
    switch (code_) {
      case StatusCode::METHOD_NOT_ALLOWED:
      case StatusCode::REQUEST_TIMEOUT:
      case StatusCode::URI_TOO_LONG:
      case StatusCode::OVERLOADED:
      case StatusCode::HEADERS_TOO_LARGE:
      case StatusCode::NOT_LEADER:
      case StatusCode::STALLED:
      case StatusCode::STARTING:
      case StatusCode::DRAINING:
      case StatusCode::OUTCOME_UNKNOWN:
      case StatusCode::DEADLINE_EXCEEDED:
      case StatusCode::NO_SPACE:
      case StatusCode::OUT_OF_MEMORY:
      case StatusCode::ADDRESS_IN_USE:
      case StatusCode::FORMAT_UNSUPPORTED:
      case StatusCode::CONNECTION_FAILED:
      case StatusCode::INTERNAL:
        return info().remedy;
      default:
        return {};
    }
  }
  // `name: message`, for logs.
  std::string to_string() const {
    if (is_ok()) return "ok";
    return std::string(info().name) + ": " + message_;
  }
  // The same failure with `context: ` put before the message.
  Status with_context(std::string_view context) const {
    if (is_ok()) return *this;
    return with_message(std::string(context) + ": " + message_);
  }
  // Returns the same code and details with another message.
  Status with_message(std::string message) const {
    if (is_ok()) return *this;
    Status changed(code_, std::move(message));
    changed.details_ = details_;
    return changed;
  }

  // Returns the same failure with the detail `name` set. OK has no details.
  Status with(std::string_view name, std::string_view value) const {
    if (is_ok()) return *this;
    std::vector<StatusDetail> all;
    for (const StatusDetail& other : details()) {
      if (other.name != name) all.push_back(other);
    }
    all.push_back({std::string(name), std::string(value)});
    Status changed = *this;
    changed.details_ = std::make_shared<const std::vector<StatusDetail>>(std::move(all));
    return changed;
  }
  Status with_reason(std::string_view reason) const { return with(KVH_DETAIL_REASON, reason); }

  // The results of details(), detail(), reason() and cause() point into this Status.
  std::span<const StatusDetail> details() const {
    return details_ == nullptr ? std::span<const StatusDetail>() : *details_;
  }
  std::optional<std::string_view> detail(std::string_view name) const {
    for (const StatusDetail& one : details()) {
      if (one.name == name) return one.value;
    }
    return std::nullopt;
  }
  // Returns a KVH_REASON_…, or an empty string.
  std::string_view reason() const { return detail(KVH_DETAIL_REASON).value_or(""); }
  // Returns the message without its context and advice, if the error keeps the two apart.
  std::string_view cause() const { return detail(KVH_DETAIL_CAUSE).value_or(message_); }

 private:
  StatusCode code_ = StatusCode::OK;
  std::string message_;
  std::shared_ptr<const std::vector<StatusDetail>> details_;  // null if there are none
};

}  // namespace kvhost
