#include "kvhost/health/pulse.hpp"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/engine/reserved_space.hpp"

namespace kvhost::host {
namespace {

constexpr std::chrono::milliseconds kPulseLook{250};
constexpr std::chrono::seconds kBusyPulse{1};
constexpr std::chrono::seconds kIdlePulse{5};
// A write counts for this long, because the peers learn of a beat only after the next one.
constexpr std::chrono::seconds kBusyFor{3};

}  // namespace

Result<std::unique_ptr<Pulse>> Pulse::start(engine::FileSystem& files, const std::string& data_dir,
                                            Parts parts) {
  KVHOST_TRY_ASSIGN(PulseFile file, PulseFile::open(files, data_dir));
  const kvh_position applied = parts.applied();
  parts.board.change_memory([&](PulseMemory& memory) {
    memory = file.found().value_or(PulseMemory{applied.incarnation, 0, false, false, {}});
  });
  std::unique_ptr<Pulse> pulse(new Pulse(std::move(file), std::move(parts)));
  pulse->beat(applied);
  pulse->thread_ = std::jthread([self = pulse.get()](const std::stop_token& stop) {
    ::pthread_setname_np(::pthread_self(), "kvhost-pulse");
    // On a full copy-on-write disk, the beats would use it up.
    engine::deny_reserve_to_thread();
    self->run(stop);
  });
  return pulse;
}

Pulse::~Pulse() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
  detail::swallowed([this] {
    if (with_.board.memory() != stored_) static_cast<void>(file_.beat(with_.board.memory()));
  });
}

void Pulse::run(const std::stop_token& stop) {
  using Clock = std::chrono::steady_clock;
  Clock::time_point beaten = Clock::now();
  Clock::time_point written = beaten;
  uint64_t index = 0;
  for (;;) {
    {
      support::CheckedLock lock(mutex_);
      stopping_.wait_for(lock, stop, stored_.cluster == 0 ? kPulseLook : kBusyPulse,
                         [] { return false; });
    }
    if (stop.stop_requested()) return;
    const kvh_position applied = with_.applied();
    const Clock::time_point now = Clock::now();
    if (std::exchange(index, applied.index) != index) written = now;
    const bool has_moved = applied.incarnation != stored_.cluster;
    const bool is_busy = now - written <= kBusyFor && applied.incarnation != 0;
    if (!has_moved && !is_busy && !must_withdraw_ && now - beaten < kIdlePulse) continue;
    beaten = now;
    detail::swallowed([&] { beat(applied); });
  }
}

void Pulse::beat(const kvh_position& applied) {
  PulseMemory memory = with_.board.memory();
  const bool has_moved = memory.cluster != applied.incarnation;
  if (has_moved) memory = {applied.incarnation, applied.index, false, false, {}};
  memory.may_be_lossy = memory.may_be_lossy || with_.is_lossy;
  const bool withdraws =
      must_withdraw_.exchange(false) && !std::exchange(memory.is_withdrawn, true);
  Status written = file_.beat(memory);
  if (written && (withdraws || file_.lags(memory))) written = file_.beat(memory);
  stored_ = memory;
  // Beside the new cluster, a mark without the joining would look like that of an old snapshot.
  const std::optional<PulseMark>& mark = file_.reportable();
  const bool is_current = mark && mark->joined_at == memory.joined_at;
  with_.board.update([&](HealthReport& own) { own.pulse = is_current ? mark : std::nullopt; });
  with_.board.change_memory([&](PulseMemory& shared) {
    if (has_moved) shared = memory;
    shared.may_be_lossy = shared.may_be_lossy || memory.may_be_lossy;
    shared.is_withdrawn = memory.is_withdrawn;
  });
  if (withdraws) {
    with_.log.log(
        engine::LogLevel::kError,
        "this member withdraws from the cluster, because its data has differed from that of a "
        "majority in two comparisons. It keeps its data until you replace it");
  }
  const support::CheckedLock lock(mutex_);
  if (!written && failure_.empty()) {
    with_.log.log(engine::LogLevel::kWarning,
                  "cannot write the pulse, so the other members cannot notice a rollback of this "
                  "disk: " +
                      written.message());
  }
  failure_ = written.message();
}

std::string Pulse::failure() const {
  const support::CheckedLock lock(mutex_);
  return failure_;
}

}  // namespace kvhost::host
