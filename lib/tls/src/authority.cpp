#include "kvhost/tls/authority.hpp"

#include <arpa/inet.h>

#include <utility>

#include "openssl.hpp"

namespace kvhost::tls {
namespace {

using Extensions = std::vector<std::pair<int, std::string>>;

// A machine whose clock is somewhat behind must accept a new certificate.
constexpr long kBackdatingSeconds = 3600;
constexpr int kSerialBits = 127;

template <typename Write>
std::string to_pem(Write write) {
  const Owned<BIO> output(BIO_new(BIO_s_mem()));
  if (!output || write(output.get()) != 1) return {};
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(output.get(), &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}

bool set_serial_and_dates(X509* certificate, int days) {
  const Owned<BIGNUM> serial(BN_new());
  return serial && BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
         X509_gmtime_adj(X509_getm_notBefore(certificate), -kBackdatingSeconds) != nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, nullptr) != nullptr;
}

bool describe(X509* certificate, const std::string& name, int days) {
  return set_serial_and_dates(certificate, days) &&
         X509_set_version(certificate, X509_VERSION_3) == 1 &&
         X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                    MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(name.data()),
                                    static_cast<int>(name.size()), -1, 0) == 1;
}

// Without an issuer, the certificate signs itself.
Result<KeyPair> create(const std::string& name, int days, const Extensions& extensions,
                       X509* issuer, EVP_PKEY* issuer_key) {
  const Owned<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const Owned<X509> certificate(X509_new());
  if (issuer == nullptr) {
    issuer = certificate.get();
    issuer_key = key.get();
  }
  bool is_ok = key && certificate && describe(certificate.get(), name, days) &&
               X509_set_pubkey(certificate.get(), key.get()) == 1 &&
               X509_set_issuer_name(certificate.get(), X509_get_subject_name(issuer)) == 1;
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate.get(), nullptr, nullptr, 0);
  for (const auto& [nid, value] : extensions) {
    if (!is_ok) break;
    const Owned<X509_EXTENSION> extension(
        X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str()));
    is_ok = extension && X509_add_ext(certificate.get(), extension.get(), -1) == 1;
  }
  KeyPair pair;
  if (is_ok && X509_sign(certificate.get(), issuer_key, EVP_sha256()) != 0) {
    pair.certificate = to_pem([&](BIO* out) { return PEM_write_bio_X509(out, certificate.get()); });
    pair.key = to_pem([&](BIO* out) {
      return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    });
  }
  if (!pair.certificate.empty() && !pair.key.empty()) return pair;
  return Status(StatusCode::INVALID_ARGUMENT,
                "cannot create a certificate for \"" + name + "\": " + take_error());
}

bool is_ip_address(const std::string& host) {
  in6_addr address{};
  return ::inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

bool add_host(X509* certificate, const std::string& host) {
  const bool is_address = is_ip_address(host);
  if (host.empty() ||
      (is_address ? X509_check_ip_asc(certificate, host.c_str(), 0)
                  : X509_check_host(certificate, host.data(), host.size(),
                                    X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr)) == 1) {
    return true;
  }
  Owned<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  if (!names) names.reset(GENERAL_NAMES_new());
  GENERAL_NAME* const name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr,
                                              is_address ? GEN_IPADD : GEN_DNS, host.c_str(), 0);
  if (!names || name == nullptr || sk_GENERAL_NAME_push(names.get(), name) <= 0) {
    GENERAL_NAME_free(name);
    return false;
  }
  return X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, X509V3_ADD_REPLACE) ==
         1;
}

Owned<BIO> reader_of(const std::string& text) {
  return Owned<BIO>(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

Owned<X509> next_certificate(const Owned<BIO>& reader) {
  return Owned<X509>(PEM_read_bio_X509(reader.get(), nullptr, nullptr, nullptr));
}

struct Issuer {
  Owned<X509> certificate;
  Owned<EVP_PKEY> key;
};

Result<Issuer> read_issuer(const KeyPair& authority) {
  Owned<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(reader_of(authority.key).get(), nullptr, nullptr, nullptr));
  if (!key) {
    return Status(StatusCode::INVALID_ARGUMENT, "cannot read the authority's key: " + take_error());
  }
  // While an authority is being replaced, its file holds several certificates.
  const Owned<BIO> reader = reader_of(authority.certificate);
  Owned<X509> found = next_certificate(reader);
  while (found && X509_check_private_key(found.get(), key.get()) != 1) {
    found = next_certificate(reader);
  }
  ERR_clear_error();
  if (!found) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the authority's key does not match its certificate");
  }
  if (X509_cmp_current_time(X509_get0_notAfter(found.get())) <= 0) {
    return Status(StatusCode::INVALID_ARGUMENT, "the authority has expired");
  }
  return Issuer{std::move(found), std::move(key)};
}

}  // namespace

Result<KeyPair> create_authority(const std::string& name, int days) {
  return create(name, days,
                {{NID_basic_constraints, "critical,CA:TRUE"},
                 {NID_key_usage, "critical,keyCertSign,cRLSign"},
                 {NID_subject_key_identifier, "hash"}},
                nullptr, nullptr);
}

Result<KeyPair> issue_certificate(const KeyPair& authority, const std::string& name,
                                  const std::vector<std::string>& hosts, int days) {
  KVHOST_TRY_ASSIGN(const Issuer issuer, read_issuer(authority));
  Extensions extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                           {NID_key_usage, "critical,digitalSignature"},
                           {NID_ext_key_usage, "serverAuth,clientAuth"},
                           {NID_subject_key_identifier, "hash"},
                           {NID_authority_key_identifier, "keyid"}};
  std::string names;
  for (const std::string& host : hosts) {
    names.append(names.empty() ? "" : ",").append(is_ip_address(host) ? "IP:" : "DNS:") += host;
  }
  if (!names.empty()) extensions.emplace_back(NID_subject_alt_name, names);
  return create(name, days, extensions, issuer.certificate.get(), issuer.key.get());
}

Result<std::optional<std::string>> renew_certificate(const KeyPair& authority,
                                                     const std::string& certificate, int days,
                                                     const std::string& new_host) {
  KVHOST_TRY_ASSIGN(const Issuer issuer, read_issuer(authority));
  const Owned<BIO> reader = reader_of(certificate);
  const Owned<X509> leaf = next_certificate(reader);
  if (!leaf) {
    return Status(StatusCode::INVALID_ARGUMENT, "cannot read the certificate: " + take_error());
  }
  if (X509_verify(leaf.get(), issuer.key.get()) != 1) {
    ERR_clear_error();
    return std::optional<std::string>();
  }
  std::string renewed;
  if (set_serial_and_dates(leaf.get(), days) && add_host(leaf.get(), new_host) &&
      X509_sign(leaf.get(), issuer.key.get(), EVP_sha256()) != 0) {
    renewed = to_pem([&](BIO* out) { return PEM_write_bio_X509(out, leaf.get()); });
  }
  if (renewed.empty()) {
    return Status(StatusCode::INVALID_ARGUMENT, "cannot sign the certificate: " + take_error());
  }
  // The file may also hold the key and the chain.
  const std::size_t start = certificate.find("-----BEGIN CERTIFICATE-----");
  return std::optional(certificate.substr(0, start == std::string::npos ? 0 : start) + renewed +
                       certificate.substr(certificate.size() - BIO_ctrl_pending(reader.get())));
}

}  // namespace kvhost::tls
