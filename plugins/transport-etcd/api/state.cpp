#include "api/state.hpp"

#include <algorithm>

#include "server/connection.hpp"

namespace kvhost::etcd {
namespace {

constexpr uint64_t kPageRows = 4096;
// One row can exceed kFreeRowBytes. So of the calls that cannot drop their rows, only a few of each
// connection may begin without a claim.
constexpr std::size_t kFreeCursors = 2;

struct OpenCursor {
  OpenCursor(const Rpc& call, uint64_t cursor) : rpc(call), id(cursor) {}
  ~OpenCursor() { rpc.store().close_cursor(rpc.session->id(), id); }
  OpenCursor(const OpenCursor&) = delete;
  OpenCursor& operator=(const OpenCursor&) = delete;

  const Rpc& rpc;
  const uint64_t id;
};

}  // namespace

void State::select(int64_t revision, bool is_serializable) {
  release();
  at_.reset();
  if (revision > 0) at_ = Moment::of_version(static_cast<uint64_t>(revision));
  level_ = is_serializable ? ReadLevel::kLocal : ReadLevel::kDefault;
}

Call State::apply_to(Call call) const {
  call.snapshot = snapshot_;
  call.read_level = is_pinned() ? ReadLevel::kLocal : level_;
  if (!is_pinned()) call.at = at_;
  return call;
}

Task State::pin() {
  if (is_pinned()) co_return {};
  Status status;
  PinnedState pinned;
  rpc_.tracking().pin(apply_to(rpc_.call()), rpc_.completion(status, pinned));
  co_await rpc_.join();
  adopt(pinned.snapshot, pinned.revision);
  co_return status;
}

void State::adopt(uint64_t snapshot, uint64_t revision) {
  release();
  snapshot_ = snapshot;
  revision_ = revision;
}

void State::release() {
  if (is_pinned()) rpc_.store().close_snapshot(rpc_.session->id(), std::exchange(snapshot_, 0));
}

Task State::claim_memory() {
  // A call with a claim must not wait for a cursor, because calls with cursors wait for claims.
  KVHOST_CO_TRY(co_await rpc_.connection().wait_for_cursor(rpc_));
  while (!rpc_.response_claim.try_hold(rpc_.collected_bytes + kPageBytes)) {
    KVHOST_CO_TRY(rpc_.check_wanted());
    co_await rpc_.change(rpc_.deadline_ns);
  }
  co_return {};
}

Task State::read_one(std::string_view key, const Visit& visit) {
  if (rpc_.collected_bytes >= kFreeRowBytes) KVHOST_CO_TRY(co_await claim_memory());
  Status status;
  rpc_.store().read(
      apply_to(rpc_.call()), {&key, 1},
      [&](const EntryView& entry) {
        if (!is_pinned()) revision_ = entry.state_revision;
        if (entry.found) visit(entry);
      },
      rpc_.completion(status));
  co_await rpc_.join();
  co_return status;
}

Task State::read_pages(uint64_t cursor, const Scan& scan, const Visit& visit) {
  const OpenCursor open(rpc_, cursor);
  bool wants_more = true;
  for (uint64_t seen = 0; wants_more;) {
    // A filter can make the visitor want more rows than expected.
    const uint64_t rows =
        seen < scan.expected_rows ? std::min(scan.expected_rows - seen, kPageRows) : kPageRows;
    const bool is_free =
        rpc_.collected_bytes < kFreeRowBytes &&
        (scan.after_page != nullptr || rpc_.connection().cursor_count() <= kFreeCursors);
    if (!is_free) KVHOST_CO_TRY(co_await claim_memory());
    KVHOST_CO_TRY(rpc_.check_wanted());
    Status status;
    bool is_at_end = true;
    rpc_.store().next_rows(
        apply_to(rpc_.long_call()), cursor, rows, is_free ? kFreeRowBytes : kPageBytes,
        [&](const EntryView& entry) {
          is_at_end = false;
          ++seen;
          wants_more = wants_more && visit(entry);
        },
        rpc_.completion(status));
    co_await rpc_.join();
    if (!status.is_ok() || is_at_end) co_return status;
    if (scan.after_page != nullptr) KVHOST_CO_TRY(co_await (*scan.after_page)());
  }
  co_return {};
}

Task State::scan(const Scan& scan, const Visit& visit) {
  if (scan.range.is_single()) co_return co_await read_one(scan.range.key, visit);
  KVHOST_CO_TRY(co_await pin());
  if (scan.range.is_empty()) co_return {};
  KVHOST_CO_TRY(co_await rpc_.connection().wait_for_cursor(rpc_));
  std::string unused;
  RangeRequest range = scan.range.to_store(unused);
  range.reverse = scan.is_reversed;
  range.keys_only = !scan.needs_values;
  const Result<uint64_t> cursor = rpc_.store().open_cursor(apply_to(rpc_.call()), range);
  if (!cursor) co_return cursor.error();
  co_return co_await read_pages(*cursor, scan, visit);
}

Task State::count(const KeyRange& range, uint64_t& keys) {
  keys = 0;
  KVHOST_CO_TRY(co_await pin());
  if (range.is_empty()) co_return {};
  KVHOST_CO_TRY(co_await rpc_.connection().wait_for_cursor(rpc_));
  Status status;
  KeyCount counted;
  std::string storage;
  rpc_.store().estimate_keys(apply_to(rpc_.long_call()), range.to_store(storage),
                             rpc_.completion(status, counted));
  co_await rpc_.join();
  KVHOST_INVARIANT(!status.is_ok() || counted.is_exact, "a tracked count is an estimate");
  keys = counted.keys;
  co_return status;
}

Task State::get(std::string_view key, KeyValue& out) {
  const Visit keep = [&](const EntryView& entry) {
    rpc_.collected_bytes += entry.value.size();
    set_key_value(out, entry.key, entry.value, entry.facts);
    return true;
  };
  co_return co_await read_one(key, keep);
}

}  // namespace kvhost::etcd
