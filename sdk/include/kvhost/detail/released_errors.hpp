// Recovers the details of errors from plugins and nodes that predate ABI 1.2, which state those
// facts only in the message. This is the only code that reads the messages of kvhost. The sentences
// that it matches are frozen, because released plugins and clients parse them too.
//
// Threads:   any; the functions are pure.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "kvhost/status.hpp"

namespace kvhost {

// The host reports the same text when no authenticator knows the credentials, so that an error does
// not reveal which users exist.
inline constexpr std::string_view kWrongCredentials = "wrong user name, token or password";

namespace detail {

// "slot 3999 belongs to shard2 at http=10.0.0.4:8080 tcp=10.0.0.4:9090"
inline Status with_released_redirect(Status status, std::string_view text) {
  const auto next_word = [&text] {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(text.size(), word.size() + 1));
    return word;
  };
  if (next_word() != "slot") return status;
  const std::string_view slot = next_word();
  if (next_word() != "belongs" || next_word() != "to") return status;
  status = status.with(KVH_DETAIL_SLOT, slot).with(KVH_DETAIL_SHARD, next_word());
  while (!text.empty()) {
    const std::string_view word = next_word();
    const std::size_t equals = word.find('=');
    if (equals == std::string_view::npos) continue;
    status = status.with(KVH_DETAIL_ADDRESS + std::string(word.substr(0, equals)),
                         word.substr(equals + 1));
  }
  return status;
}

// A released strategy names the leader by a URL anywhere in the message.
inline Status with_released_leader(const Status& status, std::string_view text) {
  const std::size_t separator = text.find("://");
  if (separator == std::string_view::npos) return status;
  const std::size_t before =
      text.substr(0, separator).find_last_not_of("abcdefghijklmnopqrstuvwxyz");
  std::string_view url = text.substr(before == std::string_view::npos ? 0 : before + 1);
  url = url.substr(0, url.find_first_of(" \t\r\n\"'<>,;"));
  while (url.ends_with('.')) url.remove_suffix(1);
  return status.with(KVH_DETAIL_LEADER, url);
}

// Returns `status` unchanged if it has details.
inline Status with_released_details(Status status) {
  if (!status.details().empty()) return status;
  const std::string_view text = status.message();
  switch (status.code()) {
    case StatusCode::WRONG_SHARD:
      return with_released_redirect(status, text);
    case StatusCode::NOT_LEADER:
      return with_released_leader(status, text);
    case StatusCode::NOT_A_NUMBER:
      // The outcome of a forwarded write has no details, whatever the leader's release.
      if (!text.ends_with(" overflows a 64-bit integer; nothing was written")) return status;
      return status.with_reason(KVH_REASON_OVERFLOW);
    case StatusCode::UNAUTHENTICATED:
      if (text == kWrongCredentials) return status.with_reason(KVH_REASON_WRONG_CREDENTIALS);
      if (text.starts_with("this node requires a login"))
        return status.with_reason(KVH_REASON_LOGIN_REQUIRED);
      return status;
    default:
      return status;
  }
}

// For a strategy whose status has no member "lacks_quorum".
inline bool released_obstacle_is_quorum(std::string_view obstacle) {
  return obstacle.find("quorum") != std::string_view::npos;
}

}  // namespace detail
}  // namespace kvhost
