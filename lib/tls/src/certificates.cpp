#include "kvhost/tls/certificates.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <vector>

#include "openssl.hpp"

namespace kvhost::tls {
namespace {

Result<std::vector<Owned<X509>>> read_certificates(const File& file) {
  KVHOST_TRY(check_readable(file));
  ERR_clear_error();
  const Owned<BIO> input(BIO_new_file(file.path.c_str(), "r"));
  if (!input) return file.error(take_error());
  std::vector<Owned<X509>> all;
  char no_password[] = "";
  while (X509* const next = PEM_read_bio_X509(input.get(), nullptr, nullptr, no_password)) {
    all.emplace_back(next);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
    return file.error("certificate " + std::to_string(all.size() + 1) +
                      " in this file is incomplete or corrupt (" + take_error() + ")");
  }
  ERR_clear_error();
  if (all.empty()) return file.error("the file holds no PEM certificate");
  return all;
}

Owned<STACK_OF(X509)> parse_pem(const std::string& text) {
  const Owned<BIO> input(BIO_new_mem_buf(text.c_str(), -1));
  Owned<STACK_OF(X509)> all(sk_X509_new_null());
  if (!input || !all) throw std::bad_alloc();
  char no_password[] = "";
  while (const Owned<X509> next{PEM_read_bio_X509(input.get(), nullptr, nullptr, no_password)}) {
    if (X509_add_cert(all.get(), next.get(), X509_ADD_FLAG_UP_REF) != 1) throw std::bad_alloc();
  }
  ERR_clear_error();
  return all;
}

bool is_signed_by(X509* certificate, const X509* authority) {
  const bool is_signed = X509_verify(certificate, X509_get0_pubkey(authority)) == 1;
  ERR_clear_error();
  return is_signed;
}

}  // namespace

Status check_readable(const File& file) {
  struct stat facts {};
  if (::stat(file.path.c_str(), &facts) != 0 || ::access(file.path.c_str(), R_OK) != 0) {
    return file.error(std::generic_category().message(errno));
  }
  // Reading a pipe could block a reload forever.
  return S_ISREG(facts.st_mode) ? Status() : file.error("not a regular file");
}

Result<int64_t> first_expiry(const File& file) {
  KVHOST_TRY_ASSIGN(const auto all, read_certificates(file));
  int64_t first = INT64_MAX;
  for (const auto& certificate : all) {
    std::tm time{};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &time) != 1) {
      return file.error("a certificate has an invalid expiry date");
    }
    first = std::min<int64_t>(first, ::timegm(&time));
  }
  return first;
}

Result<std::string> certificates_as_pem(const File& file) {
  KVHOST_TRY_ASSIGN(const auto all, read_certificates(file));
  const Owned<BIO> output(BIO_new(BIO_s_mem()));
  for (const auto& one : all) {
    if (!output || PEM_write_bio_X509(output.get(), one.get()) != 1)
      return file.error(take_error());
  }
  char* text = nullptr;
  const long size = BIO_get_mem_data(output.get(), &text);
  return std::string(text, static_cast<std::size_t>(size));
}

std::string flaw_for_peer(const std::string& chain, const std::string& authorities,
                          const std::string& host) {
  const auto shown = parse_pem(chain);
  const auto trusted = parse_pem(authorities);
  const Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
  if (!check ||
      X509_STORE_CTX_init(check.get(), nullptr, sk_X509_value(shown.get(), 0), shown.get()) != 1) {
    throw std::bad_alloc();
  }
  X509_STORE_CTX_set0_trusted_stack(check.get(), trusted.get());
  // This machine's clock says nothing about the peer's.
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_NO_CHECK_TIME);
  X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(check.get());
  X509_VERIFY_PARAM_set_hostflags(
      rules, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  if (!host.empty() && X509_VERIFY_PARAM_set1_ip_asc(rules, host.c_str()) != 1) {
    X509_VERIFY_PARAM_set1_host(rules, host.data(), host.size());
  }
  const bool is_accepted = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return is_accepted ? "" : X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get()));
}

Result<bool> share_an_authority(const File& first, const File& second) {
  KVHOST_TRY_ASSIGN(const auto ones, read_certificates(first));
  KVHOST_TRY_ASSIGN(const auto others, read_certificates(second));
  for (const auto& one : ones) {
    for (const auto& other : others) {
      if (X509_PUBKEY_eq(X509_get_X509_PUBKEY(one.get()), X509_get_X509_PUBKEY(other.get())) == 1 ||
          is_signed_by(one.get(), other.get()) || is_signed_by(other.get(), one.get())) {
        return true;
      }
    }
  }
  return false;
}

}  // namespace kvhost::tls
