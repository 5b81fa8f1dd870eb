#include "kvhost/tls/session.hpp"

#include <new>

#include "openssl.hpp"

namespace kvhost::tls {
namespace {

constexpr std::size_t kKeptBytes = 32 << 10;

Session::Buffer& buffer_of(BIO* bio) { return *static_cast<Session::Buffer*>(BIO_get_data(bio)); }

int read_buffer(BIO* bio, char* into, std::size_t capacity, std::size_t* count) {
  BIO_clear_retry_flags(bio);
  *count = buffer_of(bio).view().copy(into, capacity);
  buffer_of(bio).consume(*count);
  if (*count == 0) BIO_set_retry_read(bio);
  return *count == 0 ? 0 : 1;
}

int write_buffer(BIO* bio, const char* bytes, std::size_t size, std::size_t* count) {
  try {
    buffer_of(bio).bytes.append(bytes, size);
  } catch (const std::bad_alloc&) {
    return 0;
  }
  *count = size;
  return 1;
}

// OpenSSL's own memory BIO never shrinks, and clears its whole capacity when it is emptied.
BIO* buffer_bio(Session::Buffer& buffer) {
  static const BIO_METHOD* const kMethod = [] {
    BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "buffer");
    if (method == nullptr) throw std::bad_alloc();
    BIO_meth_set_read_ex(method, &read_buffer);
    BIO_meth_set_write_ex(method, &write_buffer);
    BIO_meth_set_ctrl(method, [](BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
      return command == BIO_CTRL_FLUSH ? 1L : 0L;
    });
    return method;
  }();
  BIO* const bio = BIO_new(kMethod);
  if (bio == nullptr) throw std::bad_alloc();
  BIO_set_data(bio, &buffer);
  BIO_set_init(bio, 1);
  return bio;
}

SSL* make_ssl(const Context& context, Session::Buffer& input, Session::Buffer& output) {
  Owned<BIO> reader(buffer_bio(input));
  Owned<BIO> writer(buffer_bio(output));
  SSL* const ssl = SSL_new(context.get());
  if (ssl == nullptr) throw std::bad_alloc();
  SSL_set_bio(ssl, reader.release(), writer.release());
  return ssl;
}

const char* reason_of(int openssl_reason) {
  switch (openssl_reason) {
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return KVH_REASON_CERTIFICATE_REQUIRED;
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return KVH_REASON_CERTIFICATE_REJECTED;
    default:
      return KVH_REASON_TLS_FAILED;
  }
}

}  // namespace

void Session::Buffer::consume(std::size_t count) {
  begin += count;
  if (begin < bytes.size()) return;
  begin = 0;
  bytes.clear();
  if (bytes.capacity() > kKeptBytes) bytes.shrink_to_fit();
}

Session::Session(const Context& context) : ssl_(make_ssl(context, input_, output_)) {
  SSL_set_accept_state(ssl_);
}

Session::Session(const Context& context, const std::string& host)
    : ssl_(make_ssl(context, input_, output_)) {
  SSL_set_connect_state(ssl_);
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_), host.c_str()) == 1) return;
  std::string name = host;
  SSL_ctrl(ssl_, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
  // A name that cannot be checked must not be accepted.
  if (host.empty() || SSL_set1_host(ssl_, host.c_str()) != 1) SSL_set1_host(ssl_, "invalid");
}

Session::~Session() { SSL_free(ssl_); }

// The context's callback reads them, so they stay with the listener when certificates are reloaded.
void Session::offer_protocols(const std::string& protocols) {
  if (SSL_set_ex_data(ssl_, 0, const_cast<char*>(protocols.c_str())) != 1) throw std::bad_alloc();
}

void Session::feed(std::string_view ciphertext) { input_.bytes.append(ciphertext); }

Status Session::failure() {
  const int reason = ERR_GET_REASON(ERR_peek_error());
  std::string text = take_error();
  const long verified = SSL_get_verify_result(ssl_);
  if (verified != X509_V_OK) {
    text = std::string(SSL_is_server(ssl_) == 1 ? "the client's" : "the node's") +
           " certificate was rejected: " + X509_verify_cert_error_string(verified);
  } else if (reason == SSL_R_WRONG_VERSION_NUMBER) {
    text = "the other side does not use TLS";
  } else if (reason >= SSL_AD_REASON_OFFSET) {
    text = std::string("the other side refused the connection: ") +
           (reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED
                ? "it requires a client certificate"
                : SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET));
  }
  return Status(StatusCode::CONNECTION_FAILED, "TLS: " + text)
      .with_reason(verified != X509_V_OK ? KVH_REASON_CERTIFICATE_REJECTED : reason_of(reason));
}

Result<bool> Session::handshake() {
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_);
  if (result == 1) return true;
  if (SSL_get_error(ssl_, result) == SSL_ERROR_WANT_READ) return false;
  return failure();
}

Result<std::size_t> Session::decrypt(std::span<char> into) {
  // Another user of OpenSSL on this thread may have left an error, which would count as ours.
  if (ERR_peek_error() != 0) ERR_clear_error();
  std::size_t total = 0;
  while (total < into.size() && (!input_.view().empty() || SSL_pending(ssl_) > 0)) {
    std::size_t count = 0;
    if (SSL_read_ex(ssl_, into.data() + total, into.size() - total, &count) != 1) {
      const int error = SSL_get_error(ssl_, 0);
      is_at_end_ = error == SSL_ERROR_ZERO_RETURN;
      if (is_at_end_ || error == SSL_ERROR_WANT_READ) break;
      return failure();
    }
    total += count;
  }
  return total;
}

Status Session::encrypt(std::string_view plaintext) {
  std::size_t count = 0;
  const bool is_ok =
      plaintext.empty() || SSL_write_ex(ssl_, plaintext.data(), plaintext.size(), &count) == 1;
  return is_ok ? Status() : failure();
}

void Session::end_output() {
  if (SSL_shutdown(ssl_) < 0) ERR_clear_error();
}

ClientChain Session::client_chain() const {
  if (SSL_get0_peer_certificate(ssl_) == nullptr) return nullptr;
  ClientChain chain(X509_chain_up_ref(SSL_get0_verified_chain(ssl_)), Free());
  if (!chain) throw std::bad_alloc();
  return chain;
}

bool Session::has_rejected_peer() const { return SSL_get_verify_result(ssl_) != X509_V_OK; }

std::string Session::peer_name() const {
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  if (certificate == nullptr || SSL_get_verify_result(ssl_) != X509_V_OK) return {};
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (index < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, index) >= 0) return {};
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
  if (size < 0) return {};
  std::string name(reinterpret_cast<const char*>(text), static_cast<std::size_t>(size));
  OPENSSL_free(text);
  return name;
}

}  // namespace kvhost::tls
