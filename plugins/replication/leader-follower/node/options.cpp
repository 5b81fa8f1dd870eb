#include "node/options.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/listen.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::leader_follower {
namespace {

Nanos nanoseconds(const Config& config, std::string_view path) {
  return static_cast<Nanos>(config.duration(path).count());
}

// A value that was left at its default yields to the other one.
Status read_retention(const Config& config, LeaderFollowerOptions& options) {
  options.retain_log = config.bytes("log_retention");
  options.retain_log_max = config.bytes("retain_log_max");
  if (options.retain_log <= options.retain_log_max) return {};
  if (config.line("log_retention") == 0 && options.retain_log == kDefaultRetention) {
    options.retain_log = options.retain_log_max;
  } else if (config.line("retain_log_max") == 0 && options.retain_log_max == kDefaultMaxRetention) {
    options.retain_log_max = options.retain_log;
  } else {
    return config.fail("log_retention", "must not be larger than retain_log_max");
  }
  return {};
}

Result<Members> members_of(const Config& config, const std::string& node_id,
                           const std::string& own_address) {
  Members members;
  const std::string given = config.string("address");
  for (std::size_t i = 0; i < config.count("peers"); ++i) {
    const std::string peer = Config::element("peers", i);
    Member member{config.string(peer + ".id"), config.string(peer + ".address")};
    const auto address = Address::parse(member.address);
    if (!address) return config.fail(peer + ".address", address.error().message());
    if (address->port == 0) return config.fail(peer + ".address", "a peer's port cannot be 0");
    if (member.id.empty()) member.id = address->host;
    if (member.id == node_id && !given.empty()) member.address = given;
    members.nodes.push_back(std::move(member));
  }
  if (std::ranges::count(members.nodes, node_id, &Member::id) == 0) {
    members.nodes.push_back({node_id, own_address});
  }
  for (std::size_t i = 0; i < config.count("peers"); ++i) {
    const Member& member = members.nodes[i];
    for (const Member& other : members.nodes) {
      if (other.id == member.id || other.address != member.address) continue;
      return config.fail(Config::element("peers", i) + ".address",
                         member.address + " is also the address of \"" + other.id + "\"");
    }
  }
  Members sorted;
  sorted.chosen_write_quorum = static_cast<uint32_t>(config.integer("write_quorum"));
  sorted.chosen_read_quorum = static_cast<uint32_t>(config.integer("read_quorum"));
  for (const auto& member : members.nodes) {
    if (sorted.contains(member.key())) {
      return config.fail("peers", "two peers have the id \"" + member.id + "\"");
    }
    sorted.insert(member);
  }
  if (sorted.write_quorum() > sorted.count()) {
    return config.fail("write_quorum", "is " + std::to_string(sorted.write_quorum()) +
                                           ", but the cluster has " +
                                           count_text(sorted.count(), "node"));
  }
  if (sorted.read_quorum() > sorted.count()) {
    return config.fail("read_quorum", "is " + std::to_string(sorted.read_quorum()) +
                                          ", but the cluster has " +
                                          count_text(sorted.count(), "node"));
  }
  return sorted;
}

}  // namespace

Result<LeaderFollowerOptions> LeaderFollowerOptions::from(const Config& config,
                                                          const std::string& node_id) {
  LeaderFollowerOptions options;
  options.cluster_id = config.string("cluster_id");
  options.listen = config.string("listen");
  if (const auto listen = Address::parse(options.listen); !listen) {
    return config.fail("listen", listen.error().message());
  }
  options.advertise = config.string("advertise");
  const std::string given = config.string("address");
  const std::string& address = given.empty() ? options.listen : given;
  if (const auto parts = Address::parse(address); !parts) {
    return config.fail("address", parts.error().message());
  }
  KVHOST_TRY_ASSIGN(options.members, members_of(config, node_id, address));
  options.leader = config.string("leader");
  if (options.leader.empty()) options.leader = options.members.nodes.front().id;
  if (!options.members.contains(node_key(options.leader))) {
    return config.fail("leader", "\"" + options.leader + "\" is neither this node nor a peer");
  }
  options.may_bootstrap = config.string("bootstrap") != "existing";
  options.forward = config.boolean("forward");
  options.heartbeat = nanoseconds(config, "heartbeat_interval");
  options.peer_timeout = nanoseconds(config, "peer_timeout");
  options.resume_delay = nanoseconds(config, "resume_delay");
  if (options.heartbeat >= options.peer_timeout) {
    return config.fail("heartbeat_interval",
                       "must be shorter than peer_timeout, or an idle leader appears unreachable");
  }
  KVHOST_TRY(read_retention(config, options));
  options.checkpoint_rate = config.bytes("checkpoint_rate");
  options.tls = {config.string("tls_ca"), config.string("tls_cert"), config.string("tls_key")};
  const bool any =
      options.tls.is_used() || !options.tls.certificate.empty() || !options.tls.key.empty();
  if (any &&
      (options.tls.ca.empty() || options.tls.certificate.empty() || options.tls.key.empty())) {
    return config.fail("tls_ca", "TLS requires all three of tls_ca, tls_cert and tls_key");
  }
  return options;
}

}  // namespace kvhost::leader_follower
