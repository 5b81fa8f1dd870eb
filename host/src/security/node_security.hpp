// The certificates, authenticators, roles and audit file of a node. They are loaded together into a
// SecurityState, so a reload can replace either all of them or none.
//
// Threads:   the control thread, except for the AccessHooks and findings().
// Lifetime:  outlives the store's last call.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "adapters/authenticator_adapter.hpp"
#include "config/security_settings.hpp"
#include "node/node_plan.hpp"
#include "replica/members.hpp"
#include "request/store_facade.hpp"
#include "security/audit_log.hpp"
#include "services/host_services.hpp"

namespace kvhost::host {

struct SecurityState {
  SecurityState() = default;
  // Retires the authenticators.
  ~SecurityState();
  SecurityState(const SecurityState&) = delete;
  SecurityState& operator=(const SecurityState&) = delete;

  SecuritySettings settings;
  std::optional<tls::Context> tls;
  std::vector<CertificateExpiry> certificates;
  std::vector<std::shared_ptr<AuthenticatorAdapter>> authenticators;
  std::shared_ptr<AuditFile> audit_file;
};

class NodeSecurity final : public AccessHooks {
 public:
  NodeSecurity(Log& log, HostServices& services, Members& members)
      : log_(log, "security"), services_(services), members_(members), audit_(log_) {}

  // Reads the files and creates the authenticators, but starts and changes nothing. `replication`
  // holds the strategy's options and may be null. Returns null after adding to `diagnostics`.
  std::unique_ptr<SecurityState> load(const NodeSettings& settings,
                                      const std::vector<PlannedComponent>& authenticators,
                                      const OptionValues* replication, Diagnostics& diagnostics);
  // Starts the authenticators and opens the audit file.
  static Status start(SecurityState& state);
  // Puts a started state in force. It cannot fail.
  void apply(std::unique_ptr<SecurityState> state, StoreFacade& store);
  // Ends the logins in flight.
  void stop() { state_.reset(); }

  // The instances in force.
  std::vector<const ComponentInstance*> authenticators() const;
  void add_findings(NodeFindings& findings) const;

  void audit(const AuditEvent& event) override { audit_.record(event); }
  std::string certificate_name(kvh_net_connection* connection) override;
  void note_login(kvh_net_connection* connection) override;
  void disconnect(kvh_net_connection* connection) override;

 private:
  ComponentLog log_;
  HostServices& services_;
  Members& members_;
  AuditLog audit_;
  std::unique_ptr<SecurityState> state_;

  mutable std::mutex mutex_;
  std::vector<CertificateExpiry> certificates_;
};

}  // namespace kvhost::host
