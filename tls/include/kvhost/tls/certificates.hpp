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

}  // namespace kvhost::tls
