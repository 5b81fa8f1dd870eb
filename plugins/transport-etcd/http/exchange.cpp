#include "http/exchange.hpp"

#include <algorithm>
#include <charconv>

#include "kvhost/assert.hpp"

namespace kvhost::etcd {

void ByteQueue::consume(std::size_t count) {
  constexpr std::size_t kKeptBytes = 16 << 10;
  KVHOST_INVARIANT(count <= size(), "more bytes are consumed than are queued");
  begin_ += count;
  if (begin_ < 3 * size()) return;
  bytes_.erase(0, std::exchange(begin_, 0));
  if (bytes_.capacity() > 4 * bytes_.size() + kKeptBytes) bytes_.shrink_to_fit();
}

void RequestHead::add(std::string_view name, std::string_view value) {
  constexpr std::string_view kBearer = "Bearer ";
  // An open stream keeps its head, and only a token is ever valid with more bytes than this.
  const std::string_view kept = value.substr(0, 512);
  if (name == ":method") {
    method = kept;
  } else if (name == ":path") {
    path = kept.substr(0, kept.find('?'));
    query = kept.substr(std::min(path.size() + 1, kept.size()));
  } else if (name == "content-type") {
    is_grpc = value == "application/grpc" || value == "application/grpc+proto";
  } else if (name == "content-length") {
    std::from_chars(value.data(), value.data() + value.size(), body_bytes);
  } else if (name == "grpc-timeout") {
    timeout = kept;
  } else if (name == "token" || name == "authorization" || name == "grpc-metadata-token") {
    token = value.substr(value.starts_with(kBearer) ? kBearer.size() : 0);
  } else if (name == "hasleader" || name == "grpc-metadata-hasleader") {
    requires_leader = value == "true";
  } else if (name == "host" || name == ":authority") {
    host = kept;
  } else if (name == "origin") {
    is_from_web_page = true;
  }
}

std::string_view reason_phrase(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 412:
      return "Precondition Failed";
    case 429:
      return "Too Many Requests";
    case 431:
      return "Request Header Fields Too Large";
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    default:
      return "Internal Server Error";
  }
}

}  // namespace kvhost::etcd
