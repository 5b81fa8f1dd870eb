// What a client can learn about the node and its cluster.
#include <string>

#include "api/handlers.hpp"
#include "server/connection.hpp"

namespace kvhost::etcd {
namespace {

// The socket's address comes last, because the certificate may lack the IP address, and a forwarded
// port has another number.
std::string own_client_address(const Rpc& rpc, const ClusterView& cluster) {
  const EtcdOptions& options = rpc.environment().options;
  if (!options.advertise.empty()) return options.advertise;
  // etcd's gRPC clients name the first of their endpoints, which may be another member.
  const bool names_this_member = !rpc.head.is_grpc || cluster.others.empty();
  if (names_this_member && is_reachable_address(rpc.head.host)) return rpc.head.host;
  if (is_reachable_address(options.listen)) return options.listen;
  const std::string& local = rpc.connection().local_address();
  if (options.listen.ends_with(":0") || !is_reachable_address(cluster.peer_address)) return local;
  return cluster.peer_address.substr(0, cluster.peer_address.rfind(':')) +
         local.substr(local.rfind(':'));
}

void add_member(const Rpc& rpc, const MemberView& view, pb::MemberListResponse& response) {
  pb::Member& member = *response.add_members();
  member.set_id(id_of(view.name));
  member.set_name(view.name);
  member.set_islearner(view.is_learner);
  if (!view.peer_address.empty()) member.add_peerurls("kvhost://" + view.peer_address);
  if (view.client_address.empty()) return;
  member.add_clienturls((rpc.environment().node.uses_tls ? "https://" : "http://") +
                        view.client_address);
}

}  // namespace

Task serve_status(Rpc& rpc, const pb::StatusRequest& /*request*/, pb::StatusResponse& response) {
  const ClusterView& cluster = rpc.loop().refresh_cluster();
  response.set_version(rpc.environment().options.reported_version);
  // etcdctl 3.6 divides by the size, because etcd's file has a few pages even when it is empty.
  response.set_dbsize(std::max<int64_t>(static_cast<int64_t>(cluster.data_bytes), 4096));
  response.set_dbsizeinuse(response.dbsize());
  response.set_leader(cluster.leader_id);
  response.set_raftterm(cluster.term);
  response.set_raftindex(cluster.commit_index);
  response.set_raftappliedindex(cluster.applied_index);
  response.set_islearner(cluster.is_learner);
  for (const std::string& obstacle : readiness_of(rpc).obstacles) response.add_errors(obstacle);
  rpc.fill_header(*response.mutable_header(), rpc.tracking().last_revision());
  co_return {};
}

// Patroni asks before it logs in. Such a client learns only of the member that it has reached.
Task serve_members(Rpc& rpc, const pb::MemberListRequest& /*request*/,
                   pb::MemberListResponse& response) {
  const bool has_token = !rpc.head.token.empty();
  const Status login = co_await rpc.connection().logins().attach(rpc);
  if (!rpc.environment().node.requires_login || has_token) KVHOST_CO_TRY(login);
  const ClusterView& cluster = rpc.loop().refresh_cluster();
  add_member(
      rpc,
      {rpc.environment().node.node_id,
       is_reachable_address(cluster.peer_address) && login.is_ok() ? cluster.peer_address : "",
       own_client_address(rpc, cluster), cluster.is_learner},
      response);
  if (login.is_ok()) {
    for (const MemberView& other : cluster.others) add_member(rpc, other, response);
  }
  rpc.fill_header(*response.mutable_header(), 0);
  co_return {};
}

Task serve_alarm(Rpc& rpc, const pb::AlarmRequest& request, pb::AlarmResponse& response) {
  const ClusterView& cluster = rpc.loop().refresh_cluster();
  const pb::AlarmType active = cluster.is_full      ? pb::NOSPACE
                               : cluster.is_corrupt ? pb::CORRUPT
                                                    : pb::NONE;
  const bool is_match =
      active != pb::NONE && (request.alarm() == pb::NONE || request.alarm() == active);
  if (request.action() == pb::AlarmRequest::ACTIVATE ||
      (is_match && request.action() != pb::AlarmRequest::GET)) {
    co_return ApiError{
        GrpcCode::kUnimplemented,
        "kvhost raises and clears alarms itself; fix the cause and run `kvctl resume`"}
        .status();
  }
  if (is_match) {
    pb::AlarmMember& alarm = *response.add_alarms();
    alarm.set_memberid(cluster.member_id);
    alarm.set_alarm(active);
  }
  rpc.fill_header(*response.mutable_header(), rpc.tracking().last_revision());
  co_return {};
}

// Compaction returns space by itself, so there is nothing to do.
Task serve_defragment(Rpc& rpc, const pb::DefragmentRequest& /*request*/,
                      pb::DefragmentResponse& response) {
  rpc.fill_header(*response.mutable_header(), rpc.tracking().last_revision());
  co_return {};
}

}  // namespace kvhost::etcd
