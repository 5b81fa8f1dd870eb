#include "node/connector.hpp"

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
#include <list>
#include <memory>
#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {
namespace {

class Connector : public std::enable_shared_from_this<Connector> {
 public:
  using Tcp = boost::asio::ip::tcp;
  using Error = boost::system::error_code;

  Connector(boost::asio::io_context& loop, Tcp::resolver::results_type addresses, Connected done)
      : loop_(loop),
        addresses_(std::move(addresses)),
        next_(addresses_.begin()),
        delay_timer_(loop),
        limit_timer_(loop),
        done_(std::move(done)) {}

  void start(std::chrono::milliseconds timeout) {
    delay_ = std::min(delay_, timeout / static_cast<int>(addresses_.size()));
    limit_timer_.expires_after(timeout);
    limit_timer_.async_wait([self = shared_from_this()](Error) {
      if (self->done_) self->finish(self->silence_, Tcp::socket(self->loop_));
    });
    begin_next();
  }

 private:
  using Attempt = std::list<Tcp::socket>::iterator;

  void begin_next() {
    if (next_ == addresses_.end()) return;
    const auto attempt = attempts_.emplace(attempts_.end(), loop_);
    attempt->async_connect((next_++)->endpoint(), [self = shared_from_this(), attempt](Error why) {
      if (self->done_) self->end_attempt(attempt, why);
    });
    delay_timer_.expires_after(delay_);
    delay_timer_.async_wait([self = shared_from_this()](Error stopped) {
      if (!stopped && self->done_) self->begin_next();
    });
  }

  void end_attempt(Attempt attempt, Error failure) {
    if (!failure) return finish({}, std::move(*attempt));
    if (failure == boost::asio::error::connection_refused) silence_ = failure;
    attempts_.erase(attempt);
    begin_next();
    if (attempts_.empty()) finish(failure, Tcp::socket(loop_));
  }

  void finish(Error failure, Tcp::socket socket) {
    attempts_.clear();
    delay_timer_.cancel();
    limit_timer_.cancel();
    std::exchange(done_, nullptr)(failure, std::move(socket));
  }

  boost::asio::io_context& loop_;
  const Tcp::resolver::results_type addresses_;
  Tcp::resolver::results_type::const_iterator next_;
  std::list<Tcp::socket> attempts_;
  std::chrono::milliseconds delay_{250};
  boost::asio::steady_timer delay_timer_;
  boost::asio::steady_timer limit_timer_;
  // The outcome if the time runs out. A refusal from another address says more than a timeout.
  Error silence_ = boost::asio::error::timed_out;
  Connected done_;  // empty once it has run
};

}  // namespace

void connect_to_any(boost::asio::io_context& loop,
                    const boost::asio::ip::tcp::resolver::results_type& addresses,
                    std::chrono::milliseconds timeout, Connected done) {
  KVHOST_INVARIANT(!addresses.empty(), "a peer is dialed without an address");
  std::make_shared<Connector>(loop, addresses, std::move(done))->start(timeout);
}

}  // namespace kvhost::leader_follower
