#include "kvhost/security/node_certificates.hpp"

#include <algorithm>
#include <utility>

#include "diagnosis/released_strategies.hpp"
#include "kvhost/address.hpp"
#include "kvhost/tls/certificates.hpp"
#include "kvhost/tls/verification.hpp"

namespace kvhost::host {
namespace {

Status check_authorities_differ(const tls::File& client_ca, const tls::File& peer_ca) {
  if (client_ca.path.empty()) return {};
  KVHOST_TRY_ASSIGN(const bool is_shared, tls::share_an_authority(client_ca, peer_ca));
  if (!is_shared) return {};
  return client_ca.error(
      "this authority is also trusted by [replication.options] tls_ca, so a client could act as a "
      "peer. Use separate issuing authorities for clients and peers, and list them without their "
      "common root");
}

}  // namespace

Status CertificateFlaw::to_status() const {
  return Status(StatusCode::CONFIG_ERROR, file.option + ": " + file.path + " " + text)
      .with(KVH_DETAIL_OPTION, file.option);
}

Result<NodeCertificates> NodeCertificates::load(const SecuritySettings& settings,
                                                const ComponentTlsOptions& components) {
  NodeCertificates made;
  if (settings.has_tls()) KVHOST_TRY(made.load_for_clients(settings));
  KVHOST_TRY(made.load_for_peers(components));
  KVHOST_TRY(made.load_for_shards(components.shards));
  for (const CertificateFlaw& flaw : made.flaws()) {
    const auto expiry = std::ranges::find(made.expiries_, flaw.file.path, &CertificateExpiry::file);
    if (expiry != made.expiries_.end() && expiry->flaw.empty()) expiry->flaw = flaw.text;
  }
  return made;
}

Status NodeCertificates::note_expiry(const char* use, const tls::File& file) {
  if (file.path.empty()) return {};
  KVHOST_TRY_ASSIGN(const int64_t expires_at_s, tls::first_expiry(file));
  expiries_.push_back({use, file.path, expires_at_s});
  return {};
}

Status NodeCertificates::load_for_clients(const SecuritySettings& settings) {
  KVHOST_TRY_ASSIGN(for_clients_,
                    tls::Context::for_server(settings.tls, settings.require_client_cert));
  server_file_ = settings.tls.certificate;
  client_ca_file_ = settings.tls.authorities;
  KVHOST_TRY(note_expiry("server", server_file_));
  return note_expiry("client_ca", client_ca_file_);
}

// The strategy loads these files itself. Checking them here first keeps a reload from failing
// halfway.
Status NodeCertificates::load_for_peers(const ComponentTlsOptions& options) {
  const tls::Files& files = options.peers;
  if (files.certificate.path.empty() || files.key.path.empty() || files.authorities.path.empty()) {
    return {};
  }
  KVHOST_TRY(note_expiry("peer_ca", files.authorities));
  KVHOST_TRY(note_expiry("peer", files.certificate));
  KVHOST_TRY_ASSIGN(for_peers_, tls::Context::for_server(files, true));
  peer_file_ = files.certificate;

  // A strategy checks its own names, but released plugin files do not. All of those verify the
  // node's id. Go's TLS also ignores common names and verifies the dialed host.
  const support::ReleasedStrategy released = support::released_strategy(options.strategy);
  is_raft_ = released.tls_is_go;
  peer_names_.push_back({options.node_id, !is_raft_, (released.traits & KVH_TRAIT_PEERS) != 0});
  const std::string& announced = options.peer_address;
  const auto address = Address::parse(announced.empty() ? options.peer_listen : announced);
  if (is_raft_ && address && !address->host.empty() && address->host != "0.0.0.0" &&
      address->host != "::") {
    peer_names_.push_back({address->host, false, !announced.empty()});
  }
  return check_authorities_differ(client_ca_file_, files.authorities);
}

Status NodeCertificates::load_for_shards(tls::Files files) {
  if (files.certificate.path.empty() && files.authorities.path.empty()) return {};
  if (files.key.path.empty()) files.key = files.certificate;
  KVHOST_TRY_ASSIGN(const tls::Context context, tls::Context::for_client(files));
  if (files.certificate.path.empty()) return {};
  for_shards_ = context;
  shard_file_ = files.certificate;
  return note_expiry("shard", shard_file_);
}

std::vector<CertificateFlaw> NodeCertificates::flaws() const {
  std::vector<CertificateFlaw> all;
  if (for_clients_) {
    for (const std::string& flaw : tls::flaws_of_certificate(*for_clients_, tls::Side::kServer)) {
      all.push_back({server_file_, flaw + ", so clients will reject it"});
    }
    if (!tls::has_alternative_names(*for_clients_)) {
      all.push_back({server_file_, "has no subjectAltName, which most clients require", false});
    }
    if (!client_ca_file_.path.empty() && !tls::can_verify_clients(*for_clients_)) {
      all.push_back({client_ca_file_, "holds no authority that is valid now and for clients"});
    }
  }
  if (for_shards_) {
    for (const std::string& flaw : tls::flaws_of_certificate(*for_shards_, tls::Side::kClient)) {
      all.push_back({shard_file_, flaw + ", so other shards will reject it"});
    }
  }
  if (!for_peers_) return all;
  const tls::Library library = is_raft_ ? tls::Library::kGo : tls::Library::kOpenSsl;
  for (const std::string& flaw : tls::flaws_of_peer_certificate(*for_peers_, library)) {
    all.push_back({peer_file_, flaw + ", so peers will reject it"});
  }
  for (const auto& [name, allows_common_name, is_certain] : peer_names_) {
    if (tls::is_certificate_for(*for_peers_, name, allows_common_name)) continue;
    all.push_back({peer_file_,
                   "lacks " + name + " in its subjectAltName, so peers " +
                       (is_certain ? "will" : "may") + " reject it",
                   is_certain});
  }
  return all;
}

std::vector<CertificateFlaw> NodeCertificates::losses_since(const NodeCertificates& in_use) const {
  std::vector<CertificateFlaw> all;
  if (!for_clients_ || !in_use.for_clients_) return all;
  for (const std::string& loss : tls::losses_of_certificate(*for_clients_, *in_use.for_clients_)) {
    all.push_back({server_file_, loss, false});
  }
  return all;
}

}  // namespace kvhost::host
