#include "node/start_extension.hpp"

#include <ctime>
#include <utility>

#include "node/service_manager.hpp"
#include "support/periodic_thread.hpp"

namespace kvhost::host {
namespace {

constexpr std::string_view kExtendByFiveMinutes = "EXTEND_TIMEOUT_USEC=300000000";
constexpr std::chrono::seconds kProgressInterval{5};
// Idle threads use less than this in an interval, and a replay from a slow disk uses more.
constexpr std::clock_t kLeastProgress = CLOCKS_PER_SEC / 50;

}  // namespace

StartExtension::StartExtension()
    : StartExtension(
          kProgressInterval,
          [last = std::clock()]() mutable {
            const std::clock_t before = std::exchange(last, std::clock());
            return last - before >= kLeastProgress;
          },
          &notify_service_manager) {}

StartExtension::StartExtension(std::chrono::milliseconds interval,
                               std::function<bool()> has_progressed, Notify notify) {
  notify(kExtendByFiveMinutes);
  auto step = [interval, has_progressed = std::move(has_progressed), notify = std::move(notify)] {
    if (has_progressed()) notify(kExtendByFiveMinutes);
    return interval;
  };
  thread_ = support::repeat_on_thread("kvhost-start", interval, std::move(step));
}

}  // namespace kvhost::host
