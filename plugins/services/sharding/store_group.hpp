// The Group of a running node, on top of its host's store.
//
// Threads:   any that may block, between open() and close(). set_hold() works at any time.
// Lifetime:  it borrows the objects that its constructor takes by reference.
// Errors:    those of the store.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "group.hpp"
#include "settings.hpp"

namespace kvhost::sharding {

class StoreGroup final : public Group {
 public:
  StoreGroup(const Settings& settings, Store store, std::string data_dir)
      : settings_(settings),
        store_(store),
        table_(*store.table()->shard),
        data_dir_(std::move(data_dir)) {}

  Status open();
  void close();

  Result<std::vector<Row>> list(std::string_view prefix, uint64_t max_rows) const override;
  Result<uint64_t> commit(const Batch& batch) const override;
  Result<Page> read_rows(const SlotSet& slots, const CopyRange& range, bool keys_only,
                         uint64_t max_bytes) const override;
  Result<Changes> read_changes(const SlotSet& slots, uint64_t version,
                               uint64_t max_bytes) const override;
  Result<bool> has_keys() const override;
  uint64_t key_count() const override;
  Result<ShardNode> own_node() const override;
  Result<NodeStatus> status() const override;
  DiskSpace disk() const override;
  uint64_t now_ms() const override { return store_.now_ms(); }
  Clock::time_point now() const override { return Clock::now(); }
  Result<std::string> copy_users(std::string_view arguments) const override;
  void set_hold(std::string_view reason) const override;

 private:
  Call call(uint32_t space, ReadLevel level = ReadLevel::kLinearizable) const;
  Result<Stored<std::string>> read(std::string_view key, ReadLevel level) const override;
  Result<std::vector<Row>> scan(uint32_t space, const RangeRequest& range, uint64_t max_rows) const;

  const Settings& settings_;
  const Store store_;
  const kvh_shard& table_;
  const std::string data_dir_;
  uint64_t session_ = 0;
};

}  // namespace kvhost::sharding
