#include "net/listener.hpp"

#include <boost/asio/post.hpp>
#include <exception>

#include "kvhost/listen.hpp"

namespace kvhost::http {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using Error = boost::system::error_code;

// Refused clients that are being told so, at most.
constexpr std::size_t kMaxRefusals = 64;
constexpr auto kPauseWithoutDescriptors = std::chrono::milliseconds(100);

}  // namespace

Listener::Listener(std::vector<EventLoop*> loops, std::shared_ptr<ConnectionCount> count,
                   std::size_t max_connections, Log log)
    : loops_(std::move(loops)),
      count_(std::move(count)),
      max_connections_(max_connections),
      log_(log),
      acceptor_(loops_.front()->context()),
      pause_(loops_.front()->context()) {}

Status Listener::open(const std::string& address) {
  KVHOST_TRY_ASSIGN(ListeningSocket listening, listen_on(address));
  acceptor_.assign(listening.is_v6 ? tcp::v6() : tcp::v4(), listening.fd.release());
  address_ = listening.address;
  return {};
}

void Listener::start() { accept(); }

void Listener::close(std::function<void()> closed) {
  asio::post(loops_.front()->context(), [self = shared_from_this(), closed = std::move(closed)] {
    Error ignored;
    self->acceptor_.close(ignored);
    self->pause_.cancel();
    if (closed) closed();
  });
}

void Listener::accept() {
  auto& loop = *loops_[next_loop_];
  acceptor_.async_accept(loop.context(),
                         [self = shared_from_this()](Error error, tcp::socket socket) {
                           self->on_accept(error, std::move(socket));
                         });
}

void Listener::on_accept(Error error, tcp::socket socket) {
  if (error == asio::error::operation_aborted || !acceptor_.is_open()) return;
  if (!error) {
    try {
      hand_over(std::move(socket));
    } catch (const std::exception&) {
      log_.warning("closed a new connection: out of memory");
    }
    return accept();
  }
  log_.warning("cannot accept a connection on " + address_ + ": " + error.message() +
               "; trying again in 100 ms");
  pause_.expires_after(kPauseWithoutDescriptors);
  pause_.async_wait([self = shared_from_this()](Error stopped) {
    if (!stopped && self->acceptor_.is_open()) self->accept();
  });
}

void Listener::hand_over(tcp::socket socket) {
  const std::string peer = peer_address(socket.native_handle());
  if (peer.empty()) return;  // gone already
  const std::size_t open = count_->value();
  if (open >= max_connections_ + kMaxRefusals) return;
  auto& loop = *loops_[next_loop_];
  next_loop_ = (next_loop_ + 1) % loops_.size();
  loop.adopt(std::move(socket), peer, count_->lease(), open >= max_connections_);
}

}  // namespace kvhost::http
