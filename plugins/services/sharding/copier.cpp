#include "copier.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvhost::sharding {
namespace {

constexpr uint64_t kFewChangeBytes = 128 << 10;
constexpr uint64_t kFewVersions = 2'000;
// Each range delete takes a read of its own.
constexpr uint64_t kMostReads = 256;
// The timeout of a step grows with its size, at this rate.
constexpr uint64_t kSlowestBytesPerMs = 1'000;
constexpr uint64_t kMostClockLeadMs = 500;

}  // namespace

Copier::Copier(const Group& group, Link& link, const Ownership& own,
               std::vector<std::string> endpoints, SentKeys& sent)
    : group_(group),
      link_(link),
      first_group_(own.first_group),
      move_{own.epoch, own.shard, own.peer, own.moving},
      endpoints_(std::move(endpoints)),
      sent_(sent) {
  if (sent_.epoch != own.epoch) sent_ = {own.epoch};
}

ImportStep Copier::next_step() const {
  return {first_group_, move_, state_.token,      state_.source_version, 0, 0,
          {},           {},    state_.copied_keys};
}

Status Copier::send(std::string_view op, ImportStep& step, std::chrono::milliseconds timeout) {
  KVHOST_TRY_ASSIGN(step.version_floor, group_.newest_version());
  Result<ImportState> reply = link_.call<ImportState>(endpoints_, op, step, timeout);
  if (!reply) return reply.error().with_context("the move is waiting for " + move_.to);
  state_ = std::move(*reply);
  // The target read its clock first, so a slow reply cannot make that clock look ahead.
  is_target_ahead_ = state_.now_ms > group_.now_ms() + kMostClockLeadMs;
  return {};
}

Status Copier::check_clock() {
  if (!is_target_ahead_ || (!sent_.have_ttl && sent_.are_all)) return {};
  // Some of the copied keys may have expired there already.
  if (state_.copied_keys != 0 || !state_.pending) KVHOST_TRY(restart());
  sent_.are_all = true;
  return {StatusCode::STALLED,
          "the move is waiting, because the clock of " + move_.to +
              " is more than 0.5 s ahead, so moved keys would expire early. `kvctl doctor` shows "
              "how to correct a store's clock; or run `kvctl shard cancel`"};
}

Status Copier::open() {
  ImportStep step = next_step();
  KVHOST_TRY_ASSIGN(step.source_version, group_.newest_version());
  KVHOST_TRY(send("import", step, kStepTimeout));
  // Another leader may have copied keys since this node's last step.
  sent_.are_all = state_.copied_keys == 0 ? state_.pending.has_value()
                                          : sent_.are_all && state_.copied_keys == sent_.count;
  return check_clock();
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

Result<uint64_t> Copier::add_changes(ImportStep& step) {
  for (uint64_t bytes = 0, reads = 1;; ++reads) {
    KVHOST_TRY_ASSIGN(Changes changes, group_.read_changes(move_.slots, step.source_version,
                                                           kMostBatchBytes - bytes));
    const bool is_stuck = changes.version == std::exchange(step.source_version, changes.version);
    bytes += changes.bytes;
    std::ranges::move(changes.rows, std::back_inserter(step.rows));
    if (const std::optional<CopyRange>& range = changes.deleted_range) {
      std::erase_if(step.rows, [&](const Row& row) {
        return !row.is_request && row.key >= range->start && (!range->end || row.key < *range->end);
      });
      // Repeated deletes of one range share an entry.
      const std::string key =
          "deleted-" + std::to_string(std::hash<std::string>()(encode_shard_record(*range)));
      if (std::ranges::count(step.pending_ranges, key, &PendingRange::key) == 0) {
        step.pending_ranges.push_back({key, range});
      }
    }
    if (is_stuck || changes.version >= changes.newest || bytes >= kMostBatchBytes ||
        reads == kMostReads) {
      is_near_newest_ = bytes < kFewChangeBytes && changes.version + kFewVersions > changes.newest;
      return bytes;
    }
  }
}

Result<uint64_t> Copier::advance(uint64_t page_bytes, std::chrono::milliseconds timeout) {
  ImportStep step = next_step();
  KVHOST_TRY_ASSIGN(const uint64_t change_bytes, add_changes(step));
  Page page;
  // The page must not complete a range that this step adds again.
  if (page_bytes != 0 && state_.pending && !state_.pending->range->purge_from &&
      std::ranges::count(step.pending_ranges, state_.pending->key, &PendingRange::key) == 0) {
    PendingRange pending = *state_.pending;
    KVHOST_TRY_ASSIGN(page, group_.read_rows(move_.slots, *pending.range, false, page_bytes));
    if (pending.range->space == 0) step.copied_keys += page.rows.size();
    std::ranges::move(page.rows, std::back_inserter(step.rows));
    pending.range->start = page.next.value_or("");
    if (!page.next) pending.range.reset();
    step.pending_ranges.push_back(std::move(pending));
  }
  sent_.count = step.copied_keys;
  for (const Row& row : step.rows) sent_.have_ttl |= row.expires_at_ms != 0 && !row.is_request;
  const std::chrono::milliseconds for_size((change_bytes + page.bytes) / kSlowestBytesPerMs);
  KVHOST_TRY(send("copy", step, timeout + for_size));
  KVHOST_TRY(check_clock());
  return page.bytes;
}

Status Copier::activate(uint64_t frozen_version, uint64_t source_time_ms) {
  ImportStep step = next_step();
  step.source_version = frozen_version;
  step.source_time_ms = source_time_ms;
  return send("activate", step, kUrgentStepTimeout);
}

}  // namespace kvhost::sharding
