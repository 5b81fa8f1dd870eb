#include "history/history_page.hpp"

#include "format/space_key.hpp"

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

}  // namespace

bool is_valid_page(std::string_view page, uint64_t after) {
  do {
    if (page.size() < kHistoryLengthBytes ||
        load_fixed32(page.data()) > page.size() - kHistoryLengthBytes) {
      return false;
    }
    const std::string_view bytes = take_batch(page);
    const LogBatchDecoder batch(bytes);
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
    LogBatchDecoder batch(bytes);
    for (uint64_t next = batch.header().first_sequence; const auto effect = batch.next(); ++next) {
      if (next <= out.version || effect->type == EffectType::kNothing) continue;
      Change& change = out.changes.emplace_back(change_of(*effect));
      change.version = next;
      change.batch_version = last;
      change.time_ms = batch.header().now_ms;
    }
    out.version = last;
  }
}

}  // namespace kvhost::engine
