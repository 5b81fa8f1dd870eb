// A sentinel's description of one state of the cluster, for one client.
//
// Threads:   the session's.
#pragma once

#include <string>
#include <string_view>

#include "command/command.hpp"
#include "server/sentinel_view.hpp"

namespace kvhost::resp {

// Predis asks the next sentinel after an error with this prefix, and gives up after any other.
inline constexpr std::string_view kCannotNameMaster =
    "IDONTKNOW this member knows no leader, and cannot learn of one now; ask another sentinel";

class SentinelReplies {
 public:
  explicit SentinelReplies(Session& session);

  const SentinelCluster& cluster() const { return *cluster_; }
  // Answers the command SENTINEL. `has_probe_failed` overrules the view about the master.
  void answer(Arguments words, bool has_probe_failed, ReplyWriter& reply) const;
  // The section of INFO.
  std::string info_section() const;

  // The parts of events: "HOST PORT", and a member as in "slave NAME HOST PORT @ MASTER HOST PORT".
  std::string address_words(const SentinelMember& member) const;
  std::string member_words(const SentinelMember& member, std::string_view role) const;

 private:
  void write_address(bool is_named, ReplyWriter& reply) const;
  void write_master(bool is_up, ReplyWriter& reply) const;
  void write_member(const SentinelMember& member, std::string_view role, ReplyWriter& reply) const;
  Address address_of(const SentinelMember& member) const;

  const SentinelView::Cluster cluster_;
  const bool is_sentinel_port_;
  const std::string local_host_;  // the address that the client connected to
};

}  // namespace kvhost::resp
