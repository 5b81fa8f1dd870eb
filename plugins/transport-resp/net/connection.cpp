#include "net/connection.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "wire/release.hpp"

namespace kvhost::resp {

namespace {

constexpr uint64_t kLingerNs = 1'000'000'000;
constexpr uint64_t kTrimAfterNs = 2'000'000'000;
// One reply may be larger than the output limit; a client that takes it has all the time it needs.
constexpr uint64_t kPatienceNs = 10'000'000'000;
constexpr std::size_t kKeptBytes = 256 << 10;

// A peer that is gone without a word is found out as soon as redis-server would.
void keep_alive(int socket) {
  const auto set = [&](int level, int option, int value) {
    ::setsockopt(socket, level, option, &value, sizeof value);
  };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 300);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 100);
  set(IPPROTO_TCP, TCP_KEEPCNT, 3);
}

}  // namespace

Connection::Connection(LoopServices& loop, Poller& poller, ScopedFd socket,
                       std::shared_ptr<Client> client, uint64_t store_session)
    : Session(loop, std::move(client), store_session), poller_(poller), socket_(std::move(socket)) {
  const int on = 1;
  ::setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  keep_alive(socket_.get());
  server().metrics.connections_changed(1);
}

Connection::~Connection() {
  shut();
  const kvh_store& store = server().store;
  if (store_session() != 0) store.session_close(store.self, store_session());
  server().metrics.connections_changed(-1);
}

void Connection::open() {
  polled_ = EPOLLIN;
  if (!poller_.add(socket_.get(), polled_, *this)) shut();
}

void Connection::on_events(uint32_t events) {
  contain([&] { take_events(events); });
}

void Connection::take_events(uint32_t events) {
  if (is_shut_) return;
  if ((events & EPOLLRDHUP) != 0) end_wait();
  if ((events & (EPOLLHUP | EPOLLERR)) != 0 && (events & EPOLLIN) == 0) {
    shut();
  } else if ((events & EPOLLIN) != 0) {
    read();
  }
  loop().touch(*this);
}

void Connection::read() {
  if (is_lingering_) {
    std::array<char, 16384> ignored;
    const ssize_t got = ::recv(socket_.get(), ignored.data(), ignored.size(), 0);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) shut();
    return;
  }
  if (!wants_input()) return;
  const auto room = input_room();
  const ssize_t got = ::recv(socket_.get(), room.data(), room.size(), 0);
  if (got > 0) {
    received(static_cast<std::size_t>(got));
  } else if (got == 0) {
    input_ended();
  } else if (errno != EAGAIN && errno != EINTR) {
    shut();
  }
}

void Connection::send() {
  while (!is_shut_) {
    if (sending_.empty()) {
      if (output().empty()) break;
      sending_.swap(output());
      sent_ = 0;
    }
    const ssize_t put = ::send(socket_.get(), sending_.data() + sent_, sending_.size() - sent_,
                               MSG_NOSIGNAL | MSG_DONTWAIT);
    if (put < 0) {
      if (errno != EAGAIN && errno != EINTR) shut();
      break;
    }
    sent_ += static_cast<std::size_t>(put);
    taking_ns_ = loop().now_ns;
    sent(static_cast<std::size_t>(put));
    if (sent_ < sending_.size()) break;
    sending_.clear();
    if (sending_.capacity() > kKeptBytes) release(sending_);
    // The memory goes back to where replies are written.
    if (output().empty()) sending_.swap(output());
  }
  set_unsent(sending_.size() - std::min(sent_, sending_.size()));
}

// Whoever listens to others has no say in how much there is to send: it must keep up.
bool Connection::cut_off_if_stuck(uint64_t now_ns) {
  if (!is_over_output_limit()) {
    over_limit_ns_ = 0;
    return false;
  }
  if (over_limit_ns_ == 0) over_limit_ns_ = now_ns;
  const uint64_t since = std::max(over_limit_ns_, taking_ns_);
  if (!client().is_monitor && now_ns - std::min(now_ns, since) < kPatienceNs) return false;
  server().counters.output_limit_closes.fetch_add(1);
  server().log.warning("disconnected the client at " + client().address +
                       " because its unread replies reached output_limit");
  shut();
  return true;
}

void Connection::settle() {
  if (is_shut_) return;
  // A reply is missing: what follows it would be taken for it.
  if (is_abandoned()) return shut();
  send();
  if (is_shut_) return;
  tell_buffers(false);
  client().output_bytes.store(output().size() + sending_.size(), std::memory_order_relaxed);
  if (cut_off_if_stuck(loop().now_ns)) return;
  const bool is_sent = sending_.empty() && output().empty();
  if (is_over() && is_sent && !is_lingering_) linger();
  if (is_shut_) return;
  uint32_t events = 0;
  if (wants_input() || is_lingering_) events |= EPOLLIN;
  if (!is_sent) events |= EPOLLOUT;
  // A command that waits for nothing but time must not outlive its client, which may have sent more
  // that is not read meanwhile.
  if (is_waiting()) events |= EPOLLRDHUP;
  poll_for(events);
  // What was sent just now made room; nobody else would say so.
  if (has_work()) loop().touch(*this);
}

void Connection::poll_for(uint32_t events) {
  if (events == polled_) return;
  polled_ = events;
  poller_.change(socket_.get(), events, *this);
}

// A socket that is closed with unread input takes its last word back; so the input is read.
void Connection::linger() {
  is_lingering_ = true;
  linger_until_ns_ = loop().now_ns + kLingerNs;
  ::shutdown(socket_.get(), SHUT_WR);
}

void Connection::look_after(uint64_t now_ns) {
  if (is_shut_ || cut_off_if_stuck(now_ns)) return;
  if (is_lingering_ && now_ns >= linger_until_ns_) return shut();
  const uint64_t silent = silent_ns();
  const uint64_t limit = server().settings.idle_timeout_ns;
  if (limit != 0 && silent > limit && in_flight() == 0 && !client().is_monitor) return shut();
  // What others held of the input limit may be free again, and nobody else would say so.
  if ((polled_ & EPOLLIN) == 0 && wants_input()) loop().touch(*this);
  if (silent > kTrimAfterNs && in_flight() == 0) {
    trim();
    tell_buffers(false);
    if (sending_.empty()) release(sending_);
  }
}

void Connection::shut() {
  if (std::exchange(is_shut_, true)) return;
  client().on_kill({});
  client().is_closing = true;
  server().clients.remove(client().id);
  server().monitors.remove(client().id);
  poller_.remove(socket_.get());
  socket_.reset();
  abandon();
  loop().touch(*this);
}

}  // namespace kvhost::resp
