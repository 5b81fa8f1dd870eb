#include "kvhost/tls/context.hpp"

#include <algorithm>
#include <string_view>

#include "kvhost/tls/certificates.hpp"
#include "openssl.hpp"

namespace kvhost::tls {
namespace {

// Without this callback, OpenSSL would ask for the password on the terminal.
int copy_password(char* buffer, int capacity, int /*is_writing*/, void* password) {
  return static_cast<int>(
      static_cast<const std::string*>(password)->copy(buffer, static_cast<std::size_t>(capacity)));
}

// See Session::offer_protocols(). Without a common protocol, the handshake continues without one.
int select_protocol(SSL* ssl, const unsigned char** selected, unsigned char* selected_size,
                    const unsigned char* offers, unsigned offers_size, void* /*argument*/) {
  const auto* const listed = static_cast<const char*>(SSL_get_ex_data(ssl, 0));
  for (std::string_view rest = listed == nullptr ? "" : listed; !rest.empty();) {
    const std::string_view own = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(own.size() + 1, rest.size()));
    // OpenSSL has checked that each offer follows its length.
    for (const unsigned char* at = offers; at < offers + offers_size; at += 1 + *at) {
      if (std::string_view(reinterpret_cast<const char*>(at + 1), *at) != own) continue;
      *selected = at + 1;
      *selected_size = *at;
      return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_NOACK;
}

Status load_key(SSL_CTX* context, const Files& files) {
  KVHOST_TRY(check_readable(files.key));
  const Owned<BIO> input(BIO_new_file(files.key.path.c_str(), "r"));
  std::string password = files.key_password;
  const Owned<EVP_PKEY> key(
      input ? PEM_read_bio_PrivateKey(input.get(), nullptr, &copy_password, &password) : nullptr);
  const bool matches = key && SSL_CTX_use_PrivateKey(context, key.get()) == 1 &&
                       SSL_CTX_check_private_key(context) == 1;
  ERR_clear_error();
  if (matches) return {};
  return files.key.error(key ? "this key does not belong to " + files.certificate.path
                             : "the file holds no PEM private key, or the key is encrypted and its "
                               "password is missing or wrong");
}

// A client with several certificates chooses by these names. A list that clients would refuse for
// its size is left out, which means that any authority may do.
void name_authorities(SSL_CTX* context, const std::string& path) {
  constexpr int kMostNameBytes = 30'000;
  STACK_OF(X509_NAME)* const names = SSL_load_client_CA_file(path.c_str());
  ERR_clear_error();
  SSL_CTX_set_client_CA_list(context, names);
  int bytes = 0;
  for (int i = 0; i < sk_X509_NAME_num(names); ++i) {
    bytes += 2 + i2d_X509_NAME(sk_X509_NAME_value(names, i), nullptr);
  }
  if (bytes > kMostNameBytes) SSL_CTX_set_client_CA_list(context, nullptr);
}

}  // namespace

Result<Context> Context::load(const Files& files) {
  Context made;
  made.context_ = {SSL_CTX_new(TLS_method()), &SSL_CTX_free};
  SSL_CTX* const context = made.get();
  if (context == nullptr) return Status(StatusCode::INTERNAL, "OpenSSL: " + take_error());
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  // A resumed session would skip the check against authorities that were reloaded since.
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  if (!files.certificate.path.empty()) {
    KVHOST_TRY(first_expiry(files.certificate).status());
    if (SSL_CTX_use_certificate_chain_file(context, files.certificate.path.c_str()) != 1) {
      return files.certificate.error(take_error());
    }
    KVHOST_TRY(load_key(context, files));
  }
  if (!files.authorities.path.empty()) {
    KVHOST_TRY(first_expiry(files.authorities).status());
    if (SSL_CTX_load_verify_file(context, files.authorities.path.c_str()) != 1) {
      return files.authorities.error(take_error());
    }
    // Otherwise OpenSSL trusts an issuing authority only together with its root.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
  }
  return made;
}

Result<Context> Context::for_server(const Files& files, bool requires_client_certificate) {
  KVHOST_TRY_ASSIGN(Context made, load(files));
  SSL_CTX_set_alpn_select_cb(made.get(), &select_protocol, nullptr);
  if (!files.authorities.path.empty()) {
    const int required = requires_client_certificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
    SSL_CTX_set_verify(made.get(), SSL_VERIFY_PEER | required, nullptr);
    name_authorities(made.get(), files.authorities.path);
  }
  return made;
}

Result<Context> Context::for_client(const Files& files) {
  KVHOST_TRY_ASSIGN(Context made, load(files));
  if (files.authorities.path.empty()) SSL_CTX_set_default_verify_paths(made.get());
  SSL_CTX_set_verify(made.get(), SSL_VERIFY_PEER, nullptr);
  return made;
}

}  // namespace kvhost::tls
