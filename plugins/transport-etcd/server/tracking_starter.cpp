#include "server/tracking_starter.hpp"

namespace kvhost::etcd {
namespace {

constexpr uint64_t kTrackingRetryNs = 100'000'000;
constexpr uint64_t kTrackingCheckNs = 1'000'000'000;
// A cluster that is forming needs a few seconds, which is not worth a warning.
constexpr int kQuietFailures = 100;

}  // namespace

Call tracking_call(const Environment& environment, uint64_t now_ns) {
  Call call;
  call.session = KVH_NO_CLIENT;
  call.space = environment.options.space;
  call.deadline_ns = now_ns + kTrackingCheckNs;
  return call;
}

// The task causes the loop's first turn.
TrackingStarter::TrackingStarter(const Environment& environment, NetLoop& loop)
    : environment_(environment), loop_(loop) {
  loop_.post(*this);
}

uint64_t TrackingStarter::check() {
  if (is_busy_ || environment_.is_stopping) return UINT64_MAX;
  const uint64_t now_ns = loop_.now_ns();
  if (now_ns < next_check_ns_) return next_check_ns_;
  next_check_ns_ = now_ns + kTrackingCheckNs;
  if (environment_.tracking.tracked_from(environment_.options.space) != 0) return next_check_ns_;
  environment_.tracking.track(tracking_call(environment_, now_ns), 0, [this](Status status) {
    result_ = std::move(status);
    loop_.post(*this);
  });
  is_busy_ = true;
  return UINT64_MAX;
}

void TrackingStarter::on_loop() noexcept {
  is_busy_ = false;
  failures_ = result_.is_ok() ? 0 : failures_ + 1;
  if (failures_ == 0) return;
  next_check_ns_ = loop_.now_ns() + kTrackingRetryNs;
  if (failures_ != kQuietFailures) return;
  detail::swallowed([&] {
    environment_.log.warning("cannot serve requests until key space " +
                             std::to_string(environment_.options.space) +
                             " is tracked: " + result_.message());
  });
}

}  // namespace kvhost::etcd
