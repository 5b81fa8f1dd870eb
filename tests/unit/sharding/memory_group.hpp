// A one-node group whose data is a value, so that a test can copy it as a backup.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "group.hpp"

namespace kvhost::sharding::simulation {

struct Data {
  struct Change {
    uint64_t version = 0;
    Row row;
    std::optional<CopyRange> deleted_range{};
  };

  std::map<std::string, Stored<std::string>, std::less<>> records;
  std::map<std::string, std::string> keys;
  std::vector<Change> history;
  uint64_t version = 0;
  NodeStatus status{"node", {{"node", {}}}, {}, {}};

  void write(const Row& row) {
    history.push_back({++version, row});
    if (row.is_put) {
      keys[row.key] = row.value;
    } else {
      keys.erase(row.key);
    }
  }
  void delete_range(const std::string& start, const std::string& end) {
    history.push_back({++version, {}, CopyRange{0, start, end, start}});
    keys.erase(keys.lower_bound(start), keys.lower_bound(end));
  }
  Data restored_as(const std::string& incarnation) const {
    Data copy = *this;
    copy.history.clear();
    copy.status.ancestors.push_back(std::exchange(copy.status.incarnation, incarnation));
    copy.version += uint64_t{1} << 32;
    copy.status.first_version = copy.version + 1;
    return copy;
  }
};

class MemoryGroup final : public Group {
 public:
  MemoryGroup(Data initial, std::string address, const Clock::time_point& clock)
      : data(std::move(initial)), address_(std::move(address)), clock_(clock) {}

  Result<std::vector<Row>> list(std::string_view prefix, uint64_t max_rows) const override {
    std::vector<Row> rows;
    for (auto at = data.records.lower_bound(prefix);
         at != data.records.end() && at->first.starts_with(prefix) && rows.size() < max_rows;
         ++at) {
      rows.push_back({true, false, at->first, at->second.record});
    }
    return rows;
  }

  Result<uint64_t> commit(const Batch& batch) const override {
    for (const auto& [key, version] : batch.guards) {
      if (read(key, {})->version != version) return Status(StatusCode::CONDITION_FAILED, key);
    }
    data.version = std::max(data.version, batch.version_floor);
    for (const Row& row : batch.rows) data.write(row);
    for (const auto& [key, value] : batch.records) {
      ++data.version;
      if (value) {
        data.records[key] = {*value, data.version};
      } else {
        data.records.erase(key);
      }
    }
    const uint64_t version = data.version;
    if (on_commit) on_commit();
    return version;
  }

  Result<Page> read_rows(const SlotSet& slots, const CopyRange& range, bool /*keys_only*/,
                         uint64_t /*max_bytes*/) const override {
    Page page;
    if (range.space != 0) return page;
    for (auto at = data.keys.lower_bound(range.start);
         at != data.keys.end() && (!range.end || at->first < *range.end); ++at) {
      if (!slots.contains(key_slot(at->first))) continue;
      if (page.rows.size() == rows_per_page) {
        page.next = at->first;
        break;
      }
      page.rows.push_back({true, false, at->first, at->second});
    }
    return page;
  }

  Result<Changes> read_changes(const SlotSet& slots, uint64_t version,
                               uint64_t /*max_bytes*/) const override {
    Changes changes;
    changes.version = changes.newest = data.version;
    for (const Data::Change& change : data.history) {
      if (change.version <= version || slots.empty()) continue;
      if (change.deleted_range) {
        if (changes.rows.empty()) changes.deleted_range = change.deleted_range;
        changes.version = changes.rows.empty() ? change.version : change.version - 1;
        break;
      }
      if (slots.contains(key_slot(change.row.key))) changes.rows.push_back(change.row);
    }
    return changes;
  }

  Result<bool> has_keys() const override { return !data.keys.empty(); }
  uint64_t key_count() const override { return data.keys.size(); }
  Result<ShardNode> own_node() const override { return ShardNode{"node", {{"tcp", address_}}}; }
  Result<NodeStatus> status() const override { return data.status; }
  DiskSpace disk() const override { return space; }
  uint64_t now_ms() const override {
    return static_cast<uint64_t>(clock_.time_since_epoch() / std::chrono::milliseconds(1));
  }
  Clock::time_point now() const override { return clock_; }
  void set_hold(std::string_view reason) const override { is_held = !reason.empty(); }

  mutable Data data;
  mutable bool is_held = false;
  DiskSpace space{uint64_t{1} << 40, uint64_t{1} << 40};
  std::size_t rows_per_page = 1000;
  std::function<void()> on_commit;

 private:
  Result<Stored<std::string>> read(std::string_view key, ReadLevel /*level*/) const override {
    const auto found = data.records.find(key);
    return found == data.records.end() ? Stored<std::string>() : found->second;
  }

  const std::string address_;
  const Clock::time_point& clock_;
};

}  // namespace kvhost::sharding::simulation
