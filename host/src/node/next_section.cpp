#include "node/next_section.hpp"

#include <algorithm>
#include <array>

#include "kvhost/listen.hpp"
#include "kvhost/size_text.hpp"
#include "node/node_plan.hpp"

namespace kvhost::host {
namespace {

// Like `peers` and `cluster_id`, these names are customary, and a strategy may lack them.
constexpr std::array<const char*, 2> kQuorumOptions = {"write_quorum", "read_quorum"};

OptionValue option_or_empty(const OptionValues& options, const char* name) {
  const OptionValue* const value = options.find(name);
  return value == nullptr ? OptionValue() : *value;
}

// The addresses by node id. The id defaults to the host.
boost::json::object listed_peers(const OptionValues& options) {
  boost::json::object peers;
  const OptionValue list = option_or_empty(options, "peers");
  for (const OptionValues& peer : list.tables) {
    const std::string id = option_or_empty(peer, "id").string;
    const std::string address = option_or_empty(peer, "address").string;
    peers[id.empty() ? Address::parse(address).value_or(Address()).host : id] = address;
  }
  return peers;
}

}  // namespace

Status NextSection::check_port(const OptionValues& running) const {
  auto address = Address::parse(option_or_empty(options, "listen").string);
  if (!address) return {};
  const auto held = Address::parse(option_or_empty(running, "listen").string);
  if (held && held->port == address->port) address->port = 0;
  const Status bound = listen_on(address->to_string()).status();
  if (bound) return {};
  return {StatusCode::CONFIG_ERROR, "[replication.options] listen: " + bound.message()};
}

Status NextSection::check_members(const std::vector<std::string>& members,
                                  const std::string& self) const {
  for (const char* const name : kQuorumOptions) {
    const int64_t quorum = option_or_empty(options, name).integer;
    if (quorum <= std::ssize(members)) continue;
    return {StatusCode::CONFIG_ERROR, std::string("[replication.options] ") + name + " is " +
                                          std::to_string(quorum) + ", but the cluster has " +
                                          count_text(members.size(), "member")};
  }
  const OptionValue list = option_or_empty(options, "peers");
  const bool has_ids = list.tables.empty() || list.tables.front().find("id") != nullptr;
  if (list.type != OptionType::kTables || !has_ids) return {};
  const boost::json::object peers = listed_peers(options);
  for (const std::string& id : members) {
    if (id == self || peers.contains(id)) continue;
    return {StatusCode::CONFIG_ERROR, "[replication.options] peers does not list the member " + id};
  }
  // A sole node may already list the peers that `cluster add` will bring.
  for (const auto& peer : peers) {
    const std::string id = peer.key();
    if (members.size() == 1 || std::ranges::count(members, id) != 0) continue;
    return {StatusCode::CONFIG_ERROR,
            "[replication.options] peers lists " + id + ", which is not a member"};
  }
  return {};
}

boost::json::object NextSection::describe() const {
  boost::json::object shared{{"plugin", strategy},
                             {"cluster_id", option_or_empty(options, "cluster_id").string},
                             {"tls", has_peer_tls(options)}};
  for (const char* const name : kQuorumOptions) {
    shared[name] = option_or_empty(options, name).integer;
  }
  const std::string address = option_or_empty(options, "address").string;
  return {{"shared", shared},
          {"address", address.empty() ? option_or_empty(options, "listen").string : address},
          {"peers", listed_peers(options)}};
}

}  // namespace kvhost::host
