#include "store_group.hpp"

#include <algorithm>
#include <filesystem>
#include <future>
#include <memory>

#include "kvhost/assert.hpp"
#include "node_sections.hpp"

namespace kvhost::sharding {
namespace {

constexpr uint32_t kClientSpaces = 16;

// Calls `start(on_done)` and waits for on_done(Status).
template <typename Start>
Status wait_for(Start start) {
  const auto done = std::make_shared<std::promise<Status>>();
  start([done](Status status) { done->set_value(std::move(status)); });
  return done->get_future().get();
}

int32_t collect(void* ctx, const kvh_op* op) noexcept {
  Changes& page = *static_cast<Changes*>(ctx);
  return detail::guarded(nullptr, "collect", [&]() -> int32_t {
    std::string key(detail::to_view(op->key));
    std::string value(detail::to_view(op->value));
    page.bytes += key.size() + value.size();
    if (op->type == KVH_OP_DELETE_RANGE) {
      page.deleted_range = CopyRange{0, key, {}, key};
      if ((op->flags & KVH_OP_TO_END) == 0) page.deleted_range->end = std::move(value);
    } else {
      page.rows.push_back({op->type == KVH_OP_PUT, (op->flags & KVH_OTHER_SPACE) != 0,
                           std::move(key), std::move(value), op->expires_at_ms});
    }
    return KVH_OK;
  });
}

}  // namespace

Status StoreGroup::open() {
  KVHOST_TRY_ASSIGN(session_, store_.open_session("sharding", {}));
  return {};
}

void StoreGroup::close() {
  if (session_ != 0) store_.close_session(std::exchange(session_, 0));
}

Call StoreGroup::call(uint32_t space, ReadLevel level) const {
  Call made;
  made.session = session_;
  made.space = space;
  made.read_level = level;
  return made;
}

Result<Stored<std::string>> StoreGroup::read(std::string_view key, ReadLevel level) const {
  Stored<std::string> found;
  const auto take = [&](const EntryView& entry) {
    found = {std::string(entry.value), entry.version};
  };
  KVHOST_TRY(wait_for([&](auto done) {
    store_.read(call(KVH_SERVICE_SPACE, level), {&key, 1}, take, done);
  }));
  return found;
}

Result<std::vector<Row>> StoreGroup::scan(uint32_t space, const RangeRequest& range,
                                          uint64_t max_rows) const {
  KVHOST_TRY_ASSIGN(const uint64_t cursor, store_.open_cursor(call(space), range));
  std::vector<Row> rows;
  const auto take = [&](const EntryView& row) {
    rows.push_back({true, false, std::string(row.key), std::string(row.value)});
  };
  const Status read =
      wait_for([&](auto done) { store_.next_rows(call(space), cursor, max_rows, 0, take, done); });
  store_.close_cursor(session_, cursor);
  if (!read.is_ok()) return read;
  return rows;
}

Result<std::vector<Row>> StoreGroup::list(std::string_view prefix, uint64_t max_rows) const {
  const std::optional<std::string> end = prefix_end(prefix);
  return scan(KVH_SERVICE_SPACE, {prefix, end}, max_rows);
}

Result<uint64_t> StoreGroup::commit(const Batch& batch) const {
  constexpr uint32_t kPrivate = KVH_IN_SPACE(KVH_SERVICE_SPACE);
  const auto is_fence = [](const auto& guard) { return guard.first == shard_keys::kOwnership; };
  KVHOST_ASSERT(batch.rows.empty() || std::ranges::any_of(batch.guards, is_fence),
                "a step of a move changes keys without a condition on the ownership record");
  WriteRequest request;
  for (const Row& row : batch.rows) {
    const uint32_t space = row.is_request ? KVH_IN_SPACE(KVH_REQUEST_SPACE) : 0;
    row.is_put ? request.put_until(row.key, row.value, row.expires_at_ms, space)
               : request.erase(row.key, space);
  }
  for (const auto& [key, value] : batch.records) {
    value ? request.put(key, *value, 0, kPrivate) : request.erase(key, kPrivate);
  }
  std::vector<kvh_condition> guards;
  guards.reserve(batch.guards.size());
  for (const auto& [key, version] : batch.guards) {
    guards.push_back({KVH_IF_VERSION | kPrivate, 0, detail::to_bytes(key), version, {}});
  }
  uint64_t version = 0;
  const kvh_result_sink sink{[](void* ctx, const kvh_result* result) noexcept {
                               *static_cast<uint64_t*>(ctx) = result->version;
                             },
                             &version};
  kvh_error error = detail::make_error();
  const int32_t code = table_.commit(table_.self, request.ops().data(), request.ops().size(),
                                     sizeof(kvh_op), guards.data(), guards.size(),
                                     sizeof(kvh_condition), batch.version_floor, sink, &error);
  if (code == KVH_CONDITION_FAILED) {
    return Status(StatusCode::CONDITION_FAILED, "another node has changed the shard's records");
  }
  if (code != KVH_OK) return detail::read_status(code, &error);
  return version;
}

Result<Page> StoreGroup::read_rows(const SlotSet& slots, const CopyRange& range, bool keys_only,
                                   uint64_t max_bytes) const {
  const kvh_range keys = RangeRequest{range.start, range.end, false, keys_only}.to_abi();
  Changes page;
  std::string next;
  uint32_t has_more = 0;
  kvh_error error = detail::make_error();
  const int32_t code =
      table_.read_rows(table_.self, &slots.to_abi(), static_cast<uint32_t>(range.space), &keys,
                       max_bytes, {&collect, &page}, detail::string_sink(next), &has_more, &error);
  if (code != KVH_OK) return detail::read_status(code, &error);
  return Page{std::move(page.rows), page.bytes,
              has_more != 0 ? std::optional(std::move(next)) : std::nullopt};
}

Result<Changes> StoreGroup::read_changes(const SlotSet& slots, uint64_t version,
                                         uint64_t max_bytes) const {
  Changes changes;
  changes.version = version;
  kvh_error error = detail::make_error();
  const int32_t code =
      table_.read_changes(table_.self, &slots.to_abi(), &changes.version, max_bytes,
                          {&collect, &changes}, &changes.newest, &error);
  if (code != KVH_OK) return detail::read_status(code, &error);
  return changes;
}

Result<bool> StoreGroup::has_keys() const {
  for (uint32_t space = 1; space < kClientSpaces; ++space) {
    KVHOST_TRY_ASSIGN(const std::vector<Row> rows, scan(space, {{}, {}, false, true}, 1));
    if (!rows.empty()) return true;
  }
  KVHOST_TRY_ASSIGN(const Page page, read_rows(SlotSet::all(), {}, true, 1));
  return !page.rows.empty();
}

uint64_t StoreGroup::key_count() const {
  const auto count = std::make_shared<std::promise<uint64_t>>();
  store_.estimate_keys(call(0), {},
                       [count](const Status&, KeyCount keys) { count->set_value(keys.keys); });
  return count->get_future().get();
}

Result<std::string> StoreGroup::copy_users(std::string_view arguments) const {
  std::string answer;
  KVHOST_TRY(wait_for([&](auto done) {
    store_.command(call(0), "users-copy", arguments,
                   [&answer, done](Status status, std::string json) {
                     answer = std::move(json);
                     done(std::move(status));
                   });
  }));
  return answer;
}

Result<ShardNode> StoreGroup::own_node() const { return describe_own_node(settings_, store_); }

Result<NodeStatus> StoreGroup::status() const { return read_node_status(store_); }

// A disk that cannot be measured does not stop a move.
DiskSpace StoreGroup::disk() const {
  std::error_code failure;
  const std::filesystem::space_info space = std::filesystem::space(data_dir_, failure);
  return failure ? DiskSpace{UINT64_MAX, 0} : DiskSpace{space.available, space.capacity};
}

void StoreGroup::set_hold(std::string_view reason) const {
  table_.set_hold(table_.self, detail::to_bytes(reason));
}

}  // namespace kvhost::sharding
