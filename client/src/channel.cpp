#include "channel.hpp"

#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "kvhost/detail/library_thread.hpp"
#include "kvhost/size_text.hpp"
#include "wire/reply.hpp"

namespace kvhost::client {

namespace {

constexpr std::size_t kMaxUnsentBytes = std::size_t{64} << 20;
constexpr std::size_t kKeptBytes = std::size_t{1} << 20;
// Lengths have 32 bits, whatever the node says that it takes.
constexpr uint64_t kMaxFrameBytes = uint64_t{1} << 32;

uint64_t next_serial() {
  static std::atomic<uint64_t> last{0};
  return ++last;
}

Status connection_failed(const std::string& why) { return {StatusCode::CONNECTION_FAILED, why}; }

Result<tcp::Greeting<tcp::ServerHello>> shake_hands(const Socket& socket, std::string& received,
                                                    const ClientOptions& options,
                                                    TimePoint deadline) {
  tcp::ClientHello hello;
  hello.name = options.name;
  hello.features = tcp::kFeatureShards | tcp::kFeatureErrorDetails | tcp::kFeatureHistory;
  KVHOST_TRY(socket.send_all(tcp::encode_client_hello(hello), deadline));
  for (;;) {
    KVHOST_TRY_ASSIGN(const auto piece, socket.receive_some(deadline));
    received += piece;
    KVHOST_TRY_ASSIGN(auto greeting, tcp::decode_server_hello(received));
    if (!greeting) continue;
    const tcp::ServerHello& answer = greeting->hello;
    if (answer.version == tcp::kProtocolVersion) return std::move(*greeting);
    const auto code = answer.code == StatusCode::OK ? StatusCode::PROTOCOL_ERROR : answer.code;
    const Status refusal(status_info(code).code, "the node refused the connection: " + answer.text);
    // A node rejects a well-formed greeting with this code only if it expected a TLS handshake.
    const bool needs_tls = answer.code == StatusCode::PROTOCOL_ERROR && options.tls == nullptr;
    return needs_tls ? refusal.with_reason(KVH_REASON_TLS_REQUIRED) : refusal;
  }
}

}  // namespace

Result<std::shared_ptr<Channel>> Channel::open(const std::string& endpoint,
                                               const ClientOptions& options) {
  const auto deadline = std::chrono::steady_clock::now() + options.connect_timeout;
  KVHOST_TRY_ASSIGN(Socket socket, Socket::connect(endpoint, options.tls.get(), deadline));
  std::string received;
  auto greeting = shake_hands(socket, received, options, deadline);
  if (!greeting) return greeting.error().with_context(endpoint);
  std::string rest = received.substr(greeting->bytes);
  return std::make_shared<Channel>(std::move(socket), endpoint, std::move(greeting->hello),
                                   std::move(rest), options);
}

Channel::Channel(Socket socket, std::string endpoint, tcp::ServerHello hello, std::string rest,
                 const ClientOptions& options)
    : socket_(std::move(socket)),
      wake_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      events_(::epoll_create1(EPOLL_CLOEXEC)),
      endpoint_(std::move(endpoint)),
      hello_(std::move(hello)),
      max_in_flight_(std::max<uint32_t>(1, std::min(options.max_in_flight, hello_.max_in_flight))),
      serial_(next_serial()),
      has_alternatives_(options.endpoints.size() > 1),
      silence_(options.silence_timeout),
      input_(std::move(rest)) {
  if (!watch(socket_, EPOLL_CTL_ADD, EPOLLIN) || !watch(wake_, EPOLL_CTL_ADD, EPOLLIN | EPOLLET)) {
    end_reason_ = connection_failed(endpoint_ + ": the process is out of descriptors or memory");
  }
  thread_ = kvhost::detail::library_thread([this] { run(); });
}

Channel::~Channel() { stop(); }

void Channel::stop() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    is_closing_ = true;
  }
  is_usable_.store(false, std::memory_order_release);
  wake();
  thread_.join();
}

Status Channel::require_history() const {
  if ((hello_.features & tcp::kFeatureHistory) != 0) return {};
  return Status(StatusCode::NOT_SUPPORTED,
                "the node " + hello_.text +
                    " runs a release that keeps no history, so it can read only the present")
      .with_reason(KVH_REASON_NO_HISTORY);
}

NodeFacts Channel::facts() const {
  return {hello_.text,
          endpoint_,
          hello_.max_in_flight,
          hello_.max_key_bytes,
          hello_.max_value_bytes,
          hello_.max_frame_bytes,
          is_sharded()};
}

bool Channel::may_be_dropped() {
  if (std::this_thread::get_id() == thread_.get_id()) return false;
  if (is_finished_.load(std::memory_order_acquire)) return true;
  const std::lock_guard lock(mutex_);
  return !is_lost_ && pending_.count() == 0 && !is_calling_back_.load(std::memory_order_acquire);
}

// ---- sending

Status Channel::wait_for_room(std::unique_lock<std::mutex>& lock, const Terms& terms) {
  const auto has_room = [this] {
    return is_lost_ || is_closing_ ||
           (pending_.count() < max_in_flight_ && unsent_bytes() < kMaxUnsentBytes);
  };
  if (!has_room()) {
    if (!terms.may_block || std::this_thread::get_id() == thread_.get_id()) {
      // A callback cannot wait for itself.
      if (pending_.count() >= 2 * max_in_flight_) {
        return {StatusCode::OVERLOADED, "too many requests are in flight on " + endpoint_};
      }
    } else if (!room_.wait_until(lock, terms.deadline, has_room)) {
      return {StatusCode::DEADLINE_EXCEEDED, "timed out waiting for a free request slot on " +
                                                 endpoint_ + "; the request was not sent"};
    }
  }
  if (is_lost_ || is_closing_) return connection_failed(endpoint_ + ": the connection was lost");
  return {};
}

// Of a whole frame: the node would end the connection for a longer one, and with it what others
// have under way.
Status Channel::check_size(std::size_t frame_bytes) const {
  const uint64_t most = std::min(hello_.max_frame_bytes, kMaxFrameBytes);
  if (frame_bytes <= most) return {};
  return {StatusCode::TOO_LARGE, endpoint_ + ": the request has " + std::to_string(frame_bytes) +
                                     " bytes, but the node accepts at most " +
                                     exact_size_text(most)};
}

// The last request, of which nothing has been sent: its frame begins at `begin`.
OnReply Channel::take_back(uint64_t id, std::size_t begin) {
  output_.resize(begin);
  output_.shrink_to_fit();
  return std::move(pending_.take(id)->done);
}

bool Channel::after_submit(std::unique_lock<std::mutex>& lock, const Terms& terms, bool was_empty) {
  const bool is_earliest = terms.deadline < next_expiry_;
  if (is_earliest) next_expiry_ = terms.deadline;
  const bool goes_now = terms.at_once && was_empty && send_some().is_ok() && unsent_bytes() == 0 &&
                        !socket_.link().has_unsent();
  // The channel's own thread looks at the output and the deadlines before it waits again.
  const bool is_callback = std::this_thread::get_id() == thread_.get_id();
  // The woken thread needs the lock first, and may preempt this one.
  lock.unlock();
  if (((was_empty && !goes_now) || is_earliest) && !is_callback) wake();
  return goes_now;
}

// Sends what the socket takes. If it is broken, the channel's thread finds that too.
Status Channel::send_some() {
  while (unsent_bytes() != 0 || socket_.link().has_unsent()) {
    KVHOST_TRY_ASSIGN(const std::size_t sent,
                      socket_.link().send(std::string_view(output_).substr(output_begin_)));
    if (sent == 0) break;
    output_begin_ += sent;
    sent_ += sent;
  }
  if (unsent_bytes() == 0) {
    output_.clear();
    output_begin_ = 0;
    if (output_.capacity() > kKeptBytes) output_ = {};
  } else if (output_begin_ > kKeptBytes) {
    output_.erase(0, output_begin_);
    output_begin_ = 0;
  }
  return {};
}

void Channel::wake() {
  const uint64_t one = 1;
  [[maybe_unused]] const ssize_t written = ::write(wake_.descriptor(), &one, sizeof(one));
}

// ---- a caller that reads

// If the kernel refuses, the connection ends, because its replies could go unnoticed.
bool Channel::watch(const Socket& source, int operation, uint32_t events) {
  epoll_event event{events, {.fd = source.descriptor()}};
  if (::epoll_ctl(events_.descriptor(), operation, source.descriptor(), &event) == 0) return true;
  ::shutdown(socket_.descriptor(), SHUT_RDWR);
  return false;
}

bool Channel::take_over_reading() {
  if (pending_.count() != 1 || is_reading_.exchange(true)) return false;
  watch(socket_, EPOLL_CTL_MOD, 0);
  return true;
}

// Returns nothing unless the next frame is the reply. The channel's thread deals with the rest.
std::optional<tcp::Frame> Channel::await_frame(uint64_t id, TimePoint deadline) {
  while (input_begin_ == 0) {
    if (input_.size() >= tcp::kHeaderBytes) {
      const auto header = tcp::decode_header(input_, kMaxFrameBytes);
      if (!header || header->request_id != id || input_.size() > header->frame_bytes()) break;
      if (input_.size() == header->frame_bytes())
        return tcp::Frame{header->opcode, header->flags, id,
                          std::string_view(input_).substr(tcp::kHeaderBytes)};
    }
    pollfd one{socket_.descriptor(), POLLIN, 0};
    // After an interval the channel's thread takes over, because it may end the wait early.
    const auto patience = std::min<int64_t>(poll_timeout(deadline), silence_.interval().count());
    if (::poll(&one, 1, static_cast<int>(patience)) <= 0) break;
    arrivals_.fetch_add(1, std::memory_order_relaxed);
    if (!socket_.link().receive(input_).is_ok()) {
      ::shutdown(socket_.descriptor(), SHUT_RDWR);
      break;
    }
  }
  return std::nullopt;
}

void Channel::read_own_reply(uint64_t id, TimePoint deadline) noexcept {
  if (const auto frame = await_frame(id, deadline)) {
    std::unique_lock lock(mutex_);
    const std::optional<PendingRequest> request = pending_.take(id);
    const bool is_leaving = !is_usable();
    lock.unlock();
    room_.notify_one();
    if (is_leaving) wake();
    if (request) request->done(*frame);
    input_.clear();
    if (input_.capacity() > kKeptBytes) input_ = {};
  }
  const bool has_input = !input_.empty();
  watch(socket_, EPOLL_CTL_MOD, EPOLLIN);
  is_reading_ = false;
  if (has_input) wake();
}

// ---- the channel's thread

void Channel::run() {
  pthread_setname_np(pthread_self(), "kvhost-client");
  bool goes_on = end_reason_.is_ok() && receive(false);
  while (goes_on) goes_on = wait_for_work();
  // The node may wait for it.
  ::shutdown(socket_.descriptor(), SHUT_RDWR);
  end(end_reason_);
  is_finished_.store(true, std::memory_order_release);
}

bool Channel::wait_for_work() {
  TimePoint until;
  bool has_output = false;
  {
    const std::lock_guard lock(mutex_);
    if (is_closing_) {
      end_reason_ = connection_failed("the client was closed");
      return false;
    }
    if (!is_usable() && pending_.count() == 0) {
      is_lost_ = true;
      end_reason_ = connection_failed(endpoint_ + ": the node asked the client to disconnect");
      return false;
    }
    end_reason_ = send_some().with_context(endpoint_);
    if (!end_reason_.is_ok()) return false;
    has_output = unsent_bytes() != 0 || socket_.link().has_unsent();
    until = next_expiry_;
  }
  const TimePoint wake_at = until == TimePoint::max() ? until : std::min(until, next_tick_);
  room_.notify_all();
  const int timeout_ms = wake_at == TimePoint::max() ? -1 : poll_timeout(wake_at);
  if (!receive(wait_for_events(has_output, timeout_ms))) return false;
  const TimePoint now = std::chrono::steady_clock::now();
  if (now >= until) expire();
  if (now >= next_tick_) {
    next_tick_ = now + silence_.interval();
    check_silence();
  }
  return true;
}

bool Channel::wait_for_events(bool has_output, int timeout_ms) {
  // Callers overwrite the socket's epoll events, so the rare wait to send uses poll() instead.
  if (has_output) {
    std::array<pollfd, 2> either = {
        {{socket_.descriptor(), POLLOUT, 0}, {events_.descriptor(), POLLIN, 0}}};
    ::poll(either.data(), either.size(), std::exchange(timeout_ms, 0));
  }
  std::array<epoll_event, 2> ready;
  const int count = ::epoll_wait(events_.descriptor(), ready.data(), ready.size(), timeout_ms);
  // A pause of the process interrupts the wait. Replies may have arrived, and must not expire.
  if (count < 0) return true;
  return std::any_of(ready.begin(), ready.begin() + count,
                     [this](const epoll_event& one) { return one.data.fd != wake_.descriptor(); });
}

// A caller may have left frames behind, even if the socket has nothing.
bool Channel::receive(bool is_readable) {
  if (is_reading_.exchange(true)) return true;
  bool goes_on = cut_frames();
  if (goes_on && is_readable) {
    arrivals_.fetch_add(1, std::memory_order_relaxed);
    end_reason_ = socket_.link().receive(input_).with_context(endpoint_);
    goes_on = end_reason_.is_ok() && cut_frames();
  }
  is_reading_ = !goes_on;
  return goes_on;
}

bool Channel::cut_frames() {
  for (;;) {
    const std::string_view bytes = std::string_view(input_).substr(input_begin_);
    if (bytes.size() < tcp::kHeaderBytes) break;
    const auto header = tcp::decode_header(bytes, kMaxFrameBytes);
    if (!header) {
      end_reason_ = connection_failed(endpoint_ + ": " + header.error().message());
      return false;
    }
    if (bytes.size() < header->frame_bytes()) break;
    input_begin_ += header->frame_bytes();
    handle({header->opcode, header->flags, header->request_id,
            bytes.substr(tcp::kHeaderBytes, header->payload_bytes())});
    if (!end_reason_.is_ok()) return false;
  }
  if (input_begin_ == input_.size()) {
    input_.clear();
    input_begin_ = 0;
    if (input_.capacity() > kKeptBytes) input_ = {};
  } else if (input_begin_ > kKeptBytes || input_begin_ > input_.size() / 2) {
    input_.erase(0, input_begin_);
    input_begin_ = 0;
  }
  return true;
}

void Channel::handle(const tcp::Frame& frame) {
  if (frame.opcode == (static_cast<uint16_t>(tcp::Opcode::kGoaway) | tcp::kReplyBit)) {
    is_usable_.store(false, std::memory_order_release);
    return;
  }
  if (frame.opcode == (static_cast<uint16_t>(tcp::Opcode::kConnectionError) | tcp::kReplyBit)) {
    end_reason_ = tcp::decode_error(frame).status.with_context(endpoint_);
    return;
  }
  std::optional<PendingRequest> request;
  bool was_full = false;
  {
    const std::lock_guard lock(mutex_);
    was_full = pending_.count() >= max_in_flight_;
    request = pending_.take(frame.request_id);
    if (request) is_calling_back_.store(true, std::memory_order_relaxed);
  }
  if (was_full) room_.notify_one();
  if (!request) return;
  if (frame.is_error()) note_refusal(*request, frame);
  request->done(frame);
  request.reset();
  is_calling_back_.store(false, std::memory_order_release);
}

void Channel::expire() {
  std::vector<PendingRequest> expired;
  uint64_t sent = 0;
  {
    const std::lock_guard lock(mutex_);
    expired = pending_.take_expired(std::chrono::steady_clock::now());
    for (const PendingRequest& request : expired) note_expiry(request);
    is_calling_back_.store(!expired.empty(), std::memory_order_relaxed);
    next_expiry_ = pending_.earliest_deadline();
    sent = sent_ + unsent_bytes();  // what waits to be sent may still take effect
  }
  room_.notify_all();
  const Status why(StatusCode::DEADLINE_EXCEEDED, endpoint_ + ": timed out waiting for a response");
  for (auto& request : expired) request.done(without_reply(request, why, sent));
  expired.clear();
  is_calling_back_.store(false, std::memory_order_release);
}

void Channel::end(const Status& why) {
  is_usable_.store(false, std::memory_order_release);
  std::vector<PendingRequest> lost;
  uint64_t sent = 0;
  {
    const std::lock_guard lock(mutex_);
    is_lost_ = true;
    lost = pending_.take_all();
    sent = sent_;
  }
  room_.notify_all();
  for (auto& request : lost) request.done(without_reply(request, why, sent));
}

Status Channel::without_reply(const PendingRequest& request, const Status& why,
                              uint64_t sent) const {
  if (!request.is_write || request.stream_position >= sent) return why;
  return {StatusCode::OUTCOME_UNKNOWN, "the write was sent, but " + why.message()};
}

}  // namespace kvhost::client
