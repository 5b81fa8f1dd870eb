#include "copier.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvhost::sharding {
namespace {

constexpr uint64_t kFewChangeBytes = 128 << 10;
constexpr uint64_t kFewVersions = 2'000;
// The timeout of a step grows with its size, at this rate.
constexpr uint64_t kSlowestBytesPerMs = 1'000;

}  // namespace

Copier::Copier(const Group& group, Link& link, const Ownership& own,
               std::vector<std::string> endpoints)
    : group_(group),
      link_(link),
      first_group_(own.first_group),
      move_{own.epoch, own.shard, own.peer, own.moving},
      endpoints_(std::move(endpoints)) {}

ImportStep Copier::next_step() const {
  return {first_group_, move_, state_.token,      state_.source_version, 0, 0,
          {},           {},    state_.copied_keys};
}

Status Copier::send(std::string_view op, ImportStep& step, std::chrono::milliseconds timeout) {
  KVHOST_TRY_ASSIGN(step.version_floor, group_.newest_version());
  Result<ImportState> reply = link_.call<ImportState>(endpoints_, op, step, timeout);
  if (!reply) return reply.error().with_context("the move is waiting for " + move_.to);
  state_ = std::move(*reply);
  return {};
}

Status Copier::open() {
  ImportStep step = next_step();
  KVHOST_TRY_ASSIGN(step.source_version, group_.newest_version());
  return send("import", step, kStepTimeout);
}

Status Copier::restart() {
  ImportStep step = next_step();
  step.copied_keys = 0;
  KVHOST_TRY_ASSIGN(step.source_version, group_.newest_version());
  return send("restart", step, kStepTimeout);
}

Status Copier::seal() {
  ImportStep step = next_step();
  return send("seal", step, kStepTimeout);
}

Result<uint64_t> Copier::advance(uint64_t page_bytes, std::chrono::milliseconds timeout) {
  KVHOST_TRY_ASSIGN(Changes changes,
                    group_.read_changes(move_.slots, state_.source_version, kMostBatchBytes));
  is_near_newest_ =
      changes.bytes < kFewChangeBytes && changes.version + kFewVersions > changes.newest;
  ImportStep step = next_step();
  step.source_version = changes.version;
  step.rows = std::move(changes.rows);
  Page page;
  if (changes.deleted_range) {
    step.pending_ranges.push_back(
        {"deleted-" + std::to_string(changes.version), changes.deleted_range});
  } else if (page_bytes != 0 && state_.pending && !state_.pending->range->purge_from) {
    PendingRange pending = *state_.pending;
    KVHOST_TRY_ASSIGN(page, group_.read_rows(move_.slots, *pending.range, false, page_bytes));
    if (pending.range->space == 0) step.copied_keys += page.rows.size();
    std::ranges::move(page.rows, std::back_inserter(step.rows));
    pending.range->start = page.next.value_or("");
    if (!page.next) pending.range.reset();
    step.pending_ranges.push_back(std::move(pending));
  }
  const std::chrono::milliseconds for_size((changes.bytes + page.bytes) / kSlowestBytesPerMs);
  KVHOST_TRY(send("copy", step, timeout + for_size));
  return page.bytes;
}

Status Copier::activate(uint64_t frozen_version, uint64_t source_time_ms) {
  ImportStep step = next_step();
  step.source_version = frozen_version;
  step.source_time_ms = source_time_ms;
  return send("activate", step, kUrgentStepTimeout);
}

}  // namespace kvhost::sharding
