#include "session/sentinel_replies.hpp"

#include <utility>
#include <vector>

#include "session/session.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {

SentinelReplies::SentinelReplies(Session& session)
    : cluster_(session.server().sentinel.cluster()),
      is_sentinel_port_(session.server().is_sentinel_port),
      local_host_(Address::parse(session.client().local_address).value_or(Address()).host) {}

void SentinelReplies::answer(Arguments words, bool has_probe_failed, ReplyWriter& reply) const {
  const std::string question = words.size() > 1 ? lower(words[1].substr(0, 128)) : "";
  const bool has_master = cluster_->master() != nullptr && !has_probe_failed;
  if (words.size() == 2 && question == "myid") return reply.bulk(cluster_->own_id);
  if (words.size() == 2 && (question == "masters" || question == "primaries")) {
    reply.array(1);
    return write_master(has_master, reply);
  }
  const auto is = [&](std::string_view name, std::string_view alias = {}) {
    return words.size() == 3 && !question.empty() && (question == name || question == alias);
  };
  const bool is_named = words.size() == 3 && words[2] == cluster_->name;
  if (is("get-master-addr-by-name", "get-primary-addr-by-name")) {
    return write_address(is_named, reply);
  }
  if (!is("sentinels") && !is("ckquorum") && !is("master", "primary") &&
      !is("replicas", "slaves")) {
    return reply.error(
        "ERR this sentinel answers only MASTERS and MYID, and MASTER, REPLICAS, SENTINELS, "
        "CKQUORUM or GET-MASTER-ADDR-BY-NAME with a name; use `kvctl cluster` to change the "
        "cluster");
  }
  if (!is_named) {
    return reply.error("ERR No such master with that name; the master is named " + cluster_->name);
  }
  if (is("ckquorum")) {
    if (!cluster_->is_isolated) return reply.simple("OK this member reaches a majority of voters");
    return reply.error("NOQUORUM this member reaches no majority of the voters, or its disk hangs");
  }
  if (is("master", "primary")) {
    // To ask the next member, node-redis needs an error. A sentinel port gives one only if waiting
    // for this member may be useless, as when it knows a leader but cannot follow it.
    const bool awaits_election = cluster_->master() == nullptr && cluster_->can_name_master();
    if (has_master || (is_sentinel_port_ && awaits_election)) {
      return write_master(has_master, reply);
    }
    return reply.error("MASTERDOWN this member knows no leader with a quorum; ask another one");
  }
  const std::vector<SentinelMember> listed =
      is("sentinels") ? cluster_->sentinels : cluster_->replicas();
  reply.array(listed.size());
  for (const SentinelMember& member : listed) {
    write_member(member, is("sentinels") ? "sentinel" : "slave", reply);
  }
}

// ioredis gives up for good if +switch-master arrives while it finds no address to try, so the last
// leader is named during an election.
void SentinelReplies::write_address(bool is_named, ReplyWriter& reply) const {
  if (!is_named) return reply.null_array();
  if (cluster_->is_expelled || (is_sentinel_port_ && !cluster_->can_name_master())) {
    return reply.error(kCannotNameMaster);
  }
  const auto& leader = cluster_->last_leader;
  if (!leader || !(is_sentinel_port_ || cluster_->is_last_leader_recent)) return reply.null_array();
  reply.array(2);
  reply.bulk(address_of(*leader).host);
  reply.bulk(std::to_string(leader->address.port));
}

// redis-py asks the next sentinel only after an entry that is down.
void SentinelReplies::write_master(bool is_up, ReplyWriter& reply) const {
  SentinelMember shown = cluster_->last_leader.value_or(
      cluster_->members.empty() ? SentinelMember() : cluster_->members.front());
  shown.is_up = is_up;
  write_member(shown, "master", reply);
}

void SentinelReplies::write_member(const SentinelMember& member, std::string_view role,
                                   ReplyWriter& reply) const {
  const Address address = address_of(member);
  // Predis finds the first five fields by their positions.
  std::vector<std::pair<std::string_view, std::string>> fields = {
      {"name", role == "master" ? cluster_->name : address.to_string()},
      {"ip", address.host},
      {"port", std::to_string(address.port)},
      {"runid", member.id},
      {"flags", (member.is_up ? "" : "s_down,") + std::string(role) +
                    (member.is_up ? "" : ",disconnected")}};
  const SentinelMember* const master = cluster_->master();
  if (role != "sentinel") fields.emplace_back("role-reported", role);
  if (role == "master") {
    fields.insert(fields.end(),
                  {{"config-epoch", std::to_string(cluster_->term)},
                   {"num-slaves", std::to_string(cluster_->replicas().size())},
                   {"num-other-sentinels", std::to_string(cluster_->sentinels.size())},
                   {"quorum", std::to_string(cluster_->voters / 2 + 1)}});
  } else if (role == "slave") {
    fields.insert(fields.end(),
                  {{"master-link-status", master != nullptr && member.is_up ? "ok" : "err"},
                   {"master-host", master != nullptr ? address_of(*master).host : "?"},
                   {"master-port", std::to_string(master != nullptr ? master->address.port : 0)},
                   {"slave-priority", member.is_voter ? "100" : "0"}});
  }
  reply.map(fields.size());
  for (const auto& [field, value] : fields) {
    reply.bulk(field);
    reply.bulk(value);
  }
}

std::string SentinelReplies::info_section() const {
  const Address address = address_of(cluster_->last_leader.value_or(SentinelMember()));
  return "# Sentinel\r\nsentinel_masters:1\r\nsentinel_tilt:0\r\nsentinel_running_scripts:0\r\n"
         "sentinel_scripts_queue_length:0\r\nmaster0:name=" +
         cluster_->name + ",status=" + (cluster_->master() != nullptr ? "ok" : "sdown") +
         ",address=" + address.host + ":" + std::to_string(address.port) +
         ",slaves=" + std::to_string(cluster_->replicas().size()) +
         ",sentinels=" + std::to_string(cluster_->sentinels.size() + 1) + "\r\n";
}

std::string SentinelReplies::address_words(const SentinelMember& member) const {
  return address_of(member).host + " " + std::to_string(member.address.port);
}

std::string SentinelReplies::member_words(const SentinelMember& member,
                                          std::string_view role) const {
  return std::string(role) + " " + address_of(member).to_string() + " " + address_words(member) +
         " @ " + cluster_->name + " " + address_words(cluster_->last_leader.value_or(member));
}

Address SentinelReplies::address_of(const SentinelMember& member) const {
  return member.address.host.empty() ? Address{local_host_, member.address.port} : member.address;
}

}  // namespace kvhost::resp
