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

#include "kvhost/security/settings.hpp"
#include "kvhost/tls/context.hpp"
#include "request/node_facts.hpp"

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

// The options of the components that read certificates themselves. Those that are not set are
// empty.
struct ComponentTlsOptions {
  std::string node_id;
  std::string strategy;
  std::string peer_address;
  std::string peer_listen;
  tls::Files peers;
  tls::Files shards;
};

class NodeCertificates {
 public:
  static Result<NodeCertificates> load(const SecuritySettings& settings,
                                       const ComponentTlsOptions& components);

  // Null without [security.tls].
  const tls::Context* for_clients() const { return for_clients_ ? &*for_clients_ : nullptr; }
  // The result depends on the current time.
  std::vector<CertificateFlaw> flaws() const;
  // What the server certificate lacks compared with the one in use. That may be intended.
  std::vector<CertificateFlaw> losses_since(const NodeCertificates& in_use) const;
  const std::vector<CertificateExpiry>& expiries() const { return expiries_; }

 private:
  struct PeerName {
    std::string name;
    bool allows_common_name;
    bool is_certain;
  };

  Status load_for_clients(const SecuritySettings& settings);
  Status load_for_peers(const ComponentTlsOptions& options);
  Status load_for_shards(tls::Files files);
  Status note_expiry(const char* use, const tls::File& file);

  std::optional<tls::Context> for_clients_;
  tls::File server_file_;
  tls::File client_ca_file_;
  std::optional<tls::Context> for_peers_;
  tls::File peer_file_;
  bool is_raft_ = false;
  std::vector<PeerName> peer_names_;
  std::optional<tls::Context> for_shards_;
  tls::File shard_file_;
  std::vector<CertificateExpiry> expiries_;
};

}  // namespace kvhost::host
