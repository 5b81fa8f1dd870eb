// Blocking access to this node and to the replicated state of its group. It is all that the service
// needs from its host, so a test can run whole clusters in one process.
//
// Threads:   any that may block.
// Errors:    those of the store. A guard that does not hold is CONDITION_FAILED.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/store.hpp"
#include "messages.hpp"
#include "transitions.hpp"

namespace kvhost::sharding {

template <typename Record>
struct Stored {
  Record record;
  uint64_t version = 0;  // 0: absent
};

// Rows and records that are written together, in this order.
struct Batch {
  std::vector<Row> rows;
  std::vector<std::pair<std::string, std::optional<std::string>>> records;
  std::vector<std::pair<std::string, uint64_t>> guards;
  uint64_t version_floor = 0;

  template <typename Record>
  Batch& put(std::string_view key, const Record& record) {
    records.emplace_back(key, encode_shard_record(record));
    return *this;
  }
  Batch& erase(std::string_view key) {
    records.emplace_back(key, std::nullopt);
    return *this;
  }
  Batch& require(std::string_view key, uint64_t version) {
    guards.emplace_back(key, version);
    return *this;
  }
  // Replaces the ownership record, if it is still `before`.
  Batch& change(const Stored<Ownership>& before, const Ownership& after) {
    if (before.version != 0) assert_transition(before.record, after);
    return require(shard_keys::kOwnership, before.version).put(shard_keys::kOwnership, after);
  }
};

struct Page {
  std::vector<Row> rows;
  uint64_t bytes = 0;
  std::optional<std::string> next;  // of read_rows()
};

struct Changes : Page {
  std::optional<CopyRange> deleted_range;
  uint64_t version = 0;  // they reach up to here
  uint64_t newest = 0;
};

// What the node reports about itself and its group.
struct NodeStatus {
  std::string leader;
  std::vector<ShardNode> members;  // without addresses
  std::string incarnation;
  std::vector<std::string> ancestors;
  uint64_t first_version = 0;  // records below it were written before a restore
  uint64_t table_bytes = 0;
};

struct DiskSpace {
  uint64_t free_bytes = 0;
  uint64_t size_bytes = 0;

  // A move leaves this much free, so that the target can serve, compact and cancel. A node refuses
  // new data below 32 MiB, and flushes and log segments take up to 64 MiB at a time.
  uint64_t headroom() const { return std::max<uint64_t>(uint64_t{192} << 20, size_bytes / 20); }
  uint64_t usable_bytes() const { return free_bytes - std::min(free_bytes, headroom()); }
};

using Clock = std::chrono::steady_clock;

class Group {
 public:
  virtual ~Group() = default;

  template <typename Record>
  Result<Stored<Record>> load(std::string_view key,
                              ReadLevel level = ReadLevel::kLinearizable) const {
    KVHOST_TRY_ASSIGN(const Stored<std::string> raw, read(key, level));
    if (raw.version == 0) return Stored<Record>();
    KVHOST_TRY_ASSIGN(Record record, decode_shard_record<Record>(raw.record, key));
    return Stored<Record>{std::move(record), raw.version};
  }
  Result<Stored<Ownership>> ownership(ReadLevel level = ReadLevel::kLinearizable) const {
    return load<Ownership>(shard_keys::kOwnership, level);
  }
  // The group's copy of the map, as this node has it.
  Result<Stored<ShardMap>> map() const {
    return load<ShardMap>(shard_keys::kMap, ReadLevel::kLocal);
  }
  // The first records with the prefix, as keys and values.
  virtual Result<std::vector<Row>> list(std::string_view prefix, uint64_t max_rows) const = 0;
  // Returns the version of the batch's last record.
  virtual Result<uint64_t> commit(const Batch& batch) const = 0;

  virtual Result<Page> read_rows(const SlotSet& slots, const CopyRange& range, bool keys_only,
                                 uint64_t max_bytes) const = 0;
  virtual Result<Changes> read_changes(const SlotSet& slots, uint64_t version,
                                       uint64_t max_bytes) const = 0;
  Result<uint64_t> newest_version() const {
    KVHOST_TRY_ASSIGN(const Changes none, read_changes({}, 0, 0));
    return none.newest;
  }
  // Deletes for a page of the slots' keys, beginning at `start`.
  Result<Page> deletes_for(const SlotSet& slots, const std::string& start,
                           const std::optional<std::string>& end) const {
    constexpr uint64_t kKeyBytes = 256 << 10;
    KVHOST_TRY_ASSIGN(Page page, read_rows(slots, {0, start, end}, true, kKeyBytes));
    for (Row& row : page.rows) row = {false, false, std::move(row.key), {}};
    return page;
  }
  // Whether any key space of clients has a key.
  virtual Result<bool> has_keys() const = 0;
  // Approximately, in space 0; 0 if it cannot be estimated.
  virtual uint64_t key_count() const = 0;
  // Runs the store's command "users-copy".
  virtual Result<std::string> copy_users(std::string_view /*arguments*/) const {
    return Status(StatusCode::NOT_SUPPORTED, "this group stores no users");
  }

  // CONFIG_ERROR unless the node replicates with raft and has a tcp transport. It does not block.
  virtual Result<ShardNode> own_node() const = 0;
  virtual Result<NodeStatus> status() const = 0;
  virtual DiskSpace disk() const = 0;
  // The store's time, which the members of the group share.
  virtual uint64_t now_ms() const = 0;
  virtual Clock::time_point now() const = 0;
  // See kvh_shard.set_hold.
  virtual void set_hold(std::string_view reason) const = 0;

 private:
  virtual Result<Stored<std::string>> read(std::string_view key, ReadLevel level) const = 0;
};

}  // namespace kvhost::sharding
