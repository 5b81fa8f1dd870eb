// TLS for the client.
//
//   KVHOST_TRY_ASSIGN(options.tls, kvhost::client::load_tls({.ca_file = "ca.crt"}));
//
// Only a program that calls load_tls() needs OpenSSL. The CMake target kvhost::client links it if
// it is installed; otherwise add -lssl -lcrypto.
//
// Threads:   any. Several clients can share the result.
// Errors:    CONFIG_ERROR names the file that cannot be used.
#pragma once

#include <memory>
#include <string>

#include "kvhost/client/types.hpp"

namespace kvhost::client {

// All files are in PEM. The node's certificate must name the host in the client's endpoint.
struct TlsOptions {
  std::string ca_file{};    // the authorities to trust; empty for those of the system
  std::string cert_file{};  // the client's certificate, if it has one
  std::string key_file{};   // empty if cert_file also holds the key
  std::string key_password{};
};

Result<std::shared_ptr<const Tls>> load_tls(const TlsOptions& options);
// Reads the same files again, for later connections. After an error, the earlier ones stay in use.
Status reload_tls(const Tls& tls);

}  // namespace kvhost::client
