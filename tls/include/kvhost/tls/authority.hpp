// Creates certificates with new P-256 keys.
//
// Threads:   any.
// Errors:    INVALID_ARGUMENT for a name that a certificate cannot hold.
#pragma once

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

}  // namespace kvhost::tls
