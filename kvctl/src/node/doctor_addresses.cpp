// doctor: the addresses and names under which the members know each other and present themselves.
#include <arpa/inet.h>

#include <algorithm>
#include <map>
#include <set>

#include "json_path.hpp"
#include "kvhost/advertised_address.hpp"
#include "node/doctor.hpp"

namespace kvhost::kvctl {
namespace {

// The nodes that have each value.
using NodesByValue = std::map<std::string, std::set<std::string>>;

std::string node_list(const std::set<std::string>& nodes) {
  std::string text;
  for (const std::string& node : nodes) text += (text.empty() ? "" : ", ") + node;
  return text;
}

// Two names may well mean the same machine.
bool is_numeric_address(const std::string& text) {
  const Result<Address> address = Address::parse(text);
  in6_addr ignored{};
  return address && is_reachable_address(text) &&
         (::inet_pton(AF_INET, address->host.c_str(), &ignored) == 1 ||
          ::inet_pton(AF_INET6, address->host.c_str(), &ignored) == 1);
}

// A link can work despite a wrong entry, because the other side opens it. Behind NAT, all peers use
// another address than the member's own, so that is suspect only if they cannot connect.
void look_at_peer_entries(const Member& member, const std::vector<Member>& members,
                          std::vector<Finding>& findings) {
  NodesByValue entries;
  bool is_connected = true;
  for (const Member& other : members) {
    if (!other.reached() || other.view().cluster != member.view().cluster) continue;
    for (const support::ViewPeer* const peer : other.peers()) {
      if (peer->id != member.node() || !is_numeric_address(peer->address)) continue;
      entries[peer->address].insert(other.node());
      is_connected = is_connected && peer->connected != false;
    }
  }
  const std::string& own = member.view().address;
  const bool knows_own = is_numeric_address(own);
  if (entries.size() < 2 && (is_connected || !knows_own)) return;
  entries.erase(own);
  if (entries.empty()) return;
  std::string found = knows_own ? member.node() + " is at " + own + ", but "
                                : "the members disagree about " + member.node() + ": ";
  for (const auto& [address, nodes] : entries) {
    found += node_list(nodes) + (nodes.size() == 1 ? " looks" : " look") + " for it at " + address +
             (address == entries.rbegin()->first ? "" : ", and ");
  }
  findings.push_back({.check = "addresses",
                      .found = found,
                      .remedy = "if it has moved, update `peers` in their files, and restart them. "
                                "No member needs to be recovered or replaced for that",
                      .is_warning = true});
}

// Sentinel clients believe whichever member they ask first.
void look_at_sentinels(const std::vector<Member>& members, std::vector<Finding>& findings) {
  const auto warn = [&findings](const std::string& found, const char* remedy) {
    findings.push_back({.check = "sentinel", .found = found, .remedy = remedy, .is_warning = true});
  };
  NodesByValue transports;
  NodesByValue advertised;
  NodesByValue names;
  std::set<std::string> all;
  for (const Member& member : members) {
    if (!member.reached() || member.status.shard) continue;
    all.insert(member.node());
    for (const boost::json::value& transport : array_at(member.status_json, {"transports"})) {
      const std::string kind = text_at(transport, {"name"});
      if (kind != "resp" && kind != "sentinel") continue;
      advertised[text_at(transport, {"info", "advertise"})].insert(member.node());
      const bool is_first = transports[kind].insert(member.node()).second;
      // A release before 0.6.0 does not report the name.
      if (!is_first || kind != "resp" || !member.status.node.oldest_release) continue;
      const std::string name = text_at(transport, {"info", "sentinel_name"});
      names[name.empty() ? member.view().cluster : name].insert(member.node());
    }
  }
  for (const auto& [address, nodes] : advertised) {
    if (address.empty() || nodes.size() < 2) continue;
    warn(node_list(nodes) + " advertise the same address " + address,
         "give each member its own `advertise`, or Sentinel clients write to the wrong one");
  }
  if (names.size() > 1) {
    std::string found;
    for (const auto& [name, nodes] : names) found += "; " + name + " on " + node_list(nodes);
    warn("the master's name differs:" + found.substr(1), "give all the same `sentinel_name`");
  }
  for (const std::string& node : transports["sentinel"]) {
    all.erase(node);
    if (transports["resp"].contains(node)) continue;
    warn(node + " has a Sentinel port but no Redis port",
         "add the transport resp, or Sentinel clients find no master while it leads");
  }
  if (!transports["sentinel"].empty() && !all.empty()) {
    warn("the Sentinel port is missing on " + node_list(all),
         "add the transport sentinel there, and reload");
  }
}

}  // namespace

void look_at_addresses(const std::vector<Member>& members, std::vector<Finding>& findings) {
  for (const Member& member : members) {
    if (member.reached()) look_at_peer_entries(member, members, findings);
  }
  look_at_sentinels(members, findings);
}

}  // namespace kvhost::kvctl
