// An authenticator plugin, as the store uses it.
//
// Threads:   authenticate() on any; the rest on the control thread.
// Lifetime:  logins in flight share it. retire() destroys the plugin's instance, so the last owner
//            may be any thread.
// Errors:    DRAINING after retire(). A plugin that ends a login twice, late or never is contained.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "kvhost/security/configured_authenticator.hpp"
#include "plugin/component_instance.hpp"
#include "request/activity_count.hpp"

namespace kvhost::host {

class AuthenticatorAdapter final : public ConfiguredAuthenticator {
 public:
  explicit AuthenticatorAdapter(std::unique_ptr<ComponentInstance> instance)
      : name_(instance->name()), instance_(std::move(instance)) {}

  // See overdue_calls.hpp. It covers all authenticators.
  static void report_overdue_calls(uint64_t now_ns);

  const std::string& name() const override { return name_; }
  void authenticate(const Credentials& credentials, Done done) override;
  std::optional<Identity> refresh(const Identity& earlier) override;
  std::string fingerprint() const override;
  std::vector<Identity> list_users() const override;

  // Only before retire().
  ComponentInstance& instance() const { return *instance_; }
  void retire() override;

 private:
  const kvh_authenticator* table() const { return instance_->table<kvh_authenticator>(); }

  const std::string name_;
  std::shared_ptr<ComponentInstance> instance_;
  ActivityCount calls_;
  std::atomic<bool> is_retired_{false};
};

}  // namespace kvhost::host
