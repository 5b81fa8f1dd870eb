#include "api/range_read.hpp"

#include <algorithm>

#include "kvhost/size_text.hpp"

namespace kvhost::etcd {
namespace {

// About what a row takes in memory besides its key and value.
constexpr uint64_t kRowOverheadBytes = 128;
constexpr uint64_t kLeastRowsToPrune = 256;

bool is_between(uint64_t revision, int64_t least, int64_t most) {
  const auto value = static_cast<int64_t>(revision);
  return (least == 0 || value >= least) && (most == 0 || value <= most);
}

// Keeps the rows that pass the filters and come first in the requested order.
class RowCollector {
 public:
  RowCollector(const pb::RangeRequest& request, pb::RangeResponse& response, uint64_t budget_bytes)
      : request_(request),
        response_(response),
        rows_(*response.mutable_kvs()),
        limit_(request.limit() > 0 ? static_cast<uint64_t>(request.limit()) : INT64_MAX),
        budget_bytes_(budget_bytes) {}

  bool is_by_key() const { return request_.sort_target() == pb::RangeRequest::KEY; }
  bool is_descending() const { return request_.sort_order() == pb::RangeRequest::DESCEND; }
  bool needs_values() const {
    return !request_.count_only() &&
           (!request_.keys_only() || request_.sort_target() == pb::RangeRequest::VALUE);
  }
  uint64_t limit() const { return limit_; }
  uint64_t bytes() const { return bytes_; }
  bool is_over_budget() const { return bytes_ > budget_bytes_; }

  // `is_in_order` says that the row sorts after all rows so far.
  void add(const EntryView& row, bool is_in_order) {
    if (request_.count_only() ||
        !is_between(row.facts.revision, request_.min_mod_revision(), request_.max_mod_revision()) ||
        !is_between(row.facts.created, request_.min_create_revision(),
                    request_.max_create_revision())) {
      return;
    }
    if (is_in_order && size() == limit_) return response_.set_more(true);
    set_key_value(*rows_.Add(), row.key, needs_values() ? row.value : std::string_view(),
                  row.facts);
    ++size_;
    bytes_ += bytes_of(*rows_.rbegin());
    is_sorted_ = is_sorted_ && is_in_order;
    if (size() > limit_ && (is_over_budget() || size() >= std::max(2 * limit_, kLeastRowsToPrune)))
      prune();
  }

  void finish() {
    prune();
    if (!request_.keys_only() || !needs_values()) return;
    for (KeyValue& row : rows_) row.clear_value();
  }

 private:
  static uint64_t bytes_of(const KeyValue& row) {
    return kRowOverheadBytes + row.key().size() + row.value().size();
  }
  uint64_t size() const { return size_; }

  std::strong_ordering compare(const KeyValue& a, const KeyValue& b) const {
    switch (request_.sort_target()) {
      case pb::RangeRequest::VERSION:
        return a.version() <=> b.version();
      case pb::RangeRequest::CREATE:
        return a.create_revision() <=> b.create_revision();
      case pb::RangeRequest::MOD:
        return a.mod_revision() <=> b.mod_revision();
      case pb::RangeRequest::VALUE:
        return a.value() <=> b.value();
      default:
        return a.key() <=> b.key();
    }
  }

  void prune() {
    if (!std::exchange(is_sorted_, true)) {
      std::sort(
          rows_.pointer_begin(), rows_.pointer_end(), [this](const KeyValue* a, const KeyValue* b) {
            const std::strong_ordering order = is_descending() ? compare(*b, *a) : compare(*a, *b);
            return std::is_eq(order) ? a->key() < b->key() : std::is_lt(order);
          });
    }
    while (size() > limit_) {
      --size_;
      bytes_ -= bytes_of(*rows_.rbegin());
      rows_.DeleteSubrange(rows_.size() - 1, 1);
      response_.set_more(true);
    }
  }

  const pb::RangeRequest& request_;
  pb::RangeResponse& response_;
  google::protobuf::RepeatedPtrField<KeyValue>& rows_;
  const uint64_t limit_;
  const uint64_t budget_bytes_;
  // These include the rows that were taken out of the response.
  uint64_t size_ = 0;
  uint64_t bytes_ = 0;
  bool is_sorted_ = true;
};

}  // namespace

Task read_range(State& state, const Overlay& overlay, const pb::RangeRequest& request,
                pb::RangeResponse& response, uint64_t& budget_bytes, const AfterPage* after_page) {
  Rpc& rpc = state.rpc();
  const uint64_t most_whole_bytes = rpc.environment().responses->most_whole_bytes;
  const KeyRange range = KeyRange::of(request);
  const bool is_whole = after_page == nullptr && !(range.is_single() && rpc.collected_bytes == 0);
  const uint64_t free_bytes = most_whole_bytes - std::min(most_whole_bytes, rpc.collected_bytes);
  const bool is_memory_tighter = is_whole && free_bytes < budget_bytes;
  RowCollector rows(request, response, is_memory_tighter ? free_bytes : budget_bytes);
  // The store counts faster than a cursor does, but it does not know the overlay.
  const bool may_stop =
      overlay.empty() && !range.is_single() && (rows.is_by_key() || request.count_only());
  uint64_t count = 0;
  if (!may_stop || !request.count_only()) {
    const State::Visit visit = [&](const EntryView& row) {
      if (overlay.hides(row.key)) return true;
      ++count;
      const uint64_t before = rows.bytes();
      rows.add(row, rows.is_by_key());
      rpc.collected_bytes += rows.bytes() - before;
      return !rows.is_over_budget() && !(may_stop && response.more());
    };
    const Scan scan{range, rows.is_by_key() && rows.is_descending(), rows.needs_values(),
                    may_stop ? rows.limit() + 1 : UINT64_MAX, after_page};
    KVHOST_CO_TRY(co_await state.scan(scan, visit));
  }
  const bool is_cut_short = rows.is_over_budget();
  overlay.visit_puts(range, [&](const EntryView& row) {
    ++count;
    rows.add(row, false);
  });
  if (is_cut_short || rows.is_over_budget()) {
    const std::string text =
        is_memory_tighter
            ? "the response of a transaction or a sorted range exceeds " +
                  exact_size_text(most_whole_bytes) +
                  "; read the range in pages or in key order, or raise [engine] memory"
            : "the response exceeds the transport's max_response_size; read the range in pages";
    co_return ApiError{GrpcCode::kResourceExhausted, text}.status();
  }
  rows.finish();
  if (may_stop && (request.count_only() || response.more())) {
    KVHOST_CO_TRY(co_await state.count(range, count));
  }
  budget_bytes -= rows.bytes();
  response.set_count(static_cast<int64_t>(count));
  co_return {};
}

}  // namespace kvhost::etcd
