#include "net/connection.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "kvhost/assert.hpp"
#include "net/loop.hpp"
#include "session/large_script_turn.hpp"
#include "wire/release.hpp"

namespace kvhost::resp {

namespace {

constexpr uint64_t kTrimAfterNs = 2'000'000'000;
// One reply may be larger than the output limit; a client that takes it has all the time it needs.
// The checks are a second apart. Counting them leaves out the time in which the node was paused.
constexpr unsigned kPatienceChecks = 10;
constexpr std::size_t kKeptBytes = 256 << 10;
// Large input buffers are kept for the next commands up to this size, of all connections together.
constexpr std::size_t kKeptInputBytes = 4 << 20;

}  // namespace

Connection::Connection(Loop& loop, std::shared_ptr<Client> client, uint64_t store_session)
    : Session(loop.services(), std::move(client), store_session), owner_(loop) {
  server().metrics.connections_changed(1);
}

Connection::~Connection() {
  Store(&server().store).close_session(store_session());
  server().metrics.connections_changed(-1);
}

void Connection::on_open(const NetPeer& /*peer*/) {
  owner_.adopt(std::static_pointer_cast<Connection>(shared_from_this()));
  is_adopted_ = true;
  client().on_kill([this] { wake(); });
}

std::size_t Connection::on_receive(std::string_view bytes) {
  // As inline commands, a proxy's header would get a reply, which the client takes for its own.
  constexpr std::string_view kBinaryProxyHeader("\r\n\r\n\0\r\nQUIT\n", 12);
  if (!std::exchange(has_had_input_, true) &&
      (bytes.starts_with("PROXY ") || bytes.starts_with(kBinaryProxyHeader))) {
    refuse("ERR this transport's trusted_proxies does not list the proxy that you connect through");
    send_output();
    return bytes.size();
  }
  const auto room = input_room();
  const std::size_t count = std::min(room.size(), bytes.size());
  std::memcpy(room.data(), bytes.data(), count);
  received(count);
  // The rest comes when settle() resumes reading.
  if (count < bytes.size()) set_paused(true);
  owner_.serve(*this);
  return count;
}

void Connection::serve() {
  KVHOST_INVARIANT(loop().mailbox.is_owner(), "a session runs outside its loop");
  contain([&] {
    work();
    // A large reply counts against the node's budget before another client is read.
    if (output().size() > kKeptBytes) send_output();
  });
}

void Connection::on_input_end() {
  input_ended();
  loop().touch(*this);
}

void Connection::on_hang_up() {
  // A command that waits only for time must not outlive its client.
  end_wait();
  loop().touch(*this);
}

void Connection::on_writable(uint64_t sent_bytes) {
  stuck_checks_ = 0;
  sent(sent_bytes);
  update_interest();
}

void Connection::on_limit(NetLimit limit) {
  // The error must not be mistaken for the reply to a write that is in flight.
  if (const Status failure = login_failure(limit); !failure.is_ok() && in_flight() == 0) {
    refuse("NOAUTH " + failure.message());
    return send_output();
  }
  const bool listens =
      client().is_monitor || (sentinel() != nullptr && sentinel()->is_subscribed());
  if (in_flight() == 0 && !listens) close();
}

void Connection::on_drain() {
  drain();
  loop().touch(*this);
}

void Connection::on_close() {
  is_closed_ = true;
  client().on_kill({});
  client().is_closing = true;
  server().clients.remove(client().id);
  server().monitors.remove(client().id);
  abandon();
  end_memory_wait();
  if (is_adopted_) loop().touch(*this);
}

// The host postpones the deadline of a connection with large output while it lacks memory for
// replies. Pausing keeps the connection from also waiting for its turn to be read.
bool Connection::wait_for_memory(Task& task, uint64_t deadline_ns) noexcept {
  KVHOST_INVARIANT(memory_waiter_ == nullptr, "two scripts of one connection wait for memory");
  if (is_closed_) return false;
  memory_waiter_ = &task;
  memory_deadline_ns_ = deadline_ns;
  report_to_host();
  set_deadline(net_loop().now_ns());
  return true;
}

void Connection::end_memory_wait() {
  if (memory_waiter_ == nullptr) return;
  loop().mailbox.post(*std::exchange(memory_waiter_, nullptr));
  if (!is_closed_) report_to_host();
}

void Connection::report_to_host() {
  const bool is_waiting = memory_waiter_ != nullptr;
  set_held(held_input_bytes(), held_output_bytes() + (is_waiting ? LargeScriptTurn::kFreeBytes : 0));
  set_paused(is_waiting || !wants_input());
}

void Connection::send_output() {
  // A reply is missing: what follows it would be taken for it.
  if (is_abandoned()) return abort();
  if (output().empty()) return;
  send(output());
  output().clear();
  if (output().capacity() > kKeptBytes) release(output());
  replies().set_unsent(queued_bytes());
}

void Connection::settle() {
  if (is_closed_) return;
  contain([&] {
    send_output();
    if (held_input_bytes() != 0 && server().buffered_input > kKeptInputBytes) trim();
    tell_buffers(false);
    if (!cut_off_if_stuck()) update_interest();
  });
}

void Connection::update_interest() {
  const uint64_t unsent = queued_bytes();
  replies().set_unsent(unsent);
  client().output_bytes.store(unsent, std::memory_order_relaxed);
  if (is_over() && unsent == 0 && output().empty()) return close();
  report_to_host();
  // What was sent just now made room; nobody else would say so.
  if (has_work()) owner_.serve_later(*this);
}

// Whoever listens to others has no say in how much there is to send: it must keep up.
bool Connection::cut_off_if_stuck() {
  if (!is_over_output_limit()) {
    stuck_checks_ = 0;
    return false;
  }
  if (!client().is_monitor && stuck_checks_ <= kPatienceChecks) return false;
  server().counters.output_limit_closes.fetch_add(1);
  abort();
  server().log.warning("disconnected the client at " + client().address +
                       " because its unread replies reached output_limit");
  return true;
}

void Connection::look_after() {
  ++stuck_checks_;
  if (loop().now_ns >= memory_deadline_ns_) end_memory_wait();
  if (is_closed_ || cut_off_if_stuck()) return;
  if (sentinel() != nullptr && !sentinel()->look()) on_drain();
  if (silent_ns() > kTrimAfterNs && in_flight() == 0) {
    trim();
    tell_buffers(false);
  }
  // What others held of the input limit may be free again, and nobody else would say so.
  update_interest();
}

}  // namespace kvhost::resp
