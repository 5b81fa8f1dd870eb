#include "connection.hpp"

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <exception>
#include <limits>
#include <utility>

#include "kvhost/detail/boundary.hpp"
#include "kvhost/listen.hpp"
#include "release.hpp"

namespace kvhost::tcp {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

// How long a client that was told to go has for hearing it.
constexpr std::chrono::seconds kFarewell{1};

// Buffers that one burst made larger than this are given back.
constexpr std::size_t kKeptBytes = std::size_t{1} << 20;

// Input up to this counts for nothing: max_connections bounds it.
constexpr std::size_t kSmallInput = 128 << 10;

uint32_t to_u32(uint64_t value) {
  return static_cast<uint32_t>(std::min<uint64_t>(value, std::numeric_limits<uint32_t>::max()));
}

}  // namespace

uint64_t ConnectionEnvironment::max_frame_bytes() const {
  const uint64_t payload =
      std::max(node.max_batch_bytes, node.max_key_bytes + node.max_value_bytes);
  return to_u32(payload + kFrameSlackBytes);
}

Connection::Connection(asio::ip::tcp::socket socket, const ConnectionEnvironment& environment,
                       const TcpOptions& options, std::function<void(Connection&)> closed)
    : socket_(std::move(socket)),
      environment_(environment),
      options_(options),
      closed_(std::move(closed)),
      session_(make_session()),
      timer_(socket_.get_executor()),
      opened_(Clock::now()),
      reading_since_(opened_),
      last_output_(opened_) {
  environment_.metrics.connections_changed(1);
}

Connection::~Connection() { environment_.metrics.connections_changed(-1); }

// Runs what happens to this connection. Memory that cannot be had ends it, and no other.
template <typename Event>
void Connection::contain(Event event) {
  try {
    event();
  } catch (const std::exception&) {
    shut();
  }
}

template <typename Event>
void Connection::post(Event event) {
  asio::post(socket_.get_executor(),
             [self = shared_from_this(), event = std::move(event)]() mutable {
               self->contain([&] { event(*self); });
             });
}

SessionLimits Connection::limits() const {
  return {environment_.max_frame_bytes(), options_.max_in_flight, options_.output_limit};
}

Session Connection::make_session() const {
  ServerHello offer;
  offer.max_in_flight = options_.max_in_flight;
  offer.idle_timeout_ms = to_u32(static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(options_.idle_timeout).count()));
  offer.max_key_bytes = to_u32(environment_.node.max_key_bytes);
  offer.max_value_bytes = environment_.node.max_value_bytes;
  offer.max_frame_bytes = environment_.max_frame_bytes();
  offer.text = environment_.node.node_id;
  return Session(offer, limits());
}

void Connection::open(Status refusal) {
  post([refusal = std::move(refusal)](Connection& self) { self.serve(refusal); });
}

void Connection::reconfigure(const TcpOptions& options) {
  post([options](Connection& self) {
    if (self.is_shut_) return;
    self.options_ = options;
    self.session_.set_limits(self.limits());
    self.watch_time();
    self.work();
  });
}

void Connection::serve(const Status& refusal) {
  if (is_shut_) return;
  is_served_ = true;
  error_code ignored;
  socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
  socket_.non_blocking(true, ignored);
  const Status status = refusal.is_ok() ? open_box(peer_address(socket_.native_handle())) : refusal;
  if (!status.is_ok()) session_.refuse(status);
  watch_time();
  work();
}

// Opens the store's session, which the box then owns.
Status Connection::open_box(const std::string& peer) {
  const kvh_store& store = environment_.store;
  auto wake = [weak = weak_from_this(), executor = socket_.get_executor()] {
    asio::post(executor, [weak] {
      if (const auto self = weak.lock()) self->contain([&] { self->take_replies(); });
    });
  };
  const kvh_session_info info{sizeof(info), 0, detail::to_bytes("tcp"), detail::to_bytes(peer)};
  uint64_t store_session = 0;
  kvh_error error = detail::make_error();
  const int32_t code = store.session_open(store.self, &info, &store_session, &error);
  if (code != KVH_OK) return detail::read_status(code, &error);
  try {
    box_ = std::make_shared<ReplyBox>(store, store_session, std::move(wake), environment_.boxes);
  } catch (...) {
    store.session_close(store.self, store_session);
    throw;
  }
  runner_.emplace(box_, environment_.metrics, environment_.max_frame_bytes());
  return {};
}

// Does all that can be done now: requests are carried out, replies are sent in one write, and the
// socket is read while the session wants more.
void Connection::work() {
  // A reload or a drain may come before the connection is opened.
  if (is_shut_ || !is_served_) return;
  while (auto frame = session_.next_frame()) {
    if (const auto reply = runner_->run(*frame)) session_.reply(*reply, 1);
  }
  write();
  if (session_.should_close()) {
    finish_output();
    return;
  }
  // Requests that cross the farewell of a drain are told that they were not executed.
  if (gone_ && !leaves_ && session_.is_quiet()) {
    leaves_ = Clock::now() + kFarewell;
    watch_time();
  }
  read();
}

// One connection's requests have a limit of their own; this is the one of all of them, in which the
// largest request has room. Whoever needs more beyond it fails, and nobody else.
bool Connection::has_room_for_input() {
  const uint64_t held = session_.input_bytes() > kSmallInput ? session_.input_bytes() : 0;
  const uint64_t before = std::exchange(counted_input_, held);
  const uint64_t all = environment_.large_input.fetch_add(held - before) + held - before;
  return held <= before || all <= std::max(options_.input_limit, environment_.max_frame_bytes());
}

void Connection::read() {
  // After its last word the connection reads on only to see the other side close.
  const bool wants = session_.wants_input() || is_output_ended_;
  if (is_reading_ || is_shut_ || !wants) return;
  const auto room = session_.input_room();
  if (!has_room_for_input()) {
    return fail(
        {StatusCode::OVERLOADED,
         "partially received requests across all connections exceed input_limit; try again later"});
  }
  reading_since_ = Clock::now();
  socket_.async_read_some(
      asio::buffer(room.data(), room.size()),
      [self = shared_from_this()](const error_code& failure, std::size_t bytes) {
        self->is_reading_ = false;
        self->contain([&] { self->take_input(failure, bytes); });
      });
  is_reading_ = true;
}

void Connection::take_input(const error_code& failure, std::size_t bytes) {
  if (is_shut_) return;
  if (failure) {
    const bool is_orderly = failure == asio::error::eof && !is_output_ended_;
    if (!is_orderly) return shut();
    session_.input_ended();
    return work();
  }
  const bool was_greeting = session_.in_handshake();
  session_.received(bytes);
  if (was_greeting && session_.is_open() && environment_.log.enabled(KVH_LOG_DEBUG)) {
    environment_.log.debug(peer_address(socket_.native_handle()) + " identified itself as \"" +
                           session_.client_name() + "\"");
  }
  work();
}

// Says why, and ends.
void Connection::fail(const Status& why) {
  session_.fail(why);
  // Gives back what the request took, unless the socket reads into it.
  if (!is_reading_) static_cast<void>(session_.input_room());
  static_cast<void>(has_room_for_input());
  work();
}

void Connection::write() {
  if (is_writing_ || is_shut_ || !session_.has_output()) return;
  is_writing_ = true;
  sending_ = session_.take_output(std::move(spare_));
  last_output_ = Clock::now();
  asio::async_write(
      socket_, asio::buffer(sending_),
      [self = shared_from_this()](error_code failure, std::size_t total) {
        // Called after each piece: the client is alive.
        if (total != 0) self->last_output_ = Clock::now();
        return failure ? std::size_t{0} : std::size_t{256} << 10;
      },
      [self = shared_from_this()](error_code failure, std::size_t) {
        self->is_writing_ = false;
        if (self->is_shut_) return;
        if (failure) return self->shut();
        self->session_.sent(self->sending_.size());
        self->spare_ = std::move(self->sending_);
        if (self->spare_.capacity() > kKeptBytes) release(self->spare_);
        self->contain([&] { self->work(); });
      });
}

void Connection::take_replies() {
  if (is_shut_ || !box_) return;
  if (box_->has_lost_reply()) return shut();
  auto ready = box_->take(std::move(ready_spare_));
  if (ready.count == 0) return;
  session_.reply(ready.frames, ready.count);
  ready_spare_ = std::move(ready.frames);
  if (ready_spare_.capacity() > kKeptBytes) release(ready_spare_);
  work();
}

// The last word is said: the client hears it and closes, or its time is up.
void Connection::finish_output() {
  if (!is_output_ended_) {
    is_output_ended_ = true;
    last_output_ = Clock::now();
    error_code ignored;
    socket_.shutdown(asio::ip::tcp::socket::shutdown_send, ignored);
    watch_time();
  }
  read();
}

std::optional<Connection::Clock::time_point> Connection::patience_ends() const {
  const auto ends = [](Clock::time_point since, std::chrono::nanoseconds patience) {
    return since + std::chrono::duration_cast<Clock::duration>(patience);
  };
  if (is_output_ended_) return ends(last_output_, kFarewell);
  if (is_writing_) return ends(last_output_, options_.send_timeout);
  if (leaves_) return leaves_;
  if (session_.in_handshake()) return ends(opened_, options_.handshake_timeout);
  if (session_.awaits_rest()) return ends(reading_since_, options_.send_timeout);
  if (session_.in_flight() != 0 || options_.idle_timeout.count() == 0) return std::nullopt;
  return ends(std::max(reading_since_, last_output_), options_.idle_timeout);
}

void Connection::watch_time() {
  const auto until = patience_ends();
  // Looks again after the shortest patience: the state may have changed in between.
  auto shortest = std::min(options_.handshake_timeout, options_.send_timeout);
  if (options_.idle_timeout.count() != 0) shortest = std::min(shortest, options_.idle_timeout);
  const auto soonest = Clock::now() + std::chrono::duration_cast<Clock::duration>(shortest);
  timer_.expires_at(until ? std::min(*until, soonest) : soonest);
  timer_.async_wait([weak = weak_from_this()](error_code failure) {
    const auto self = weak.lock();
    if (!failure && self) self->contain([&] { self->on_time(); });
  });
}

void Connection::on_time() {
  if (is_shut_) return;
  if (box_ && box_->has_lost_reply()) return shut();
  const auto until = patience_ends();
  if (!until || Clock::now() < *until) return watch_time();
  if (is_output_ended_ || is_writing_ || session_.in_handshake() || leaves_) return shut();
  if (session_.awaits_rest()) {
    fail({StatusCode::REQUEST_TIMEOUT,
          "the rest of the request did not arrive within send_timeout; it was not executed"});
    return watch_time();
  }
  // A request that is on its way meanwhile is answered as not executed.
  leaves_ = Clock::now() + kFarewell;
  session_.drain({StatusCode::DRAINING, "this connection was idle for too long"});
  watch_time();
  work();
}

void Connection::drain(Status why, std::function<void()> gone) {
  post([why = std::move(why), gone = std::move(gone)](Connection& self) mutable {
    if (self.is_shut_) return gone();
    self.gone_ = std::move(gone);
    self.session_.drain(why);
    self.work();
  });
}

void Connection::close() {
  post([](Connection& self) { self.shut(); });
}

void Connection::shut() {
  if (std::exchange(is_shut_, true)) return;
  error_code ignored;
  socket_.close(ignored);
  timer_.cancel();
  environment_.large_input.fetch_sub(std::exchange(counted_input_, 0));
  if (box_) box_->disconnect();
  if (gone_) std::exchange(gone_, nullptr)();
  runner_.reset();
  box_.reset();
  if (closed_) std::exchange(closed_, nullptr)(*this);
}

}  // namespace kvhost::tcp
