#include "idempotency/request_id_sweep.hpp"

#include <algorithm>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/detail/boundary.hpp"
#include "request/request_checks.hpp"
#include "request/store_core.hpp"
#include "request/waiting_write.hpp"

namespace kvhost::host {
namespace {

constexpr std::size_t kDeletesPerBatch = 1'000;

Result<std::unique_ptr<engine::Iterator>> all_ids(engine::Engine& engine) {
  engine::ReadOptions options;
  options.fill_cache = false;
  KVHOST_TRY_ASSIGN(auto iterator,
                    engine.iterator(options, {kRequestIdSpace, std::string(), std::nullopt}));
  iterator->seek_to_first();
  return iterator;
}

// `kvctl import` sends one with each batch: counted together, they would soon have pushed out all
// those of applications.
bool is_of_import(std::string_view id) { return id.starts_with("kvctl-import-"); }

// The version up to which records are too many; 0 when they are not.
uint64_t oldest_to_drop(std::vector<uint64_t> versions, uint64_t limit) {
  if (versions.size() <= limit) return 0;
  const auto last = versions.begin() + static_cast<std::ptrdiff_t>(versions.size() - limit - 1);
  std::nth_element(versions.begin(), last, versions.end());
  return *last;
}

struct Cuts {
  uint64_t imports = 0;
  uint64_t others = 0;

  uint64_t of(std::string_view id) const { return is_of_import(id) ? imports : others; }
};

Result<Cuts> find_cuts(engine::Engine& engine, uint64_t limit) {
  KVHOST_TRY_ASSIGN(const auto iterator, all_ids(engine));
  std::vector<uint64_t> imports;
  std::vector<uint64_t> others;
  for (; iterator->valid(); iterator->next()) {
    (is_of_import(iterator->key()) ? imports : others).push_back(iterator->version());
  }
  KVHOST_TRY(iterator->status());
  return Cuts{oldest_to_drop(std::move(imports), limit), oldest_to_drop(std::move(others), limit)};
}

}  // namespace

Status RequestIdSweep::sweep(StoreCore& core) {
  engine::Engine& engine = *core.engine.load(std::memory_order_acquire);
  KVHOST_TRY_ASSIGN(const Cuts cuts, find_cuts(engine, core.settings.max_request_ids));
  if (cuts.imports == 0 && cuts.others == 0) return {};
  KVHOST_TRY_ASSIGN(const auto iterator, all_ids(engine));
  engine::WriteBatch batch;
  for (; iterator->valid(); iterator->next()) {
    if (iterator->version() > cuts.of(iterator->key())) continue;
    batch.erase(kRequestIdSpace, iterator->key());
    if (batch.op_count() < kDeletesPerBatch) continue;
    if (!core.check_serving().is_ok()) return core.check_serving();
    KVHOST_TRY(WaitingWrite().run(core, batch).status);
    batch.clear();
  }
  KVHOST_TRY(iterator->status());
  return batch.empty() ? Status() : WaitingWrite().run(core, batch).status;
}

void RequestIdSweep::stored(StoreCore& core) {
  since_sweep_.fetch_add(1);
  start_if_due(core);
}

void RequestIdSweep::start_if_due(StoreCore& core) {
  const uint64_t interval = std::max<uint64_t>(core.settings.max_request_ids / 8, 1);
  if (since_sweep_.load() < interval || running_.exchange(true)) return;
  since_sweep_.store(0);
  const auto run = [this, &core] {
    // A failure shows where it came from (the engine's own errors); the next sweep tries again.
    detail::swallowed([&] { (void)sweep(core); });
    running_.store(false);
    // Ids stored while it ran may be the last ones for long: nobody else would ask again.
    start_if_due(core);
  };
  Status posted(StatusCode::OUT_OF_MEMORY, {});
  detail::swallowed(
      [&] { posted = core.executor.post(KVH_LANE_BACKGROUND, core.work.counted(run)); });
  if (!posted.is_ok()) running_.store(false);
}

}  // namespace kvhost::host
