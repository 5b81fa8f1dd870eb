// The part of a connection's life before its client has logged in: the TLS handshake, the deadline
// and the limit on such connections.
#include <utility>

#include "connection.hpp"
#include "kvhost/listen.hpp"

namespace kvhost::net {

void Connection::open() {
  contain([&] {
    touch();
    if (peer_.empty()) return abort();  // the client has already reset the connection
    stream_.watch(*this);
    const Tenant& tenant = loop_.endpoint().tenant;
    const bool is_proxied = expects_proxy_header();
    if (!tenant.uses_tls && !tenant.requires_login && !is_proxied) return hand_to_transport({});
    login_deadline_ns_ = loop_.now_ns() + tenant.admission.timeout_ns;
    pending_login_ = loop_.add_pending_login(*this);
    phase_ = Phase::kHandshake;
    is_proxied ? read_proxy_header({}) : begin_protocol();
  });
}

void Connection::begin_protocol() {
  const Tenant& tenant = loop_.endpoint().tenant;
  if (tenant.uses_tls) return continue_handshake();
  if (!tenant.requires_login) leave_pending_logins();
  hand_to_transport({});
}

void Connection::continue_handshake() {
  if (phase_ != Phase::kHandshake || is_aborted_) return;
  touch();
  const Tenant& tenant = loop_.endpoint().tenant;
  const Result<Stream::Handshake> step =
      stream_.handshake(tenant.admission.tls(), loop_.endpoint().protocols);
  if (!step) {
    loop_.report_handshake_failure(peer_, step.error().message());
    if (stream_.session().has_rejected_peer()) {
      tenant.admission.report_rejection(tenant.name, peer_, step.error().message());
    }
    // The client should get to read the alert that explains the failure.
    stream_.give_up_tls();
    phase_ = Phase::kFlushing;
    return;
  }
  const auto again = [self = shared_from_this()](error_code /*failure*/) {
    self->contain([&] { self->continue_handshake(); });
  };
  switch (*step) {
    case Stream::Handshake::kNeedsInput:
      return stream_.wait_readable(again);
    case Stream::Handshake::kNeedsRoom:
      return stream_.wait_writable(again);
    case Stream::Handshake::kAbandoned:
      return abort();
    case Stream::Handshake::kPlainText:
      loop_.report_handshake_failure(peer_, "the client does not use TLS");
      return hand_to_transport("this port requires TLS, but the client sent plain text");
    case Stream::Handshake::kDone:
      certificate_name_ = stream_.session().peer_name();
      client_chain_ = stream_.session().client_chain();
      // The authorities may have changed during the handshake.
      if (!is_admitted()) return abort();
      if (!tenant.requires_login) leave_pending_logins();
      return hand_to_transport({});
  }
}

void Connection::hand_to_transport(std::string_view refusal) {
  phase_ = Phase::kOpen;
  read_ns_ = written_ns_ = consumed_ns_ = loop_.now_ns();
  const std::string local = local_address(stream_.descriptor());
  Endpoint& endpoint = loop_.endpoint();
  if (refusal.empty()) {
    const uint64_t most = endpoint.max_connections;
    is_counted_ = endpoint.connections.fetch_add(1) < most || most == 0;
    if (is_counted_) {
      loop_.note_served(1);
      endpoint.tenant.metrics.connections.add(1);
      endpoint.tenant.metrics.accepted.add();
    } else {
      endpoint.connections.fetch_sub(1);
      endpoint.tenant.metrics.refused.add();
    }
  }
  const kvh_net_peer peer{sizeof(peer),
                          is_counted_ ? 0U : 1U,
                          detail::to_bytes(peer_),
                          detail::to_bytes(local),
                          stream_.descriptor(),
                          0,
                          detail::to_bytes(refusal)};
  state_ = handler()->opened(endpoint.self, loop_.state(), this, &peer);
  is_released_ = state_ == nullptr;
  if (state_ == nullptr) abort();
  if (!is_counted_) close();
}

void Connection::leave_pending_logins() {
  login_deadline_ns_ = kNever;
  if (pending_login_) loop_.remove_pending_login(*std::exchange(pending_login_, std::nullopt));
}

void Connection::give_up_login() {
  leave_pending_logins();
  touch();
  if (has_logged_in_) return;
  loop_.endpoint().tenant.metrics.login_timeouts.add();
  phase_ == Phase::kHandshake ? abort() : report_limit(KVH_NET_LOGIN_TIMEOUT);
}

// The flag takes effect immediately, and the loop catches up later.
void Connection::note_login() {
  if (has_logged_in_.exchange(true)) return;
  loop_.run([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->leave_pending_logins();
  });
}

bool Connection::is_admitted() const {
  const Tenant& tenant = loop_.endpoint().tenant;
  return !tenant.uses_tls || tls::admits(tenant.admission.tls(), client_chain_);
}

void Connection::close_unless_admitted() {
  contain([&] {
    if (!is_open() || is_admitted()) return;
    touch();
    report_limit(KVH_NET_LOGIN_ENDED);
  });
}

void Connection::end_login() {
  loop_.run([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr || !self->is_open()) return;
    self->touch();
    self->contain([&] { self->report_limit(KVH_NET_LOGIN_ENDED); });
  });
}

}  // namespace kvhost::net
