// The batches and reads that make up a lease's life. A lease is open until it is revoked or
// overdue. It is then closed, so that it accepts no more keys, and gone once its keys are deleted.
//
// Threads:   functions any. Those with an engine read from the disk.
// Errors:    those of the engine's reads.
// Format:    docs/formats/side-records.md
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/side_records.hpp"

namespace kvhost::host {

struct LeaseState {
  int64_t id = 0;
  uint64_t version = 0;  // of its record; each renewal changes it
  bool is_open = false;
  uint64_t ttl_ms = 0;
  uint64_t renewed_at_ms = 0;  // the time of that batch
};

// Its conditions fail if the id is in use.
engine::WriteBatch grant_batch(int64_t id, uint64_t ttl_ms);
// Its condition fails unless the lease is open.
engine::WriteBatch renew_batch(int64_t id);
// The same, and with `version` also if the lease has been renewed since.
engine::WriteBatch close_batch(int64_t id, std::optional<uint64_t> version);

struct Cleanup {
  engine::WriteBatch batch;  // its condition fails if the lease is gone already
  bool is_last = false;
};
// Deletes the next keys of a closed lease, and finally the lease.
Result<Cleanup> next_cleanup(engine::Engine& engine, int64_t id, uint64_t closed_version);

// Fails with KEY_ABSENT unless the lease is open.
Result<LeaseState> find_lease(engine::Engine& engine, int64_t id);
Status lease_absent_error(int64_t id);
// The closed leases come first.
Status visit_leases(engine::Engine& engine, const std::function<void(const LeaseState&)>& visit);
// The keys that belong to the lease, until `visit` fails.
Status visit_members(engine::Engine& engine, int64_t id,
                     const std::function<Status(engine::Member)>& visit);
// The same for all leases in an earlier state, in the order of the leases.
Status visit_all_members(engine::Engine& engine, const engine::Snapshot& state,
                         const std::function<Status(int64_t lease, engine::Member)>& visit);

}  // namespace kvhost::host
