// How a connection from a trusted proxy learns its client's address.
#include <sys/socket.h>

#include <array>
#include <cerrno>

#include "connection.hpp"
#include "proxy_header.hpp"

namespace kvhost::net {

bool Connection::expects_proxy_header() const {
  const Endpoint& endpoint = loop_.endpoint();
  return !endpoint.takes_forwarded_for && endpoint.tenant.proxies.contains(peer_);
}

// The bytes after the header belong to TLS or to the transport, so they stay in the socket.
void Connection::read_proxy_header(std::string header) {
  if (phase_ != Phase::kHandshake || is_aborted_) return;
  touch();
  std::array<char, kMaxProxyHeaderBytes> bytes;
  const ssize_t count = ::recv(stream_.descriptor(), bytes.data(), bytes.size(), MSG_PEEK);
  if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR)) return abort();
  const std::size_t known = header.size();
  if (count > 0) header.append(bytes.data(), static_cast<std::size_t>(count));
  const Result<ProxyHeader> parsed = parse_proxy_header(header);
  if (!parsed) {
    loop_.log_handshake_failure(peer_, parsed.error().message());
    return abort();
  }
  const std::size_t used = (parsed->length == 0 ? header.size() : parsed->length) - known;
  if (used != 0 &&
      ::recv(stream_.descriptor(), bytes.data(), used, 0) != static_cast<ssize_t>(used)) {
    return abort();
  }
  if (parsed->length == 0) {
    return stream_.wait_readable(
        [self = shared_from_this(), header = std::move(header)](error_code /*failure*/) {
          self->contain([&] { self->read_proxy_header(header); });
        });
  }
  if (!parsed->client.empty()) peer_ = client_behind(peer_, parsed->client);
  stream_.note_readable(/*has_failed=*/false);
  begin_protocol();
}

// The connection stays open, because a transport may parse the header itself.
void Connection::warn_of_stray_proxy_header() {
  const Result<ProxyHeader> parsed = parse_proxy_header(input_.view());
  if (!parsed || parsed->length == 0) return;
  loop_.log_handshake_failure(
      peer_, loop_.endpoint().takes_forwarded_for
                 ? "it has sent a header of the PROXY protocol, although forwarded_for is set"
                 : "it has sent a header of the PROXY protocol, but trusted_proxies does not list "
                   "its address");
}

Result<std::string> Connection::forwarded_client(std::string_view forwarded_for) const {
  const Endpoint& endpoint = loop_.endpoint();
  if (!endpoint.takes_forwarded_for) return peer_;
  return endpoint.tenant.proxies.client_of(peer_, forwarded_for);
}

}  // namespace kvhost::net
