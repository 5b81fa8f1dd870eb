// Turns the configuration and the authenticator plugins into a SecurityState.
//
// Threads:   the control thread.
// Lifetime:  borrows its arguments.
#pragma once

#include <memory>
#include <vector>

#include "kvhost/security/node_security.hpp"
#include "logging/log.hpp"
#include "node/node_plan.hpp"
#include "plugin/component_instance.hpp"
#include "services/host_services.hpp"

namespace kvhost::host {

class SecurityLoader {
 public:
  SecurityLoader(ComponentLog& log, HostServices& services, const NodeSecurity& security)
      : log_(log), services_(services), security_(security) {}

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
  // The instances in force.
  std::vector<const ComponentInstance*> authenticators() const;

 private:
  void report(const CertificateFlaw& flaw, const SourcePlace& place, Diagnostics& diagnostics);

  ComponentLog& log_;
  HostServices& services_;
  const NodeSecurity& security_;
  bool is_strict_ = false;
};

}  // namespace kvhost::host
