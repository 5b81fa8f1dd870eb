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
