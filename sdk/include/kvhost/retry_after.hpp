// The wait after which a refused request can succeed, as an error carries it to every protocol.
//
// Threads:   any.
#pragma once

#include <charconv>
#include <chrono>
#include <optional>
#include <string>

#include "kvhost/status.hpp"

namespace kvhost {

inline Status with_retry_after(const Status& refusal, std::chrono::milliseconds wait) {
  return refusal.with(KVH_DETAIL_RETRY_AFTER_MS, std::to_string(wait.count()));
}

// Nothing if the error names no wait, or an invalid one.
inline std::optional<std::chrono::milliseconds> retry_after_of(const Status& refusal) {
  const std::string_view text = refusal.detail(KVH_DETAIL_RETRY_AFTER_MS).value_or("");
  int64_t wait_ms = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), wait_ms);
  if (parsed.ec != std::errc() || parsed.ptr != text.data() + text.size() || wait_ms < 0)
    return std::nullopt;
  return std::chrono::milliseconds(wait_ms);
}

// The value of HTTP's Retry-After, in whole seconds and at least 1.
inline std::string retry_after_header(const Status& refusal) {
  const auto wait = retry_after_of(refusal).value_or(std::chrono::seconds(1));
  return std::to_string(wait.count() == 0 ? 1
                                          : std::chrono::ceil<std::chrono::seconds>(wait).count());
}

}  // namespace kvhost
