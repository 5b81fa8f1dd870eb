// The certificates, authenticators, roles and audit file of a node. They are loaded together into a
// SecurityState, so a reload can replace either all of them or none.
//
// Threads:   the control thread, except for the AccessHooks and findings().
// Lifetime:  outlives the store's last call.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "entry/store_facade.hpp"
#include "kvhost/net/net_service.hpp"
#include "kvhost/security/audit_log.hpp"
#include "kvhost/security/configured_authenticator.hpp"
#include "kvhost/security/node_certificates.hpp"
#include "kvhost/security/stored_logins.hpp"
#include "replica/members.hpp"

namespace kvhost::host {

struct SecurityState {
  SecurityState() = default;
  // Retires the authenticators.
  ~SecurityState();
  SecurityState(const SecurityState&) = delete;
  SecurityState& operator=(const SecurityState&) = delete;

  SecuritySettings settings;
  NodeCertificates certificates;
  std::vector<std::shared_ptr<ConfiguredAuthenticator>> authenticators;
  std::shared_ptr<AuditFile> audit_file;
  uint64_t digest = 0;  // of the users and roles, which members compare
};

class NodeSecurity final : public AccessHooks {
 public:
  NodeSecurity(engine::Logger& log, net::NetService& net, Members& members);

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

  // The state in force, or null.
  const SecurityState* state() const { return state_.get(); }
  std::vector<std::string> stored_user_names() const;
  void add_findings(NodeFindings& findings) const;

  void audit(const AuditEvent& event) override { audit_.record(event); }
  std::string certificate_name(kvh_net_connection* connection) override;
  bool is_admitted(kvh_net_connection* connection) override;
  void note_login(kvh_net_connection* connection) override;
  void disconnect(kvh_net_connection* connection) override;

 private:
  // Makes `stored`, which may be null, and the current state the store's policy.
  void publish_policy(std::shared_ptr<StoredLogins> stored, const SecurityState& state,
                      StoreFacade& store);

  engine::Logger& log_;
  net::NetService& net_;
  Members& members_;
  AuditLog audit_;
  std::unique_ptr<SecurityState> state_;
  std::shared_ptr<StoredLogins> stored_;    // null without [security] stored_users
  std::optional<uint64_t> stored_version_;  // of the record that was read last

  mutable std::mutex mutex_;
  std::vector<CertificateExpiry> certificates_;
  LocalNames local_names_;
  std::optional<uint64_t> stored_revision_;
};

}  // namespace kvhost::host
