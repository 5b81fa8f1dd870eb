// The client's calls on ranges of keys. In a sharded cluster, they combine the answers of all
// shards.
#include <algorithm>
#include <iterator>
#include <utility>

#include "client_impl.hpp"
#include "cursor_merge.hpp"
#include "watch_impl.hpp"

namespace kvhost::client {
namespace {

ScanPage page_of(const Range& range, Rows rows) {
  ScanPage page{std::move(rows.rows), {}};
  if (!rows.more || page.rows.empty()) return page;
  page.next = range;
  if (range.reverse) {
    page.next->end = page.rows.back().key;
  } else {
    page.next->start = page.rows.back().key + '\0';
  }
  return page;
}

// The result ends at the first key after which some shard has rows that it has not sent.
Rows merge_pages(std::vector<Rows> pages, bool is_reverse, uint32_t max_rows) {
  const auto precedes = [is_reverse](const std::string& one, const std::string& other) {
    return is_reverse ? other < one : one < other;
  };
  Rows all;
  std::optional<std::string> last;
  for (Rows& page : pages) {
    if (page.more && !page.rows.empty() && (!last || precedes(page.rows.back().key, *last))) {
      last = page.rows.back().key;
    }
    std::ranges::move(page.rows, std::back_inserter(all.rows));
  }
  if (last) std::erase_if(all.rows, [&](const Entry& row) { return precedes(*last, row.key); });
  std::ranges::sort(all.rows, precedes, &Entry::key);
  const bool is_cut = max_rows != 0 && all.rows.size() > max_rows;
  if (is_cut) all.rows.resize(max_rows);
  all.more = last || is_cut;
  return all;
}

Result<Endpoints*> shard_to_watch(ShardRoutes& routes, const Range& range, const std::string& id) {
  const std::vector<ShardRoutes::Route> all = routes.all();
  if (id.empty() && (all.size() == 1 || range.slot())) return &routes.of_key(0, range.start);
  std::string known;
  for (const ShardRoutes::Route& route : all) {
    if (route.shard == id) return route.endpoints;
    (known += known.empty() ? "" : ", ") += route.shard;
  }
  const Status failure(StatusCode::INVALID_ARGUMENT,
                       (id.empty() ? "a watch covers one shard, but the range spans all of them"
                                   : "the cluster has no shard \"" + id + "\"") +
                           "; choose one of these shards: " + known);
  return id.empty() ? failure.with_reason(KVH_REASON_SHARD_REQUIRED) : failure;
}

}  // namespace

Result<ScanPage> Client::scan(const Range& range, const ScanOptions& options) {
  KVHOST_TRY_ASSIGN(const bool spans, impl_->spans_shards(options));
  if (!spans) {
    KVHOST_TRY_ASSIGN(Rows rows, impl_->scan_at(impl_->only_shard(options), range, options,
                                                options.max_rows, options.max_bytes));
    return page_of(range, std::move(rows));
  }
  std::vector<Rows> pages;
  const auto read = [&](Endpoints& shard, const CallOptions& rest,
                        const ShardView& view) -> Status {
    // Keys spread evenly over the slots, so a shard supplies about its share of the page.
    const auto share = [&](uint64_t limit) {
      const uint64_t expected = limit * view.ownership.slots.count() / kSlotCount;
      return static_cast<uint32_t>(std::min(limit, expected + expected / 4 + 16));
    };
    KVHOST_TRY_ASSIGN(Rows rows, impl_->scan_at(shard, range, rest, share(options.max_rows),
                                                share(options.max_bytes)));
    pages.push_back(std::move(rows));
    return {};
  };
  KVHOST_TRY(impl_->visit_range(
      range, options, [&] { pages.clear(); }, read));
  return page_of(range, merge_pages(std::move(pages), range.reverse, options.max_rows));
}

Result<Cursor> Client::open_cursor(const Range& range, const CallOptions& options) {
  const auto timeout = options.timeout.value_or(impl_->routes.home.options().request_timeout);
  KVHOST_TRY_ASSIGN(const bool spans, impl_->spans_shards(options));
  if (!spans) return impl_->open_cursor_at(impl_->only_shard(options), range, options, timeout);
  auto merge = std::make_unique<Cursor::Merge>(range.reverse);
  const auto open = [&](Endpoints& shard, const CallOptions& rest, const ShardView&) -> Status {
    KVHOST_TRY_ASSIGN(Cursor cursor, impl_->open_cursor_at(shard, range, rest, timeout));
    return merge->add(std::move(cursor));
  };
  KVHOST_TRY(impl_->visit_range(
      range, options, [&] { merge->clear(); }, open));
  return Cursor(std::move(merge));
}

Result<KeyCount> Client::count(const Range& range, const CallOptions& options) {
  KVHOST_TRY_ASSIGN(const bool spans, impl_->spans_shards(options));
  if (!spans) return impl_->count_at(impl_->only_shard(options), range, options);
  KeyCount total{0, 0, true};
  const auto add = [&](Endpoints& shard, const CallOptions& rest, const ShardView&) -> Status {
    KVHOST_TRY_ASSIGN(const KeyCount part, impl_->count_at(shard, range, rest));
    total = {total.keys + part.keys, total.keys_with_ttl + part.keys_with_ttl,
             total.is_exact && part.is_exact};
    return {};
  };
  KVHOST_TRY(impl_->visit_range(
      range, options,
      [&] {
        total = {0, 0, true};
      },
      add));
  return total;
}

Result<Watch> Client::watch(const Range& range, const WatchOptions& options) {
  if (options.at) return Status(StatusCode::INVALID_ARGUMENT, "at: a watch starts at `from`");
  KVHOST_TRY_ASSIGN(const bool spans, impl_->spans_shards(options));
  if (!spans && !options.shard.empty()) {
    return Status(StatusCode::INVALID_ARGUMENT, "a shard was named, but the keys are not sharded");
  }
  Endpoints* endpoints = &impl_->only_shard(options);
  if (spans) {
    static_cast<void>(impl_->learn_from(impl_->routes.home, options));
    KVHOST_TRY_ASSIGN(endpoints, shard_to_watch(impl_->routes, range, options.shard));
  }
  auto watch = std::make_unique<Watch::Impl>(*endpoints, range, options);
  KVHOST_TRY(watch->open(impl_->deadline_of(options)));
  if (spans && (options.shard.empty() || range.slot())) {
    // A later move ends the watch, but an earlier one would leave it silent.
    KVHOST_TRY_ASSIGN(const ShardView view, impl_->view_at(*endpoints, options));
    const SlotSet served = view.ownership.served();
    if (range.slot() ? !served.contains(*range.slot()) : served != SlotSet::all()) {
      return Status(StatusCode::WRONG_SHARD,
                    "the shard " + view.ownership.shard + " does not serve the keys of the range");
    }
  }
  return Watch(std::move(watch));
}

}  // namespace kvhost::client
