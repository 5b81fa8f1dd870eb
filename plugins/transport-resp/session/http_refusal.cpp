// Any web page can have a browser send an HTTP request to this port, whose lines may be commands.
#include <atomic>

#include "session/session.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {

// Nothing of such a request is carried out, as with redis-server: true when `word` begins a line of
// one, and the connection ends.
bool Session::refuses_http(std::string_view word) {
  const std::string name = upper(word.substr(0, 8));
  if (name != "POST" && name != "HOST:") return false;
  server().counters.errors.fetch_add(1, std::memory_order_relaxed);
  constexpr uint64_t kPauseNs = uint64_t{60} * 1'000'000'000;
  static std::atomic<uint64_t> next_warning_ns{0};
  uint64_t due_ns = next_warning_ns.load();
  if (loop_.now_ns >= due_ns &&
      next_warning_ns.compare_exchange_strong(due_ns, loop_.now_ns + kPauseNs)) {
    server().log.warning(
        "closed a connection that sent HTTP to the Redis protocol port. A web page may be trying "
        "to reach this node through a user's browser");
  }
  is_closing_ = true;
  return true;
}

}  // namespace kvhost::resp
