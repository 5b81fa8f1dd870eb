#include "lease/lease_records.hpp"

#include <algorithm>
#include <charconv>
#include <memory>
#include <string>

#include "kvhost/store.hpp"

namespace kvhost::host {
namespace {

using engine::kLeaseSpace;
using engine::lease_key;
using engine::LeaseRecord;

// An open lease's record expires this long after its last renewal, which is never in practice. The
// expiry thus holds the time of the renewal, as every replica has stamped it.
constexpr uint64_t kStampOffsetMs = uint64_t{1} << 50;
constexpr uint32_t kKeysPerCleanup = 1'000;
constexpr std::size_t kBytesPerCleanup = 256 << 10;

LeaseState state_of(std::string_view key, std::string_view value, uint64_t version,
                    uint64_t expires_at_ms) {
  LeaseState lease{engine::lease_of(key), version};
  lease.is_open = key.starts_with(static_cast<char>(LeaseRecord::kOpen));
  std::from_chars(value.data(), value.data() + value.size(), lease.ttl_ms);
  lease.renewed_at_ms = expires_at_ms - std::min(expires_at_ms, kStampOffsetMs);
  return lease;
}

Result<std::unique_ptr<engine::Iterator>> first_member(engine::Engine& engine,
                                                       const std::string& prefix,
                                                       const engine::Snapshot* state) {
  KVHOST_TRY_ASSIGN(auto rows, engine.iterator({state}, {kLeaseSpace, prefix, prefix_end(prefix)}));
  rows->seek_to_first();
  return rows;
}

// A record outlasts the key's membership, which ends when the key is written again.
Status visit_members_under(engine::Engine& engine, const engine::Snapshot& state,
                           const std::string& prefix,
                           const std::function<Status(int64_t, engine::Member)>& visit) {
  KVHOST_TRY_ASSIGN(const auto rows, first_member(engine, prefix, &state));
  for (; rows->valid(); rows->next()) {
    const engine::Member member = engine::member_of(rows->key());
    KVHOST_TRY_ASSIGN(const auto record, engine.get({&state}, member.space, member.key));
    if (record.found() && record.version == engine::version_in(rows->value())) {
      KVHOST_TRY(visit(engine::lease_of(rows->key()), member));
    }
  }
  return rows->status();
}

}  // namespace

engine::WriteBatch grant_batch(int64_t id, uint64_t ttl_ms) {
  engine::WriteBatch batch;
  batch.require_absent(kLeaseSpace, lease_key(LeaseRecord::kClosed, id));
  // This condition has batch format 5, so no lease exists before all members understand leases.
  batch.require_comparison(kLeaseSpace, lease_key(LeaseRecord::kOpen, id), {}, 0);
  batch.put(kLeaseSpace, lease_key(LeaseRecord::kOpen, id), std::to_string(ttl_ms),
            engine::Expiry::after_ms(kStampOffsetMs));
  return batch;
}

engine::WriteBatch renew_batch(int64_t id) {
  const std::string key = lease_key(LeaseRecord::kOpen, id);
  engine::WriteBatch batch;
  batch.require_present(kLeaseSpace, key);
  batch.expire(kLeaseSpace, key, engine::Expiry::after_ms(kStampOffsetMs));
  return batch;
}

engine::WriteBatch close_batch(int64_t id, std::optional<uint64_t> version) {
  const std::string key = lease_key(LeaseRecord::kOpen, id);
  engine::WriteBatch batch;
  if (version) {
    batch.require_version(kLeaseSpace, key, *version);
  } else {
    batch.require_present(kLeaseSpace, key);
  }
  batch.erase(kLeaseSpace, key);
  batch.put(kLeaseSpace, lease_key(LeaseRecord::kClosed, id), {});
  return batch;
}

Result<Cleanup> next_cleanup(engine::Engine& engine, int64_t id, uint64_t closed_version) {
  const std::string closed = lease_key(LeaseRecord::kClosed, id);
  Cleanup next;
  engine::WriteBatch& batch = next.batch;
  batch.require_version(kLeaseSpace, closed, closed_version);
  KVHOST_TRY_ASSIGN(const auto rows,
                    first_member(engine, lease_key(LeaseRecord::kMember, id), nullptr));
  for (; rows->valid() && batch.op_count() < 2 * kKeysPerCleanup &&
         batch.bytes().size() < kBytesPerCleanup;
       rows->next()) {
    const engine::Member member = engine::member_of(rows->key());
    batch.erase_version(member.space, member.key, engine::version_in(rows->value()));
    batch.erase_version(kLeaseSpace, rows->key(), rows->version());
  }
  KVHOST_TRY(rows->status());
  next.is_last = !rows->valid();
  if (next.is_last) batch.erase(kLeaseSpace, closed);
  return next;
}

Status lease_absent_error(int64_t id) {
  return {StatusCode::KEY_ABSENT, "lease " + std::to_string(id) + " does not exist or has ended"};
}

Result<LeaseState> find_lease(engine::Engine& engine, int64_t id) {
  const std::string key = lease_key(LeaseRecord::kOpen, id);
  KVHOST_TRY_ASSIGN(const engine::GetResult record, engine.get({}, kLeaseSpace, key));
  if (!record.found()) return lease_absent_error(id);
  return state_of(key, record.value.view(), record.version, record.expires_at_ms);
}

Status visit_leases(engine::Engine& engine, const std::function<void(const LeaseState&)>& visit) {
  const std::string members(1, static_cast<char>(LeaseRecord::kMember));
  KVHOST_TRY_ASSIGN(const auto rows, engine.iterator({}, {kLeaseSpace, {}, members}));
  for (rows->seek_to_first(); rows->valid(); rows->next()) {
    visit(state_of(rows->key(), rows->value(), rows->version(), rows->expires_at_ms()));
  }
  return rows->status();
}

Status visit_members(engine::Engine& engine, int64_t id,
                     const std::function<Status(engine::Member)>& visit) {
  return visit_members_under(engine, *engine.snapshot(), lease_key(LeaseRecord::kMember, id),
                             [&](int64_t /*lease*/, engine::Member one) { return visit(one); });
}

Status visit_all_members(engine::Engine& engine, const engine::Snapshot& state,
                         const std::function<Status(int64_t, engine::Member)>& visit) {
  return visit_members_under(engine, state, {static_cast<char>(LeaseRecord::kMember)}, visit);
}

}  // namespace kvhost::host
