#include "node/next_section.hpp"

#include <algorithm>
#include <array>

#include "kvhost/listen.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/tls/certificates.hpp"

namespace kvhost::host {
namespace {

// Like `peers` and `cluster_id`, these names are customary, and a strategy may lack them.
constexpr std::array<const char*, 2> kQuorumOptions = {"write_quorum", "read_quorum"};

OptionValue option_or_empty(const OptionValues& options, const char* name) {
  const OptionValue* const value = options.find(name);
  return value == nullptr ? OptionValue() : *value;
}

// The addresses by node id. The id defaults to the host.
support::ByName<std::string> listed_peers(const OptionValues& options) {
  support::ByName<std::string> peers;
  const OptionValue list = option_or_empty(options, "peers");
  for (const OptionValues& peer : list.tables) {
    const std::string id = option_or_empty(peer, "id").string;
    const std::string address = option_or_empty(peer, "address").string;
    peers.emplace_back(id.empty() ? Address::parse(address).value_or(Address()).host : id, address);
  }
  return peers;
}

}  // namespace

Status check_ports(const NodePlan& plan, const std::vector<std::string>& held) {
  for (const ComponentPage& component : plan.pages()) {
    auto address = Address::parse(option_or_empty(*component.values, "listen").string);
    if (!address) continue;
    for (const std::string& own : held) {
      if (Address::parse(own).value_or(Address()).port == address->port) address->port = 0;
    }
    const Status bound = listen_on(address->to_string()).status();
    if (bound) continue;
    return bound.with_message("[" + component.section + ".options] listen: " + bound.message());
  }
  return {};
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
  const auto peers = listed_peers(options);
  for (const std::string& id : members) {
    if (id == self || !support::value_named(peers, id).empty()) continue;
    return {StatusCode::CONFIG_ERROR, "[replication.options] peers does not list the member " + id};
  }
  // A sole node may already list the peers that `cluster add` will bring.
  for (const auto& [id, address] : peers) {
    if (members.size() == 1 || std::ranges::count(members, id) != 0) continue;
    return {StatusCode::CONFIG_ERROR,
            "[replication.options] peers lists " + id + ", which is not a member"};
  }
  return {};
}

Result<support::PreparedSection> NextSection::describe() const {
  support::PreparedSection all;
  all.shared = {.plugin = strategy,
                .cluster_id = option_or_empty(options, "cluster_id").string,
                .tls = has_peer_tls(options),
                .write_quorum = option_or_empty(options, "write_quorum").integer,
                .read_quorum = option_or_empty(options, "read_quorum").integer};
  all.address = option_or_empty(options, "address").string;
  if (all.address.empty()) all.address = option_or_empty(options, "listen").string;
  all.peers = listed_peers(options);
  for (const auto& [name, pem] : {std::pair("tls_cert", &all.tls_cert), {"tls_ca", &all.tls_ca}}) {
    const std::string path = option_or_empty(options, name).string;
    if (path.empty()) continue;
    KVHOST_TRY_ASSIGN(*pem, tls::certificates_as_pem({name, path}));
  }
  return all;
}

}  // namespace kvhost::host
