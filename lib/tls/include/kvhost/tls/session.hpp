// The TLS state of one connection, without a socket. The caller passes received bytes to feed(),
// and sends output() after every other call, including one that has failed.
//
// Threads:   one at a time.
// Errors:    CONNECTION_FAILED with the cause. The session is unusable afterwards.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "kvhost/tls/context.hpp"
#include "kvhost/tls/verification.hpp"

struct ssl_st;

namespace kvhost::tls {

class Session {
 public:
  // The server's side.
  explicit Session(const Context& context);
  // The client's side. The server's certificate must name `host`, a DNS name or an IP address.
  Session(const Context& context, const std::string& host);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // On the server's side, before the handshake. Of the application protocols (ALPN) in `protocols`,
  // which commas separate, it picks the first that the client offers. It must outlive the session.
  void offer_protocols(const std::string& protocols);

  void feed(std::string_view ciphertext);
  // Returns false while it needs more input.
  Result<bool> handshake();
  // Returns the number of bytes decrypted. If they fill `into`, more may be ready.
  Result<std::size_t> decrypt(std::span<char> into);
  // Whether the peer has announced the end of its output.
  bool is_at_end() const { return is_at_end_; }
  Status encrypt(std::string_view plaintext);
  // Announces the end of this side's output.
  void end_output();

  std::string_view output() const { return output_.view(); }
  void consume_output(std::size_t count) { output_.consume(count); }

  // The common name of the peer's verified certificate. Empty unless it has exactly one.
  std::string peer_name() const;
  // On the server's side, after the handshake.
  ClientChain client_chain() const;
  // Whether the handshake has failed because this side did not accept the other's certificate.
  bool has_rejected_peer() const;

  struct Buffer {
    std::string bytes;
    std::size_t begin = 0;

    std::string_view view() const { return std::string_view(bytes).substr(begin); }
    void consume(std::size_t count);
  };

 private:
  Status failure();

  Buffer input_;
  Buffer output_;
  ssl_st* ssl_;
  bool is_at_end_ = false;
};

}  // namespace kvhost::tls
