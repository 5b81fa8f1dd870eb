#include "listener.hpp"

#include <fcntl.h>

#include <algorithm>
#include <future>
#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::net {
namespace {

constexpr uint64_t kAcceptPauseNs = 100'000'000;

// The transport may have been built when the struct had fewer members.
template <typename Struct>
Struct sized_copy(const Struct* given) {
  return given == nullptr ? Struct{} : detail::strided(given, given->size, 0);
}

std::vector<std::unique_ptr<Loop>> make_loops(Endpoint& endpoint, const kvh_net_listen& request) {
  const uint32_t share = std::max(endpoint.tenant.threads, 1U);
  std::vector<std::unique_ptr<Loop>> loops(
      request.max_threads == 0 ? share : std::min(share, request.max_threads));
  endpoint.loops = loops.size();
  for (auto& loop : loops) loop = std::make_unique<Loop>(endpoint, sized_copy(request.limits));
  return loops;
}

}  // namespace

Listener::Listener(Tenant& tenant, const kvh_net_listen& request)
    : tenant_(tenant),
      endpoint_{tenant,
                sized_copy(request.handler),
                request.self,
                std::string(detail::to_view(request.protocols)),
                (request.flags & KVH_NET_LISTEN_FORWARDED_FOR) != 0,
                sized_copy(request.limits).max_connections},
      loops_(make_loops(endpoint_, request)),
      acceptor_(loops_[0]->context()),
      pause_(loops_[0]->context()),
      drain_deadline_(loops_[0]->context()) {
  tenant_.listeners.push_back(this);
}

Listener::~Listener() {
  stop();
  std::erase(tenant_.listeners, this);
}

Result<ListeningSocket> Listener::open_socket() const {
  for (const Tenant* const predecessor : tenant_.predecessors) {
    for (const Listener* const old : predecessor->listeners) {
      if (old->descriptor_ < 0 || old->requested_address_ != requested_address_) continue;
      ScopedFd shared(::fcntl(old->descriptor_, F_DUPFD_CLOEXEC, 0));
      if (shared.is_open()) return ListeningSocket{std::move(shared), old->address_, old->is_v6_};
    }
  }
  return listen_on(requested_address_);
}

Result<std::string> Listener::listen(const std::string& address) {
  const kvh_net_handler& handler = endpoint_.handler;
  if (handler.opened == nullptr || handler.received == nullptr || handler.closed == nullptr) {
    return Status(StatusCode::PLUGIN_ERROR,
                  "a network handler must implement opened, received and closed");
  }
  requested_address_ = address;
  KVHOST_TRY_ASSIGN(ListeningSocket listening, open_socket());
  acceptor_.assign(listening.is_v6 ? boost::asio::ip::tcp::v6() : boost::asio::ip::tcp::v4(),
                   listening.fd.get());
  descriptor_ = listening.fd.release();
  is_v6_ = listening.is_v6;
  for (const auto& loop : loops_) KVHOST_TRY(loop->create_state());
  address_ = listening.address;
  return address_;
}

void Listener::begin_accepting() {
  loops_[0]->run([this] { accept(); });
}

void Listener::close_acceptor_then(std::function<void()> next) {
  // A client may have been accepted already. Its handler runs before the second of these.
  loops_[0]->run([this, next = std::move(next)]() mutable {
    close_acceptor();
    loops_[0]->run(std::move(next));
  });
}

void Listener::stop_accepting() {
  descriptor_ = -1;
  close_acceptor_then([hold = hold_handle()] {});
}

std::shared_ptr<void> Listener::hold_handle() {
  ++endpoint_.handles;
  return {nullptr, [this](void* /*nothing*/) { --endpoint_.handles; }};
}

void Listener::abort_connections() {
  for (const auto& loop : loops_) loop->run([&loop] { loop->abort_connections(); });
}

void Listener::close_unadmitted() {
  for (const auto& loop : loops_) loop->run([&loop] { loop->close_unadmitted(); });
}

void Listener::start() {
  // The first call probes the kernel, which may block and so must not happen on an I/O thread.
  if (!is_tcp_inq_reliable()) tenant_.log.debug("without TCP_INQ, a request takes two reads");
  if (tenant_.predecessors.empty()) accept();
  for (; started_ < loops_.size(); ++started_) loops_[started_]->start(started_);
  endpoint_.tenant.log.info("listening on " + address_ +
                            (endpoint_.tenant.uses_tls ? " with TLS" : ""));
}

void Listener::accept() {
  if (!acceptor_.is_open()) return;
  Loop& loop = *loops_[next_loop_++ % loops_.size()];
  acceptor_.async_accept(loop.context(), [this, &loop](error_code failure, Socket socket) {
    // A client that was accepted just before the acceptor closed is served too.
    if (!failure) {
      is_failing_ = false;
      accept();
      return loop.run([&loop, hold = hold_handle(), socket = std::move(socket)]() mutable {
        loop.adopt(std::move(socket));
      });
    }
    if (!acceptor_.is_open()) return;
    // The process is probably out of descriptors, and other connections must close first.
    pause_.set(steady_ns() + kAcceptPauseNs, [this] { accept(); });
    if (std::exchange(is_failing_, true)) return;
    endpoint_.tenant.log.warning("cannot accept a connection on " + address_ + ": " +
                                 failure.message() + "; retrying every 100 ms");
  });
}

void Listener::set_limits(const kvh_net_limits& given) {
  const kvh_net_limits limits = sized_copy(&given);
  endpoint_.max_connections = limits.max_connections;
  for (const auto& loop : loops_) loop->run([&loop, limits] { loop->set_limits(limits); });
}

void Listener::close_acceptor() {
  error_code ignored;
  acceptor_.close(ignored);
}

void Listener::drain(uint64_t deadline_ns, kvh_done done) {
  descriptor_ = -1;
  drained_ = done;
  is_drain_open_ = true;
  if (started_ == 0) return finish_drain();
  draining_loops_ = loops_.size();
  // It is ready when the last loop has dropped its copy of the promise.
  auto begun = std::make_shared<std::promise<void>>();
  const std::future<void> all_begun = begun->get_future();
  close_acceptor_then([this, deadline_ns, begun = std::move(begun)] {
    if (deadline_ns != 0) drain_deadline_.set(deadline_ns, [this] { finish_drain(); });
    for (const auto& loop : loops_) {
      loop->run([this, &loop, begun] {
        loop->drain([this] {
          if (draining_loops_.fetch_sub(1) == 1) finish_drain();
        });
      });
    }
  });
  // A request that arrives after this call must find its connection draining.
  all_begun.wait_for(std::chrono::seconds(1));
}

void Listener::finish_drain() {
  if (is_drain_open_.exchange(false)) drained_.fn(drained_.ctx, KVH_OK, nullptr);
}

void Listener::stop() {
  descriptor_ = -1;
  if (std::exchange(started_, 0) != 0) {
    close_acceptor_then([this] {
      for (const auto& loop : loops_) loop->run([&loop] { loop->stop(); });
    });
    for (const auto& loop : loops_) loop->join();
    KVHOST_INVARIANT(handles() == 0, "a listener has stopped before every connection was released");
  }
  close_acceptor();
  finish_drain();
}

}  // namespace kvhost::net
