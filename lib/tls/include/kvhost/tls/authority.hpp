// Creates certificates with new P-256 keys, and renews certificates.
//
// Threads:   any.
// Errors:    INVALID_ARGUMENT for a name that a certificate cannot hold, and for an authority
//            that cannot be read, has expired or does not match its key.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::tls {

// Both in PEM.
struct KeyPair {
  std::string certificate;
  std::string key;
};

Result<KeyPair> create_authority(const std::string& name, int days);
// The certificate is valid for servers and clients. `hosts` are DNS names and IP addresses.
Result<KeyPair> issue_certificate(const KeyPair& authority, const std::string& name,
                                  const std::vector<std::string>& hosts, int days);
// Returns the certificate with new dates and a new serial number, and with the same key, names and
// extensions. It also names `new_host`, unless that is empty. Returns nothing if another authority
// has signed it.
Result<std::optional<std::string>> renew_certificate(const KeyPair& authority,
                                                     const std::string& certificate, int days,
                                                     const std::string& new_host = {});

}  // namespace kvhost::tls
