#include "node/limited_users.hpp"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "config/did_you_mean.hpp"

namespace kvhost::host {

void warn_about_unknown_users(const Part& filter, const SecurityState& security,
                              std::vector<std::string> stored_users, Diagnostics& diagnostics) {
  std::vector<std::string> users = std::move(stored_users);
  for (const auto& authenticator : security.authenticators) {
    const std::vector<Identity> listed = authenticator->list_users();
    // An authenticator of tokens learns its users only when they log in.
    if (listed.empty()) return;
    for (const Identity& one : listed) users.push_back(one.user);
  }
  std::set<std::string> seen(users.begin(), users.end());
  seen.insert("*");
  for (const support::LimitSummary& limit : filter.filter->summary().limits) {
    if (limit.scope != KVH_LIMIT_SCOPE_USER || !seen.insert(limit.name).second) continue;
    std::string text = "the filter " + filter.plan.component.name + " has a limit for the user " +
                       toml_string(limit.name) + ", which has no effect because ";
    if (security.authenticators.empty()) {
      text += "this node has no [[security.authenticator]].";
    } else {
      const std::string meant = nearest_name(limit.name, users);
      text += "no such user is known.";
      if (!meant.empty()) text += " Did you mean " + toml_string(meant) + "?";
    }
    diagnostics.warn(filter.plan.place, text);
  }
}

}  // namespace kvhost::host
