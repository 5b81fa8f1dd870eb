// An authenticator that the node's configuration names. The host implements it over a plugin.
//
// Threads:   authenticate() on any; the rest on the control thread.
#pragma once

#include <string>
#include <vector>

#include "access/access_policy.hpp"

namespace kvhost::host {

class ConfiguredAuthenticator : public IdentitySource {
 public:
  // Equal for authenticators that know the same users.
  virtual std::string fingerprint() const = 0;
  virtual std::vector<Identity> list_users() const = 0;
  // Returns after every login has ended.
  virtual void retire() = 0;
};

}  // namespace kvhost::host
