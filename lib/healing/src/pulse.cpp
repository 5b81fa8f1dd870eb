#include "kvhost/healing/pulse.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::host {
namespace {

constexpr int64_t kBusyPulseMs = 1'000;
constexpr int64_t kIdlePulseMs = 5'000;
// A write counts for this long, because the peers learn of a beat only after the next one.
constexpr int64_t kBusyForMs = 3'000;

}  // namespace

Result<std::unique_ptr<Pulse>> Pulse::start(engine::FileSystem& files, const std::string& data_dir,
                                            Parts parts) {
  KVHOST_TRY_ASSIGN(PulseFile file,
                    PulseFile::open(files, data_dir, [&parts] { return parts.node.random_id(); }));
  KVHOST_TRY_ASSIGN(HealingFile notes,
                    HealingFile::open(files, data_dir, file.last_run(), file.run()));
  // Release 0.5.0 may have begun a replacement, which then goes on without a ticket.
  const uint64_t ticket = file.found() && file.found()->cluster == 0 ? kAnyTicket : 0;
  parts.board.change_notes([&](HealingNotes& shared) {
    shared = notes.found().value_or(HealingNotes{0, false, {}, ticket});
  });
  const kvh_position applied = parts.node.applied();
  parts.board.change_memory([&](PulseMemory& memory) {
    memory = file.found().value_or(PulseMemory{applied.incarnation, 0, false, false, {}});
  });
  std::unique_ptr<Pulse> pulse(new Pulse(std::move(file), std::move(notes), parts));
  pulse->beat(applied);
  return pulse;
}

uint64_t Pulse::watch_log() {
  watches_log_ = true;
  return with_.board.notes().log_index;
}

void Pulse::close() {
  const kvh_position applied = with_.node.applied();
  if (applied.incarnation == stored_.cluster) static_cast<void>(store_notes(applied, false));
  if (with_.board.memory() != stored_) static_cast<void>(file_.beat(with_.board.memory()));
}

void Pulse::step() {
  const kvh_position applied = with_.node.applied();
  const int64_t now_ms = with_.node.steady_ms();
  if (std::exchange(index_, applied.index) != applied.index) written_ms_ = now_ms;
  const bool is_busy = now_ms - written_ms_ <= kBusyForMs && applied.incarnation != 0;
  const bool is_urgent =
      applied.incarnation != stored_.cluster || must_withdraw_ || with_.board.notes() != noted_;
  if (!is_urgent && now_ms - beaten_ms_ < (is_busy ? kBusyPulseMs : kIdlePulseMs)) return;
  beaten_ms_ = now_ms;
  beat(applied);
}

Status Pulse::store_notes(const kvh_position& applied, bool has_moved) {
  with_.board.change_notes([&](HealingNotes& notes) {
    if (has_moved) notes = {0, false, {}, notes.ticket};
    // A strategy that has asked for this applies only entries that are committed and synced.
    if (watches_log_) notes.log_index = std::max(notes.log_index, applied.index);
    noted_ = notes;
  });
  KVHOST_TRY(notes_file_.store(noted_));
  stored_ticket_ = noted_.ticket;
  return {};
}

void Pulse::beat(const kvh_position& applied) {
  PulseMemory memory = with_.board.memory();
  const bool has_moved = memory.cluster != applied.incarnation;
  if (has_moved) memory = {applied.incarnation, applied.index, false, false, {}};
  memory.may_be_lossy = memory.may_be_lossy || with_.is_lossy;
  const bool withdraws =
      must_withdraw_.exchange(false) && !std::exchange(memory.is_withdrawn, true);
  const Status noted = store_notes(applied, has_moved);
  Status written = file_.beat(memory);
  if (written && (withdraws || file_.lags(memory))) written = file_.beat(memory);
  if (written) written = noted;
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
  const detail::MutexLock lock(mutex_);
  if (!written && failure_.empty()) {
    with_.log.log(engine::LogLevel::kWarning,
                  "cannot write the pulse, so the other members cannot notice a rollback of this "
                  "disk: " +
                      written.message());
  }
  failure_ = written.message();
}

std::string Pulse::failure() const {
  const detail::MutexLock lock(mutex_);
  return failure_;
}

}  // namespace kvhost::host
