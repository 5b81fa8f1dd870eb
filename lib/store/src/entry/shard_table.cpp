// kvh_shard, whose threads abi/shard.h describes.
#include "entry/shielded.hpp"
#include "entry/store_parts.hpp"
#include "idempotency/request_record.hpp"
#include "kvhost/detail/boundary.hpp"
#include "lease/lease_records.hpp"
#include "request/batch_encoder.hpp"
#include "request/waiting_write.hpp"

namespace kvhost::host {
namespace {

// One call examines at most this many records, so that the mover stays responsive.
constexpr uint64_t kMostExaminedRecords = 50'000;
// What a record costs beside its key and value.
constexpr uint64_t kMovedRecordBytes = 32;

uint32_t engine_space_of(uint32_t space) {
  return space == KVH_REQUEST_SPACE ? kRequestIdSpace : space;
}

// Sends the records of some slots, and counts their bytes.
class SlotExport {
 public:
  SlotExport(const kvh_slots& slots, kvh_op_sink sink, uint64_t max_bytes)
      : slots_(slots), sink_(sink), max_bytes_(max_bytes) {}

  bool is_full() const { return bytes_ >= max_bytes_ || examined_ >= kMostExaminedRecords; }
  bool is_empty() const { return bytes_ == 0; }

  Status add(const engine::Change& record) {
    ++examined_;
    const bool is_put = record.type == engine::OpType::kPut;
    kvh_op op{is_put ? KVH_OP_PUT : KVH_OP_DELETE,
              0,
              detail::to_bytes(record.key),
              detail::to_bytes(record.value),
              0,
              record.expires_at_ms,
              0};
    if (record.space == kRequestIdSpace && is_put) return add_request(op, record.version);
    if (record.space != 0) return {};
    if (record.type == engine::OpType::kDeleteRange) {
      op.type = KVH_OP_DELETE_RANGE;
      op.flags = record.has_end ? 0 : KVH_OP_TO_END;
      return send(op);
    }
    return slots_.contains(key_slot(record.key)) ? send(op) : Status();
  }

 private:
  // A record from before the group was a shard has no slot, so every move takes it along.
  Status add_request(kvh_op op, uint64_t version) {
    KVHOST_TRY_ASSIGN(const RequestRecord record, decode_record(detail::to_view(op.value)));
    if (record.slot && (*record.slot >= kSlotCount || !slots_.contains(*record.slot))) return {};
    const std::string value = encode_record(with_own_versions(record, version));
    op.flags = KVH_IN_SPACE(KVH_REQUEST_SPACE);
    op.value = detail::to_bytes(value);
    return send(op);
  }

  Status send(const kvh_op& op) {
    bytes_ += op.key.size + op.value.size + kMovedRecordBytes;
    return {static_cast<StatusCode>(sink_.fn(sink_.ctx, &op)), {}};
  }

  const SlotSet slots_;
  const kvh_op_sink sink_;
  const uint64_t max_bytes_;
  uint64_t bytes_ = 0;
  uint64_t examined_ = 0;
};

Status export_rows(engine::Engine& engine, uint32_t space, const kvh_range& range, SlotExport& out,
                   kvh_bytes_sink next, uint32_t& has_more) {
  if (space != 0 && space != KVH_REQUEST_SPACE) {
    return {StatusCode::INVALID_ARGUMENT, "read_rows: the space must be 0 or KVH_REQUEST_SPACE"};
  }
  engine::Range keys{engine_space_of(space), std::string(detail::to_view(range.start)), {}};
  if ((range.flags & KVH_RANGE_TO_END) == 0) keys.end = detail::to_view(range.end);
  const bool has_values = (range.flags & KVH_RANGE_KEYS_ONLY) == 0 || space != 0;
  engine::ReadOptions options;
  options.fill_cache = false;
  KVHOST_TRY_ASSIGN(const auto rows, engine.iterator(options, keys));
  for (rows->seek_to_first(); rows->valid() && !out.is_full(); rows->next()) {
    KVHOST_TRY(out.add({engine::OpType::kPut, true, keys.space, rows->key(),
                        has_values ? rows->value() : std::string_view(), rows->version(), 0,
                        rows->expires_at_ms()}));
  }
  has_more = rows->valid() ? 1 : 0;
  if (rows->valid()) detail::send(next, rows->key());
  return rows->status();
}

Status export_changes(const std::optional<ChangeSource>& history, uint64_t& version,
                      SlotExport& out) {
  if (!history) {
    return {StatusCode::NOT_SUPPORTED,
            "moving slots needs a history of changes; set [watch] history above 0"};
  }
  engine::ChangeHistory::Page page;
  while (!out.is_full()) {
    KVHOST_TRY(history->read(version, page, /*may_block=*/true));
    if (page.version <= version) break;
    for (const engine::Change& change : page.changes) {
      const bool is_range = change.type == engine::OpType::kDeleteRange && change.space == 0;
      if (out.is_full() || (is_range && !out.is_empty())) return {};
      KVHOST_TRY(out.add(change));
      version = change.version;
      if (is_range) return {};
    }
    version = page.version;
  }
  return {};
}

// Side records and the members of leases would stay behind when their keys move.
Status check_no_side_records(engine::Engine& engine) {
  if (engine.tracked_from(0) != 0) {
    return {StatusCode::NOT_SUPPORTED,
            "a tracked key space cannot be sharded; run `kvctl track --off`"};
  }
  bool has_leases = false;
  KVHOST_TRY(visit_leases(engine, [&](const LeaseState& /*lease*/) { has_leases = true; }));
  if (!has_leases) return {};
  return {StatusCode::NOT_SUPPORTED,
          "data with leases cannot be sharded; wait until they have expired, or revoke them on a "
          "node without the service `sharding`"};
}

Status commit_unrouted(StoreParts& core, const WriteInput& input, uint64_t version_floor,
                       kvh_result_sink sink) {
  KVHOST_TRY(check_no_side_records(*core.engine.load()));
  engine::WriteBatch batch;
  encode_write(0, {nullptr, 0, 0, input.conditions, input.condition_count, input.condition_stride},
               batch);
  if (version_floor != 0) batch.raise_versions(version_floor);
  for (uint64_t i = 0; i < input.op_count; ++i) {
    const kvh_op op = input.op(i);
    const uint32_t space = engine_space_of(space_of(op.flags, 0));
    if ((space != 0 && space != KVH_SERVICE_SPACE && space != kRequestIdSpace) ||
        (op.type != KVH_OP_PUT && op.type != KVH_OP_DELETE)) {
      return {StatusCode::INVALID_ARGUMENT, "commit: invalid operation or space"};
    }
    KVHOST_TRY(check_moved_op(core.settings, op, space));
    if (op.type == KVH_OP_DELETE) {
      batch.erase(space, detail::to_view(op.key));
    } else {
      batch.put(space, detail::to_view(op.key), detail::to_view(op.value),
                op.expires_at_ms == 0 ? engine::Expiry() : engine::Expiry::at_ms(op.expires_at_ms));
    }
  }
  const auto timeout_ns = static_cast<uint64_t>(core.settings.request_timeout.count());
  const WriteOutcome outcome = WaitingWrite().run(core, batch, monotonic_ns() + timeout_ns);
  outcome.tell(sink);
  return outcome.status;
}

// Runs `body(core)` as work of the store, which keeps the engine open.
template <typename Body>
int32_t as_store_work(void* self, kvh_error* error, Body body) noexcept {
  StoreParts& core = *static_cast<StoreParts*>(self);
  const ActivityCount::Guard work = core.work.hold();
  return shielded(error, [&] {
    const Status serving = core.check_calls_go_on();
    return detail::write_status(error, serving.is_ok() ? body(core) : serving);
  });
}

int32_t enable_routing(void* self, kvh_bytes shard, uint32_t serves_all,
                       kvh_error* error) noexcept {
  return shielded(error, [&]() -> int32_t {
    StoreParts& core = *static_cast<StoreParts*>(self);
    if (!core.router.is_enabled() && core.state != StoreState::kStarting) {
      return detail::write_error(error, KVH_NOT_SUPPORTED,
                                 "a running node cannot become a shard; restart the node");
    }
    core.router.enable(detail::to_view(shard), serves_all != 0);
    return KVH_OK;
  });
}

}  // namespace

kvh_shard make_shard_table(StoreParts& core) {
  kvh_shard table{};
  table.size = sizeof(table);
  table.self = &core;
  table.enable = &enable_routing;
  table.set_note = [](void* self, kvh_bytes json) noexcept {
    detail::swallowed(
        [&] { static_cast<StoreParts*>(self)->router.set_note(detail::to_view(json)); });
  };
  table.set_hold = [](void* self, kvh_bytes reason) noexcept {
    detail::swallowed(
        [&] { static_cast<StoreParts*>(self)->router.set_hold(detail::to_view(reason)); });
  };
  table.read_rows = [](void* self, const kvh_slots* slots, uint32_t space, const kvh_range* range,
                       uint64_t max_bytes, kvh_op_sink sink, kvh_bytes_sink next,
                       uint32_t* has_more, kvh_error* error) noexcept {
    return as_store_work(self, error, [&](StoreParts& store) {
      SlotExport out(*slots, sink, max_bytes);
      return export_rows(*store.engine.load(), space, *range, out, next, *has_more);
    });
  };
  table.read_changes = [](void* self, const kvh_slots* slots, uint64_t* version, uint64_t max_bytes,
                          kvh_op_sink sink, uint64_t* newest, kvh_error* error) noexcept {
    return as_store_work(self, error, [&](StoreParts& store) {
      SlotExport out(*slots, sink, max_bytes);
      Status read = export_changes(store.history, *version, out);
      *newest = store.engine.load()->last_sequence();
      return read;
    });
  };
  table.commit = [](void* self, const kvh_op* ops, uint64_t op_count, uint64_t op_stride,
                    const kvh_condition* conditions, uint64_t condition_count,
                    uint64_t condition_stride, uint64_t version_floor, kvh_result_sink sink,
                    kvh_error* error) noexcept {
    return as_store_work(self, error, [&](StoreParts& store) {
      return commit_unrouted(
          store, {ops, op_count, op_stride, conditions, condition_count, condition_stride},
          version_floor, sink);
    });
  };
  return table;
}

}  // namespace kvhost::host
