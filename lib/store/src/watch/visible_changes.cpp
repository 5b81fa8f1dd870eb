#include "watch/visible_changes.hpp"

#include <algorithm>

#include "kvhost/shard_map.hpp"

namespace kvhost::host {

Status read_visible_changes(const ChangeSource& source, uint64_t version,
                            engine::ChangeHistory::Page& page, bool may_block) {
  // Each watcher skips what precedes its position.
  page.keeps_whole_batches = true;
  KVHOST_TRY(source.read(version, page, may_block));
  auto& changes = page.changes;
  for (auto mark = changes.begin(); mark != changes.end();) {
    if (mark->space != KVH_SERVICE_SPACE ||
        (mark->key != shard_keys::kCursor && mark->key != shard_keys::kHandover)) {
      ++mark;
      continue;
    }
    const auto first =
        std::ranges::lower_bound(changes, mark->batch_version, {}, &engine::Change::batch_version);
    if (mark->key == shard_keys::kCursor && mark->version == mark->batch_version) {
      mark = changes.erase(first, mark + 1);
    } else if (mark->key == shard_keys::kCursor) {
      ++mark;
    } else if (first->version - 1 > version) {
      page.version = first->version - 1;
      changes.erase(first, changes.end());
      break;
    } else {
      page.version = mark->batch_version;
      return Status(StatusCode::COMPACTED, "slots have moved to or from this shard at version " +
                                               std::to_string(page.version) +
                                               "; list the keys again, and start a new watch")
          .with_reason(KVH_REASON_SLOTS_MOVED);
    }
  }
  return {};
}

}  // namespace kvhost::host
