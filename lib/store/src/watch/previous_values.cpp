#include "watch/previous_values.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/engine/side_records.hpp"
#include "kvhost/size_text.hpp"
#include "watch/change_source.hpp"

namespace kvhost::host {
namespace {

// A page ends with the batch in which its previous values exceed this size.
constexpr uint64_t kPreviousBytesPerPage = 256 << 10;
// What a delete that replaces a range delete takes beside its key and value.
constexpr uint64_t kListedKeyBytes =
    sizeof(engine::Change) + sizeof(PreviousValue) + sizeof(kvh_watch_event);

class PreviousLoader {
 public:
  PreviousLoader(engine::Engine& engine, const Watcher& watcher, uint64_t max_batch_bytes,
                 PreviousValues& previous)
      : engine_(engine),
        watcher_(watcher),
        is_space_tracked_(engine.tracked_from(watcher.space) != 0),
        max_batch_bytes_(max_batch_bytes),
        previous_(previous) {}

  bool is_full() const { return bytes_ >= kPreviousBytesPerPage; }
  std::vector<engine::Change> take_changes() { return std::move(changes_); }

  Status add(const engine::Change& change) {
    const bool is_range = change.type == engine::OpType::kDeleteRange;
    if (!watcher_.needs_previous(change) || (is_range && !watcher_.options.is_tracked)) {
      return keep(change, {});
    }
    // In a tracked space, an expired key exists until its delete.
    const uint64_t time_ms = change.type == engine::OpType::kPut ? change.time_ms : 1;
    KVHOST_TRY_ASSIGN(const auto before, engine_.snapshot_before(change.version, time_ms));
    if (is_range) return add_each_key(change, *before);
    KVHOST_TRY_ASSIGN(auto record, engine_.get({before.get()}, change.space, change.key));
    return add_replaced(change, *before, std::move(record));
  }

 private:
  Status add_each_key(const engine::Change& change, const engine::Snapshot& before) {
    engine::Range range{change.space,
                        std::string(std::max<std::string_view>(change.key, watcher_.range.start)),
                        watcher_.range.end};
    if (change.has_end && (!range.end || change.value < *range.end)) range.end = change.value;
    KVHOST_TRY_ASSIGN(const auto rows, engine_.iterator({&before}, range));
    engine::Change one = change;
    one.type = engine::OpType::kDelete;
    one.value = {};
    for (rows->seek_to_first(); rows->valid(); rows->next()) {
      one.key = previous_.keys.emplace_back(rows->key());
      bytes_ += one.key.size() + kListedKeyBytes;
      const std::string_view value = watcher_.options.wants_previous ? rows->value() : "";
      KVHOST_TRY(add_replaced(one, before,
                              {engine::Lookup::kFound, engine::PinnedValue(std::string(value)),
                               rows->version(), rows->expires_at_ms()}));
    }
    return rows->status();
  }

  Status add_replaced(const engine::Change& change, const engine::Snapshot& before,
                      engine::GetResult record) {
    PreviousValue replaced{std::move(record)};
    const engine::GetResult& old = replaced.record;
    if (old.found() && is_space_tracked_) {
      KVHOST_TRY_ASSIGN(const auto side,
                        engine_.get({&before}, engine::facts_space(change.space), change.key));
      replaced.facts = engine::key_facts(old.version, side.value.view());
      // A key from before the tracking has vanished without an event when it expired.
      const bool has_expired = old.expires_at_ms != 0 && old.expires_at_ms <= change.time_ms;
      if (has_expired && engine::version_in(side.value.view()) != old.version) replaced = {};
    }
    const bool is_void = change.type == engine::OpType::kDelete && !replaced.record.found();
    if (is_void && watcher_.options.is_tracked) return {};
    return keep(change, watcher_.options.wants_previous ? std::move(replaced) : PreviousValue());
  }

  Status keep(const engine::Change& change, PreviousValue replaced) {
    bytes_ += replaced.record.value.view().size();
    changes_.push_back(change);
    previous_.values.push_back(std::move(replaced));
    if (bytes_ <= kPreviousBytesPerPage + max_batch_bytes_) return {};
    return {StatusCode::TOO_LARGE, "the values that the batch at version " +
                                       std::to_string(change.batch_version) + " replaced exceed " +
                                       exact_size_text(max_batch_bytes_) +
                                       "; watch a smaller range, or without previous values"};
  }

  engine::Engine& engine_;
  const Watcher& watcher_;
  const bool is_space_tracked_;
  const uint64_t max_batch_bytes_;
  PreviousValues& previous_;
  std::vector<engine::Change> changes_;
  uint64_t bytes_ = 0;
};

}  // namespace

Status load_previous_values(engine::Engine& engine, const Watcher& watcher,
                            uint64_t max_batch_bytes, engine::ChangeHistory::Page& page,
                            PreviousValues& previous) {
  PreviousLoader loader(engine, watcher, max_batch_bytes, previous);
  uint64_t batch_version = 0;
  for (const engine::Change& change : page.changes) {
    if (loader.is_full() && change.batch_version != batch_version) {
      page.version = batch_version;
      break;
    }
    batch_version = change.batch_version;
    if (Status added = loader.add(change); !added) {
      if (added.code() == StatusCode::COMPACTED) page.version = floor_version_of(added);
      return added;
    }
  }
  page.changes = loader.take_changes();
  return {};
}

}  // namespace kvhost::host
