// What the store asks of the node around it, for the info sections and administrators' commands.
// Each interface belongs to the part of the host that owns the state.
//
// Threads:   any, concurrently. A function blocks only if it says so.
// Lifetime:  the owners outlive the facade's last call.
// Errors:    they become the answer to the command.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "diagnosis/disk_health.hpp"
#include "diagnosis/encryption_summary.hpp"
#include "diagnosis/filter_summary.hpp"
#include "diagnosis/plugin_trouble.hpp"
#include "kvhost/abi/store.h"
#include "kvhost/engine/statistics.hpp"
#include "kvhost/result.hpp"
#include "request/node_facts.hpp"
#include "support/reply_account.hpp"

namespace kvhost::host {

class OwnerView {
 public:
  virtual ~OwnerView() = default;
  // Sets the fields that this owner knows.
  virtual void add_findings(NodeFindings& findings) const = 0;

 protected:
  NodeFindings own_findings() const {
    NodeFindings found;
    add_findings(found);
    return found;
  }
};

class StorageView : public OwnerView {
 public:
  // Records that a backup of this node has just been verified. May block.
  virtual Status note_backup() = 0;
  // Adds the syncs of a strategy's own log.
  virtual void add_log_syncs(engine::DurationHistogram& total) const = 0;
};

class MembershipView : public OwnerView {
 public:
  // Why the replica cannot serve, beside what the store itself knows.
  virtual std::optional<std::string> replica_obstacle() const = 0;
  virtual support::DiskHealth disk_health() const = 0;
  // Why a bad disk keeps the node from being ready.
  virtual std::optional<DiskObstacle> disk_obstacle() const = 0;
  // The cluster has removed or rejected this node, so its data is not kept up to date.
  virtual bool is_expelled() const = 0;
  // These two are as in Members.
  virtual bool is_level_settled(int64_t since_ms) const = 0;
  virtual std::map<std::string, std::string> member_endpoints() const = 0;
  // Makes the store follow the system clock after a leap.
  virtual Status accept_clock() = 0;
  // Executes a step of the command "change-strategy". Returns a JSON object. May block.
  virtual Result<std::string> change_strategy(std::string_view arguments) = 0;
};

class ComponentsView {
 public:
  virtual ~ComponentsView() = default;
  virtual std::vector<TransportFacts> transports() const = 0;
  // In the order of the chain.
  virtual std::vector<support::FilterSummary> filters() const = 0;
  // Empty if all components have started and none hangs.
  virtual std::vector<std::string> not_ready_reasons() const = 0;
  virtual std::vector<support::PluginTrouble> plugin_troubles() const = 0;
  // Why the node should be restarted.
  virtual std::optional<std::string> liveness_failure() const = 0;
  // The sections "plugins" and "config", as JSON texts.
  virtual std::string plugins_json() const = 0;
  virtual std::string config_json() const = 0;
  // `path` is "", "NAME" or "NAME/COMMAND". The first two describe services, and the last one runs
  // a command. Returns a JSON object. May block.
  virtual Result<std::string> call_service(std::string_view path, std::string_view arguments) = 0;
};

class AccessView : public OwnerView {
 public:
  // What the command "users" makes of the record of the stored users.
  virtual Result<UsersEdit> edit_users(std::string_view record,
                                       std::string_view arguments) const = 0;
  // See kvh_session_info.forwarded_for.
  virtual Result<std::string> forwarded_client(kvh_net_connection* connection,
                                               std::string_view forwarded_for) = 0;
  // Closes a connection of the network service.
  virtual void disconnect(kvh_net_connection* connection) = 0;
  // Does not wait until the client has read its replies.
  virtual void cut_off(kvh_net_connection* connection) = 0;
  // Null if the replies of this connection do not count against a budget.
  virtual std::shared_ptr<support::ReplyAccount> reply_account(kvh_net_connection* connection) = 0;
};

// Its own functions may block.
class ReloadView : public OwnerView {
 public:
  // Switches to another compaction policy. `options` are lines of TOML or an inline table. If they
  // are empty, those of the file apply where it names this policy, and otherwise the defaults.
  virtual Status use_compaction(std::string_view name, std::string_view options) = 0;
  // Whether a restart would select the running policy with the same options.
  virtual bool is_policy_configured() = 0;
  // Replaces the running components whose files have changed, or only the one that `name` names.
  // Returns a JSON object.
  virtual Result<std::string> reload_plugins(std::string_view name) = 0;
};

struct NodeOwners {
  std::string id;
  std::string version;
  StorageView& storage;
  MembershipView& membership;
  ComponentsView& components;
  AccessView& access;
  ReloadView& reloads;
  // Waits up to a second for the process's log to be written, and returns whether it is.
  std::function<bool()> flush_log;
  // May be empty. It returns nothing on a node that has never had a key.
  std::function<std::optional<support::EncryptionSummary>()> encryption{};

  NodeFindings findings() const {
    NodeFindings found;
    storage.add_findings(found);
    membership.add_findings(found);
    access.add_findings(found);
    reloads.add_findings(found);
    return found;
  }
};

}  // namespace kvhost::host
