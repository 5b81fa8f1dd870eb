#include "node/stored_log.hpp"

#include <algorithm>
#include <utility>

#include "node/journal_driver.hpp"

namespace kvhost::leader_follower {

StoredLog::StoredLog(const Journal& journal, const std::string& data_dir, Position applied)
    : journal_(journal), path_(data_dir + "/journals/" + kJournalName), applied_(applied) {}

Status StoredLog::corrupt(const std::string& what) const {
  return {StatusCode::CORRUPTION, path_ + ": " + what};
}

Result<HardState> StoredLog::load_state() const {
  KVHOST_TRY_ASSIGN(const auto bytes, JournalDriver::load_state(journal_));
  if (!bytes) {
    if (applied_.index == 0 && journal_.opened().last == 0) return HardState{};
    return corrupt("the file META is missing, but this node has been a member of a cluster");
  }
  auto state = HardState::decode(*bytes);
  if (!state) return state.error().with_context(path_ + "/META");
  if (state->installing) {
    const LogPosition& position = state->installing->base.position;
    if (applied_.index != position.index || applied_.term != position.epoch.counter) {
      state->installing.reset();
    }
  }
  if (state->incarnation == 0 && !state->installing && applied_.index != 0) {
    return corrupt(
        "the file META does not record a cluster, but the tables hold replicated writes up to log "
        "index " +
        std::to_string(applied_.index));
  }
  return state;
}

Status StoredLog::read(const HardState& state, const std::function<Status(Entry)>& on_entry) const {
  if (state.incarnation == 0) return {};
  const uint64_t base = state.base.position.index;
  // Index 1 is in no log, and the bootstrap node applies it to the data that it started with.
  if (applied_.index < base && base != 1) {
    return corrupt("the log begins after index " + std::to_string(base) +
                   ", but the tables hold writes only up to index " +
                   std::to_string(applied_.index));
  }
  uint64_t last = base;
  bool is_obsolete = false;
  KVHOST_TRY(JournalDriver::scan(journal_, base, [&](Entry entry) -> Status {
    if (state.installing) {
      // An installed checkpoint supersedes a log that does not lead up to it.
      const LogPosition& installed = state.installing->base.position;
      is_obsolete = is_obsolete || entry.index != last + 1 ||
                    (entry.index == installed.index && entry.position() != installed);
      if (is_obsolete) return {};
    }
    if (entry.index != ++last) {
      return corrupt("expected the entry with index " + std::to_string(last) + ", found " +
                     std::to_string(entry.index));
    }
    return on_entry(std::move(entry));
  }));
  if (applied_.index <= last || state.installing) return {};
  return corrupt("the log ends at index " + std::to_string(last) +
                 ", but the tables hold writes up to index " + std::to_string(applied_.index));
}

Status StoredLog::replay(StateMachine machine) const {
  const auto loaded = load_state();
  if (!loaded && loaded.error().code() != StatusCode::CORRUPTION) return loaded.error();
  HardState state;
  if (loaded) {
    state = *loaded;
  } else {
    // The entries are still worth salvaging.
    state.incarnation = std::max<uint64_t>(applied_.incarnation, 1);
    state.base.position = {{1, 0}, std::max<uint64_t>(applied_.index, 1)};
  }
  const auto apply = [&](const Entry& entry) -> Status {
    if (entry.index <= applied_.index) return {};
    const auto body = entry.kind() == EntryKind::kBatch ? entry.body() : std::string_view();
    const kvh_ordered_batch batch{entry.now_ms(), detail::to_bytes(body)};
    return machine.apply({state.incarnation, entry.counter, entry.index}, {&batch, 1},
                         [](uint64_t, const Status&, const kvh_result*) {});
  };
  if (state.incarnation != 0 && state.base.position.index == 1) {
    KVHOST_TRY(apply(Entry::order(1, state.base.position.epoch, EntryKind::kNothing,
                                  state.base.now_ms, draft_payload({}))));
  }
  KVHOST_TRY(read(state, apply));
  return loaded.status();
}

}  // namespace kvhost::leader_follower
