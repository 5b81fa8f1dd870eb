#include "node/mesh.hpp"

#include <netinet/tcp.h>

#include <algorithm>
#include <utility>

#include "kvhost/listen.hpp"
#include "node/connector.hpp"

namespace kvhost::leader_follower {

namespace asio = boost::asio;
using boost::system::error_code;
using tcp = asio::ip::tcp;

namespace {

constexpr std::chrono::milliseconds kFirstPause{20};
constexpr std::chrono::milliseconds kLongestPause{1000};
constexpr std::chrono::milliseconds kConnectTimeout{3000};
constexpr std::chrono::milliseconds kAcceptPause{100};
// Connections that have not said who they are, beside one link per peer.
constexpr std::size_t kMostLinks = 256;
// Nothing can overtake what the kernel has accepted, and by default it accepts megabytes. This
// limit does not apply to the bytes in flight.
constexpr int kUnsentBytes = 128 << 10;

}  // namespace

Mesh::Mesh(asio::io_context& loop, MeshSettings settings, Log log, Callbacks callbacks)
    : loop_(loop),
      settings_(std::move(settings)),
      log_(log),
      callbacks_(std::move(callbacks)),
      acceptor_(loop),
      accept_pause_(loop) {
  if (settings_.only_from) filter_.emplace(loop, *settings_.only_from);
}

Status Mesh::listen() {
  KVHOST_TRY_ASSIGN(ListeningSocket listening, listen_on(settings_.listen));
  acceptor_.assign(listening.is_v6 ? tcp::v6() : tcp::v4(), listening.fd.release());
  address_ = listening.address;
  return {};
}

void Mesh::start() { accept(); }

void Mesh::accept() {
  acceptor_.async_accept([this](error_code failure, tcp::socket socket) {
    if (is_closed_) return;
    if (!failure && all_.size() < kMostLinks) {
      const std::string peer = peer_address(socket.native_handle());
      const auto source = socket.remote_endpoint(failure).address();
      if (!filter_ || filter_->admits(source)) {
        adopt(std::move(socket), false, peer, "");
      } else if (!failure) {
        say_once("protected mode", "refused a connection from " + source.to_string(),
                 "without TLS, the replication port accepts only the addresses of known peers");
      }
      return accept();
    }
    accept_pause_.expires_after(kAcceptPause);
    accept_pause_.async_wait([this](error_code stopped) {
      if (!stopped && !is_closed_) accept();
    });
  });
}

// ---- dialing

void Mesh::set_targets(const std::vector<Member>& targets) {
  if (filter_) filter_->set_members(targets);
  std::set<std::string> wanted;
  for (const Member& member : targets) {
    if (member.id == settings_.node_id) continue;
    wanted.insert(member.id);
    Dialer& dialer = dialers_[member.id];
    dialer.member = member;
    if (dialer.timer) continue;
    dialer.timer = std::make_unique<asio::steady_timer>(loop_);
    dialer.resolver = std::make_unique<tcp::resolver>(loop_);
    settings_.dials_all || member.id > settings_.node_id ? dial(member.id) : dial_later(member.id);
  }
  for (auto at = dialers_.begin(); at != dialers_.end();) {
    if (wanted.contains(at->first)) {
      ++at;
    } else {
      at->second.timer->cancel();
      at = dialers_.erase(at);
    }
  }
}

void Mesh::dial_later(const std::string& id) {
  const auto at = dialers_.find(id);
  if (at == dialers_.end() || is_closed_) return;
  Dialer& dialer = at->second;
  dialer.timer->expires_after(id > settings_.node_id ? dialer.pause : kLongestPause);
  dialer.pause = std::min(dialer.pause * 2, kLongestPause);
  dialer.timer->async_wait([this, id](error_code stopped) {
    if (!stopped && !is_closed_) dial(id);
  });
}

void Mesh::dial(const std::string& id) {
  const auto at = dialers_.find(id);
  if (at == dialers_.end() || at->second.is_dialing || links_.contains(node_key(id))) return;
  Dialer& dialer = at->second;
  const std::string text = dialer.member.address;
  const auto address = Address::parse(text);
  if (!address) {
    say_once(id, "cannot reach " + id, address.error().message());
    return dial_later(id);
  }
  dialer.is_dialing = true;
  const auto attempted = static_cast<Nanos>(std::chrono::steady_clock::now().time_since_epoch() /
                                            std::chrono::nanoseconds(1));
  const auto fail = [this, id, text, attempted](const std::string& words) {
    if (is_closed_) return;
    if (const auto mine = dialers_.find(id); mine != dialers_.end())
      mine->second.is_dialing = false;
    say_once(id, "cannot reach " + id + " at " + text, words);
    callbacks_.on_unreachable(node_key(id), attempted);
    dial_later(id);
  };
  if (id < settings_.node_id && (address->host == "0.0.0.0" || address->host == "::")) {
    return fail("the address has no host");
  }
  dialer.resolver->async_resolve(
      address->host.empty() ? "127.0.0.1" : address->host, std::to_string(address->port),
      [this, id, text, fail](error_code failure, const tcp::resolver::results_type& found) {
        if (is_closed_) return;
        if (failure || found.empty()) return fail(failure.message());
        // A name may have several addresses, and the node listen on one of them.
        connect_to_any(loop_, found, kConnectTimeout,
                       [this, id, text, fail](error_code refused, tcp::socket socket) {
                         if (is_closed_) return;
                         if (refused) return fail(refused.message());
                         if (dialers_.contains(id)) adopt(std::move(socket), true, text, id);
                       });
      });
}

// ---- links

void Mesh::adopt(tcp::socket socket, bool is_client, const std::string& address,
                 const std::string& expected_id) {
  error_code ignored;
  socket.set_option(tcp::no_delay(true), ignored);
  ::setsockopt(socket.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytes,
               sizeof(kUnsentBytes));
  Link::Callbacks callbacks;
  callbacks.own_hello = callbacks_.own_hello;
  callbacks.on_report = callbacks_.on_report;
  callbacks.on_hello = [this, expected_id](Link& link, const Hello& hello) {
    return judge(link, hello, expected_id);
  };
  callbacks.on_up = [this](Link& link) {
    const NodeKey key = link.key();
    const auto older = links_.find(key);
    if (older != links_.end()) {
      const auto replaced = older->second;
      // When both sides dial concurrently, both keep the connection that the smaller id opened.
      const bool is_smaller = settings_.node_id < link.hello().peer.id;
      if (replaced->is_client() == is_smaller && link.is_client() != is_smaller) {
        return link.close({StatusCode::CANCELLED, "the nodes are already connected"});
      }
      replaced->close({StatusCode::CONNECTION_FAILED, "the peer opened a new connection"});
    }
    links_[key] = link.shared_from_this();
    said_.erase(link.hello().peer.id);
    if (const auto dialer = dialers_.find(link.hello().peer.id); dialer != dialers_.end()) {
      dialer->second.pause = kFirstPause;
    }
    callbacks_.on_up(link.hello().peer);
  };
  callbacks.on_message = [this](Link& link, Message message) {
    callbacks_.on_message(link.key(), std::move(message));
  };
  callbacks.on_closed = [this, expected_id](Link& link, const Status& why) {
    closed(link, why, expected_id);
  };
  auto stream = settings_.tls ? tls_stream(std::move(socket), settings_.tls)
                              : plain_stream(std::move(socket));
  auto link = std::make_shared<Link>(loop_, std::move(stream), is_client, settings_.link,
                                     std::move(callbacks), address);
  all_.insert(link);
  link->open();
}

Status Mesh::judge(Link& link, const Hello& hello, const std::string& expected_id) {
  const Status identity = link.stream().check_identity(hello.peer.id);
  if (identity.is_ok() && !hello.peer.id.empty()) callbacks_.on_greeting(hello);
  KVHOST_TRY(hello.check(callbacks_.own_hello()));
  if (!expected_id.empty() && hello.peer.id != expected_id) {
    const Status wrong(StatusCode::CONFLICT, "at " + link.address() + " expected node \"" +
                                                 expected_id + "\", found \"" + hello.peer.id +
                                                 "\"");
    callbacks_.on_wrong_node(node_key(expected_id), wrong);
    return hello.peer.id == settings_.node_id ? callbacks_.admit(hello, false) : wrong;
  }
  KVHOST_TRY(identity);
  return callbacks_.admit(hello, !expected_id.empty());
}

void Mesh::closed(Link& link, const Status& why, const std::string& expected_id) {
  const auto self = link.shared_from_this();
  all_.erase(self);
  if (is_closed_) return;
  const auto up = links_.find(link.key());
  const bool was_up = link.is_up() && up != links_.end() && up->second == self;
  if (was_up) {
    links_.erase(up);
    callbacks_.on_down(link.key());
  }
  const std::string id = !expected_id.empty()            ? expected_id
                         : !link.hello().peer.id.empty() ? link.hello().peer.id
                                                         : link.address();
  if (const auto dialer = dialers_.find(id); dialer != dialers_.end() && !expected_id.empty()) {
    dialer->second.is_dialing = false;
  }
  if (was_up) {
    log_.info("connection to " + id + " closed: " + why.message());
    if (dialers_.contains(id)) dial_later(id);
    return;
  }
  if (why.code() == StatusCode::CANCELLED) return;
  // The port of whoever connects is another one each time, and would make the words new.
  const bool is_accepted = expected_id.empty();
  const bool is_stranger = link.hello().peer.id.empty() && is_accepted;
  const std::string place =
      is_accepted ? link.address().substr(0, link.address().rfind(':')) : link.address();
  say_once(is_stranger ? "strangers" : id,
           (is_stranger ? "a connection to the replication port" : "connection to " + id) + " at " +
               place,
           why.message());
  if (dialers_.contains(id)) dial_later(id);
}

void Mesh::say_once(const std::string& about, const std::string& where, const std::string& cause) {
  Problem& last = said_[about];
  if (last.cause == cause) return;
  last = {where, cause};
  log_.warning(problem_of(about));
}

std::string Mesh::problem_of(const std::string& id) const {
  const auto at = said_.find(id);
  return at == said_.end() ? "" : at->second.where + ": " + at->second.cause;
}

uint64_t Mesh::queued_bytes(NodeKey peer) const {
  const auto at = links_.find(peer);
  return at == links_.end() ? 0 : at->second->queued_bytes();
}

void Mesh::send(NodeKey to, const Message& message) {
  const auto at = links_.find(to);
  if (at == links_.end()) return;
  const auto link = at->second;
  link->send(message);
}

void Mesh::drop(NodeKey peer, const Status& why) {
  const auto at = links_.find(peer);
  if (at == links_.end()) return;
  const auto link = at->second;
  link->close(why);
}

void Mesh::drop_all(const Status& why) {
  const auto links = all_;
  for (const auto& link : links) link->close(why);
}

void Mesh::close() {
  is_closed_ = true;
  error_code ignored;
  acceptor_.close(ignored);
  accept_pause_.cancel();
  if (filter_) filter_->close();
  for (auto& [id, dialer] : dialers_) {
    dialer.timer->cancel();
    dialer.resolver->cancel();
  }
  const auto links = all_;
  for (const auto& link : links) link->close({StatusCode::DRAINING, "this node is shutting down"});
  links_.clear();
}

}  // namespace kvhost::leader_follower
