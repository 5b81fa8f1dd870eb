// The certificates of a node as their files held them, and what a handshake would find wrong with
// them.
//
// Threads:   any; immutable.
// Lifetime:  a value.
// Errors:    CONFIG_ERROR, which names the option, if a file cannot be used at all. A certificate
//            that loads but would be rejected has a flaw instead.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/node_settings.hpp"
#include "kvhost/tls/context.hpp"
#include "request/node_view.hpp"

namespace kvhost::host {

struct CertificateFlaw {
  tls::File file;
  std::string text;        // follows the file's path, as in "has expired"
  bool is_certain = true;  // false if some clients or peers may accept the certificate

  Status to_status() const;
  bool is_same_as(const CertificateFlaw& other) const {
    return file.option == other.file.option && text == other.text;
  }
};

class NodeCertificates {
 public:
  // `replication` holds the strategy's options and may be null.
  static Result<NodeCertificates> load(const NodeSettings& settings,
                                       const OptionValues* replication);

  // Null without [security.tls].
  const tls::Context* for_clients() const { return for_clients_ ? &*for_clients_ : nullptr; }
  // The result depends on the current time.
  std::vector<CertificateFlaw> flaws() const;
  const std::vector<CertificateExpiry>& expiries() const { return expiries_; }

 private:
  struct PeerName {
    std::string name;
    bool allows_common_name;
    bool is_certain;
  };

  Status load_for_clients(const SecuritySettings& settings);
  Status load_for_peers(const NodeSettings& settings, const OptionValues& options);
  Status note_expiry(const char* use, const tls::File& file);

  std::optional<tls::Context> for_clients_;
  tls::File server_file_;
  tls::File client_ca_file_;
  std::optional<tls::Context> for_peers_;
  tls::File peer_file_;
  std::vector<PeerName> peer_names_;
  std::vector<CertificateExpiry> expiries_;
};

// The flaws of the client certificate that a service names in its options tls_cert and tls_key.
std::vector<CertificateFlaw> flaws_of_service_certificate(const OptionValues& options);

}  // namespace kvhost::host
