#include "cluster/change_checks.hpp"

#include <algorithm>
#include <set>

#include "diagnosis/released_strategies.hpp"
#include "json_path.hpp"
#include "kvhost/address.hpp"
#include "kvhost/tls/certificates.hpp"

namespace kvhost::kvctl {
namespace {

// Names and wildcards may stand for any host, so only IPv4 addresses are compared.
bool addresses_differ(const std::string& listed, const std::string& own) {
  const auto first = Address::parse(listed);
  const auto second = Address::parse(own);
  if (!first || !second) return false;
  const auto is_exact = [](const std::string& host) {
    return !host.empty() && host != "0.0.0.0" &&
           host.find_first_not_of("0123456789.") == std::string::npos;
  };
  return first->port != second->port ||
         (is_exact(first->host) && is_exact(second->host) && first->host != second->host);
}

// Whether the host at which `one` lists `other` is known to be another machine or interface.
bool lists_wrong_host(const Participant& one, const Participant& other) {
  const auto listed = support::value_named(one.section.moved_peers, other.name());
  const auto is_own = [&](const std::string& host) {
    return std::ranges::any_of(other.section.own_hosts, [&](const std::string& own) {
      return own == host || (own == support::kAnyLoopbackHost && Address{host, 0}.is_loopback());
    });
  };
  return !listed.empty() && !other.section.own_hosts.empty() &&
         std::ranges::none_of(listed, is_own);
}

// Each member has checked its own files, but not against the others' authorities and addresses.
Status check_trusts(const Participant& one, const Participant& other, const std::string& dialed) {
  const std::string chain = other.section.tls_cert.value_or("");
  const std::string authorities = one.section.tls_ca.value_or("");
  if (chain.empty() || authorities.empty()) return {};
  const bool verifies_host = support::released_strategy(one.section.shared.plugin).tls_is_go;
  const std::string host = verifies_host ? Address::parse(dialed).value_or(Address()).host : "";
  const std::string flaw = tls::flaw_for_peer(chain, authorities, host);
  if (flaw.empty()) return {};
  return {StatusCode::CONFIG_ERROR,
          one.name() + " would reject the tls_cert of " + other.name() + ": " + flaw +
              ". Issue it from an authority in tls_ca" +
              (host.empty() ? "" : ", with " + host + " in its subjectAltName")};
}

Status check_pair_agrees(const Participant& one, const Participant& other) {
  const boost::json::value options = support::to_json(one.section.shared);
  for (const auto& option : options.as_object()) {
    const char* const name = option.key_c_str();
    const auto shown = [&](const Participant& of) {
      return text_at(support::to_json(of.section.shared), {name});
    };
    if (shown(one) == shown(other)) continue;
    return {StatusCode::CONFIG_ERROR, std::string("the new [replication] sections differ: ") +
                                          name + " is \"" + shown(one) + "\" on " + one.name() +
                                          ", but \"" + shown(other) + "\" on " + other.name()};
  }
  const std::string listed = support::value_named(one.section.peers, other.name());
  const std::string& own = other.section.address;
  if (!addresses_differ(listed, own) && !lists_wrong_host(one, other)) {
    return check_trusts(one, other, listed);
  }
  if (!addresses_differ(listed, own)) {
    return {StatusCode::CONFIG_ERROR,
            one.name() + " lists " + other.name() + " at " + listed +
                ", which is not an address on which that member will listen; correct the option "
                "peers. Behind NAT, keep the present host until the strategy has changed"};
  }
  return {StatusCode::CONFIG_ERROR,
          one.name() + " lists " + other.name() + " at " + listed + ", but that member will use " +
              own + "; correct the option peers, or that member's listen or address"};
}

}  // namespace

std::string id_list(const std::vector<std::string>& ids) {
  std::string list;
  for (const std::string& id : ids) list += (list.empty() ? "" : ", ") + id;
  return list;
}

std::string Participant::name() const {
  if (has_answered()) return state.node;
  return member.node().empty() ? member.endpoint : member.node();
}

void drop_surplus(std::vector<Participant>& all) {
  std::set<std::string> answered;
  for (const Participant& one : all) {
    if (one.has_answered()) answered.insert(one.name());
  }
  std::erase_if(all, [&](const Participant& one) {
    const bool is_stale = one.member.client == nullptr && one.member.node().empty();
    return is_stale || (!one.has_answered() && answered.contains(one.name()));
  });
}

Status check_is_ready(Participant& one, std::chrono::milliseconds timeout) {
  const auto section = ask_section(*one.member.client, "ready", timeout);
  if (!section) return section.error().with_context(one.name());
  const auto readiness = from_json<NodeReadiness>(*section);
  if (readiness.ready) return {};
  return {StatusCode::NO_QUORUM, one.name() + " is not ready: " + prose_of(readiness.reasons)};
}

Result<Participant*> leader_of_whole_cluster(std::vector<Participant>& all) {
  std::vector<std::string> found;
  for (const Participant& one : all) {
    KVHOST_TRY(one.member.failure.with_context(one.member.endpoint));
    found.push_back(one.name());
  }
  std::ranges::sort(found);
  for (const Participant& one : all) {
    if (one.state.members == found) continue;
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the endpoints lead to " + id_list(found) + ", but the cluster of " + one.name() +
                      " consists of " + id_list(one.state.members) +
                      "; list exactly the members of one cluster with --endpoint");
  }
  for (Participant& one : all) {
    if (one.state.leads) return &one;
  }
  return Status(StatusCode::NO_QUORUM, "the cluster has no leader");
}

Status check_sections_agree(const std::vector<Participant>& all) {
  for (const Participant& one : all) {
    for (const Participant& other : all) {
      if (&one != &other) KVHOST_TRY(check_pair_agrees(one, other));
    }
  }
  return {};
}

}  // namespace kvhost::kvctl
