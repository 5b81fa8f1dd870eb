#include "compaction/tree_view_builder.hpp"

#include <algorithm>
#include <utility>

namespace kvhost::engine {
namespace {

// But for the keys, which point nowhere yet.
FileView view_of(const TableFile& file, const TreeFacts& facts) {
  const FileMetadata& metadata = file.metadata();
  FileView view;
  view.id = metadata.number;
  view.identity[0] = metadata.identity.high;
  view.identity[1] = metadata.identity.low;
  view.bytes = metadata.bytes;
  view.min_sequence = metadata.min_sequence;
  view.max_sequence = metadata.max_sequence;
  view.entries = metadata.entries;
  view.tombstones = metadata.tombstones;
  view.range_deletes = metadata.range_deletes;
  view.ttl_entries = metadata.ttl_entries;
  view.min_expires_at_ms = metadata.min_expires_at_ms;
  view.max_expires_at_ms = metadata.max_expires_at_ms;
  view.created_at_ms = metadata.created_at_ms;
  const auto sampled = facts.expired_bytes.find(metadata.number);
  view.expired_bytes = sampled != facts.expired_bytes.end()
                           ? sampled->second
                           : evenly_expired_bytes(view, facts.now_ms);
  view.estimated_garbage_bytes =
      std::min(view.bytes, metadata.estimated_garbage_bytes() + view.expired_bytes);
  view.read_touches = file.read_touches();
  view.busy = facts.busy.contains(metadata.number);
  return view;
}

// The records that a table's own range deletes hide are not counted anywhere. With nothing older
// below it, one rewrite removes them together with those deletes.
bool hides_its_own_records(const Version& version, std::size_t run, const TableFile& file) {
  return file.metadata().range_deletes > 0 &&
         std::none_of(
             version.runs().begin() + static_cast<std::ptrdiff_t>(run) + 1, version.runs().end(),
             [&](const SortedRunPtr& older) { return !older->overlapping(file.range()).empty(); });
}

}  // namespace

OwnedTree::OwnedTree(const Version& version, TreeFacts facts) : facts_(std::move(facts)) {
  // Reserved first: the views point into these vectors.
  keys_.reserve(2 * version.file_count());
  files_.reserve(version.file_count());
  runs_.reserve(version.runs().size());
  for (const SortedRunPtr& run : version.runs()) {
    const FileView* first = files_.data() + files_.size();
    for (const TableFilePtr& file : run->files()) {
      files_.push_back(view_of(*file, facts_));
      if (!facts_.snapshots.empty() && hides_its_own_records(version, runs_.size(), *file)) {
        files_.back().estimated_garbage_bytes = files_.back().bytes;
      }
      files_.back().smallest_key = keys_.emplace_back(file->range().smallest);
      files_.back().largest_key = keys_.emplace_back(file->range().largest);
    }
    runs_.push_back({run->id(), run->level(), run->bytes(), {first, run->files().size()}});
  }
  view_.now_ms = facts_.now_ms;
  view_.runs = runs_;
  view_.snapshots = facts_.snapshots;
  view_.last_sequence = facts_.last_sequence;
  view_.memtable_bytes = facts_.memtable_bytes;
  view_.write_bytes_per_s = facts_.write_bytes_per_s;
  view_.total_bytes = version.bytes();
  view_.free_bytes = facts_.free_bytes;
  view_.max_workers = facts_.max_workers;
  view_.idle_workers = facts_.idle_workers;
  view_.policy_state = facts_.policy_state;
  view_.honors_drop_bytes = true;
}

TreeSnapshot tree_snapshot(const Version& version, const TreeFacts& facts) {
  TreeSnapshot snapshot;
  for (const SortedRunPtr& run : version.runs()) {
    TreeRun& copy = snapshot.runs.emplace_back();
    copy.id = run->id();
    copy.level = run->level();
    copy.bytes = run->bytes();
    copy.files.reserve(run->files().size());
    for (const TableFilePtr& file : run->files()) {
      copy.files.push_back({view_of(*file, facts), file->range().smallest, file->range().largest});
    }
    // Only now: a growing vector moves its strings.
    for (TreeFile& file : copy.files) {
      file.view.smallest_key = file.smallest_key;
      file.view.largest_key = file.largest_key;
    }
  }
  snapshot.snapshots = facts.snapshots;
  snapshot.policy_name = facts.policy_name;
  snapshot.policy_state = facts.policy_state;
  snapshot.now_ms = facts.now_ms;
  snapshot.last_sequence = facts.last_sequence;
  return snapshot;
}

}  // namespace kvhost::engine
