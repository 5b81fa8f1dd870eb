// Blocking access to the replicated state of this node's own group.
//
// Threads:   any that may block, between open() and close().
// Errors:    those of the store. A guard that does not hold is CONDITION_FAILED.
#pragma once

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

class Group {
 public:
  Group(Store store, const kvh_shard& table) : store_(store), table_(table) {}

  Status open();
  void close();
  const Store& store() const { return store_; }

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
  Result<std::vector<Row>> list(std::string_view prefix, uint64_t max_rows) const;
  // Returns the version of the batch's last record.
  Result<uint64_t> commit(const Batch& batch) const;

  Result<Page> read_rows(const SlotSet& slots, const CopyRange& range, bool keys_only,
                         uint64_t max_bytes) const;
  Result<Changes> read_changes(const SlotSet& slots, uint64_t version, uint64_t max_bytes) const;
  Result<uint64_t> newest_version() const;
  // Deletes for a page of the slots' keys, beginning at `start`.
  Result<Page> deletes_for(const SlotSet& slots, const std::string& start,
                           const std::optional<std::string>& end) const;
  // Whether any key space of clients has a key.
  Result<bool> has_keys() const;
  // Approximately, in space 0; 0 if it cannot be estimated.
  uint64_t key_count() const;

 private:
  Call call(uint32_t space, ReadLevel level = ReadLevel::kLinearizable) const;
  Result<Stored<std::string>> read(std::string_view key, ReadLevel level) const;
  Result<std::vector<Row>> scan(uint32_t space, const RangeRequest& range, uint64_t max_rows) const;

  const Store store_;
  const kvh_shard& table_;
  uint64_t session_ = 0;
};

}  // namespace kvhost::sharding
