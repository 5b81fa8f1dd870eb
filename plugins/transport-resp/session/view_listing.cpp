#include "session/view_listing.hpp"

#include <algorithm>
#include <future>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "session/listings.hpp"

namespace kvhost::resp {
namespace {

// Lays the view's keys of one range over the store's pages of that range.
class ViewOverlay {
 public:
  using Rows = std::vector<SpaceWalk::Row>;

  ViewOverlay(const KeyView& view, const SpaceWalk::Range& range)
      : view_(view), space_(range.space), precedes_{range.is_reverse} {
    for (const KeyView::Item& item : view.items()) {
      const bool is_inside = item.key >= range.start && (!range.end || item.key < *range.end);
      if (item.space != space_ || !item.is_found || !is_inside) continue;
      own_.push_back({item.key, item.record.expires_at_ms != 0});
    }
    std::ranges::sort(own_, precedes_);
  }

  // Returns the rows up to the end of `page`, or the remaining ones if it is empty.
  Rows merge(Rows page) {
    const auto end =
        page.empty() ? own_.end() : std::ranges::upper_bound(own_, page.back(), precedes_);
    std::erase_if(page, [this](const auto& row) { return view_.has(space_, row.key); });
    const auto first_own = page.insert(page.end(), std::make_move_iterator(own_.begin()),
                                       std::make_move_iterator(end));
    std::inplace_merge(page.begin(), first_own, page.end(), precedes_);
    own_.erase(own_.begin(), end);
    return page;
  }

 private:
  struct RowOrder {
    bool operator()(const SpaceWalk::Row& left, const SpaceWalk::Row& right) const {
      return is_reverse ? right.key < left.key : left.key < right.key;
    }
    bool is_reverse;
  };

  const KeyView& view_;
  const uint32_t space_;
  const RowOrder precedes_;
  Rows own_;
};

kvhost::Task walk_viewed_range(const ViewListing& request, const SpaceWalk::Range& range,
                               Listing& listing) {
  KVHOST_INVARIANT(request.snapshot != 0, "a transaction lists keys without a pinned state");
  Flight flight(request.session);
  SpaceWalk walk(flight);
  ViewOverlay overlay(request.view, range);
  const bool reads_store = !request.view.is_cleared(range.space);
  if (reads_store) KVHOST_CO_TRY(walk.open(range, request.snapshot));
  do {
    if (reads_store) KVHOST_CO_TRY(co_await walk.next(listing.page_rows()));
    const ViewOverlay::Rows rows = overlay.merge(walk.rows());
    // An estimate would miss the changes of the view, so INFO goes on counting.
    if (!rows.empty() && !listing.on_page(rows) && listing.wanted_estimate() == nullptr) break;
  } while (!walk.rows().empty());
  co_return {};
}

Detached list_view_for_thread(ViewListing request, ReplyWriter reply,
                              std::shared_ptr<std::promise<Status>> done) {
  Status status = co_await list_view(request, reply);
  done->set_value(std::move(status));
}

}  // namespace

kvhost::Task list_view(ViewListing request, ReplyWriter reply) {
  const auto listing = make_listing(request.session, request.command, request.words,
                                    request.view.space(), request.max_reply_bytes, reply);
  if (!listing) co_return {};
  for (auto range = listing->next_range(); range; range = listing->next_range()) {
    KVHOST_CO_TRY(co_await walk_viewed_range(request, *range, *listing));
  }
  listing->reply(reply);
  co_return {};
}

Status list_view_and_wait(const ViewListing& request, ReplyWriter reply) {
  auto done = std::make_shared<std::promise<Status>>();
  std::future<Status> result = done->get_future();
  // Only the loop owns the promise, so the wait also ends if the loop runs out of memory.
  request.session.loop().mailbox.post(
      [request, reply, done = std::move(done)] { list_view_for_thread(request, reply, done); });
  return result.get();
}

}  // namespace kvhost::resp
