// Facts about PEM files of certificates.
//
// Threads:   any.
// Errors:    CONFIG_ERROR if a file cannot be read, or holds no certificate or a corrupt one.
#pragma once

#include <cstdint>

#include "kvhost/tls/context.hpp"

namespace kvhost::tls {

Status check_readable(const File& file);
// The Unix time, in seconds, at which the first of the file's certificates expires.
Result<int64_t> first_expiry(const File& file);
// Whether an authority is in both files, or an authority of one file has signed one of the other.
Result<bool> share_an_authority(const File& first, const File& second);
// The file's certificates, without a private key that it may also hold.
Result<std::string> certificates_as_pem(const File& file);
// Why a peer that trusts `authorities` rejects `chain`, or an empty text. Both are PEM texts.
// Unless `host` is empty, the subjectAltName must have it.
std::string flaw_for_peer(const std::string& chain, const std::string& authorities,
                          const std::string& host);

}  // namespace kvhost::tls
