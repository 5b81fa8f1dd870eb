#include "support/periodic_thread.hpp"

#include <pthread.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "kvhost/detail/boundary.hpp"

namespace kvhost::support {
namespace {

// A step that always throws must not keep a core busy.
constexpr std::chrono::nanoseconds kShortestRetry = std::chrono::milliseconds(200);

}  // namespace

std::jthread repeat_on_thread(const char* name, std::chrono::nanoseconds first_pause,
                              std::function<std::chrono::nanoseconds()> step) {
  return std::jthread([name, first_pause, step = std::move(step)](const std::stop_token& stop) {
    ::pthread_setname_np(::pthread_self(), name);
    std::mutex mutex;  // It guards nothing, but the wait needs one.
    std::condition_variable_any stopping;
    std::unique_lock lock(mutex);
    std::chrono::nanoseconds pause = first_pause;
    while (!stopping.wait_for(lock, stop, pause, [&] { return stop.stop_requested(); })) {
      pause = std::max(pause, kShortestRetry);
      detail::swallowed([&] { pause = step(); });
    }
  });
}

}  // namespace kvhost::support
