// The certificates, authenticators, roles and audit file of a node. They are loaded together into a
// SecurityState, so a reload can replace either all of them or none.
//
// Threads:   the control thread, except for the AccessHooks and findings().
// Lifetime:  outlives the store's last call.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "adapters/authenticator_adapter.hpp"
#include "config/security_settings.hpp"
#include "entry/store_facade.hpp"
#include "node/node_plan.hpp"
#include "replica/members.hpp"
#include "security/audit_log.hpp"
#include "security/node_certificates.hpp"
#include "security/stored_logins.hpp"
#include "services/host_services.hpp"

namespace kvhost::host {

struct SecurityState {
  SecurityState() = default;
  // Retires the authenticators.
  ~SecurityState();
  SecurityState(const SecurityState&) = delete;
  SecurityState& operator=(const SecurityState&) = delete;

  SecuritySettings settings;
  NodeCertificates certificates;
  std::vector<std::shared_ptr<AuthenticatorAdapter>> authenticators;
  std::shared_ptr<AuditFile> audit_file;
};

class NodeSecurity final : public AccessHooks {
 public:
  NodeSecurity(Log& log, HostServices& services, Members& members);

  // Makes every certain flaw of a certificate an error. Otherwise only a flaw that a reload would
  // introduce is one, so that a flaw prevents neither a start nor the revocation of a user.
  void be_strict() { is_strict_ = true; }
  // Reads the files and creates the authenticators, but starts and changes nothing. `replication`
  // holds the strategy's options and may be null. Returns null after adding to `diagnostics`.
  std::unique_ptr<SecurityState> load(const NodeSettings& settings,
                                      const std::vector<PlannedComponent>& authenticators,
                                      const OptionValues* replication,
                                      const std::vector<PlannedComponent>& services,
                                      Diagnostics& diagnostics);
  // Starts the authenticators and opens the audit file.
  static Status start(SecurityState& state);
  // Puts a started state in force. It cannot fail.
  void apply(std::unique_ptr<SecurityState> state, StoreFacade& store);
  // Puts the stored users in force if they have changed. If they cannot be read, the earlier ones
  // stay.
  void follow_stored_users(engine::Engine& engine, StoreFacade& store);
  // Any thread.
  Result<UsersEdit> edit_users(std::string_view record, std::string_view arguments) const;
  // Lets a rotation of the audit file take effect although the reload has failed.
  void reopen_audit_file();
  // Ends the logins in flight.
  void stop();

  // The instances in force.
  std::vector<const ComponentInstance*> authenticators() const;
  void add_findings(NodeFindings& findings) const;

  void audit(const AuditEvent& event) override { audit_.record(event); }
  std::string certificate_name(kvh_net_connection* connection) override;
  bool is_admitted(kvh_net_connection* connection) override;
  void note_login(kvh_net_connection* connection) override;
  void disconnect(kvh_net_connection* connection) override;

 private:
  void report(const CertificateFlaw& flaw, const SourcePlace& place, Diagnostics& diagnostics);

  // Makes `stored`, which may be null, and the current state the store's policy.
  void publish_policy(std::shared_ptr<StoredLogins> stored, const SecurityState& state,
                      StoreFacade& store);

  ComponentLog log_;
  HostServices& services_;
  Members& members_;
  AuditLog audit_;
  std::unique_ptr<SecurityState> state_;
  bool is_strict_ = false;
  std::shared_ptr<StoredLogins> stored_;    // null without [security] stored_users
  std::optional<uint64_t> stored_version_;  // of the record that was read last

  mutable std::mutex mutex_;
  std::vector<CertificateExpiry> certificates_;
  LocalNames local_names_;
  std::optional<uint64_t> stored_revision_;
};

}  // namespace kvhost::host
