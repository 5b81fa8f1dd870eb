#include "history/history_page.hpp"

#include <algorithm>

#include "format/space_key.hpp"
#include "kvhost/engine/side_records.hpp"

namespace kvhost::engine {
namespace {

Change change_of(const Effect& effect) {
  Change change;
  change.space = space_of_key(effect.key);
  change.key = user_key_of(effect.key);
  change.value = effect.value;
  change.expires_at_ms = effect.expires_at_ms;
  if (effect.type == EffectType::kTombstone) change.type = OpType::kDelete;
  if (effect.type != EffectType::kRangeTombstone) return change;
  change.type = OpType::kDeleteRange;
  change.has_end = effect.value != space_end_key(change.space);
  change.value = change.has_end ? user_key_of(effect.value) : std::string_view();
  return change;
}

// Gives the last change's record to the put that it describes, if it is the facts of one.
void attach_facts(std::vector<Change>& changes) {
  const Change& side = changes.back();
  if (side.space - facts_space(0) >= kTrackableSpaces || side.type != OpType::kPut) return;
  const uint64_t version = version_in(side.value);
  const auto put = std::ranges::lower_bound(changes, version, {}, &Change::version);
  if (put != changes.end() && put->version == version) put->facts = side.value;
}

}  // namespace

bool is_valid_page(std::string_view page, uint64_t after) {
  do {
    if (page.size() < kHistoryLengthBytes ||
        load_fixed32(page.data()) > page.size() - kHistoryLengthBytes) {
      return false;
    }
    const std::string_view bytes = take_batch(page);
    LogBatchDecoder batch(bytes);
    while (batch.next()) continue;
    if (!batch.status().is_ok() || batch.header().effects == 0 ||
        batch.header().first_sequence <= after) {
      return false;
    }
    after = last_sequence_of(bytes);
  } while (!page.empty());
  return true;
}

void extend_by_page(HistoryFile& file, std::string_view page) {
  std::string_view last;
  while (!page.empty()) last = take_batch(page);
  file.last = last_sequence_of(last);
  file.last_ms = time_of(last);
}

void decode_changes(std::string_view page, ChangeHistory::Page& out) {
  while (!page.empty()) {
    const std::string_view bytes = take_batch(page);
    const uint64_t last = last_sequence_of(bytes);
    if (last <= out.version) continue;
    const uint64_t after = out.keeps_whole_batches ? 0 : out.version;
    LogBatchDecoder batch(bytes);
    for (uint64_t next = batch.header().first_sequence; const auto effect = batch.next(); ++next) {
      if (next <= after || effect->type == EffectType::kNothing) continue;
      Change& change = out.changes.emplace_back(change_of(*effect));
      change.version = next;
      change.batch_version = last;
      change.time_ms = batch.header().now_ms;
      attach_facts(out.changes);
    }
    out.version = last;
  }
}

}  // namespace kvhost::engine
