#include "api/methods.hpp"

#include <algorithm>
#include <array>

#include "api/handlers.hpp"
#include "rpc/framing.hpp"
#include "server/connection.hpp"

namespace kvhost::etcd {
namespace {

template <auto Handler>
struct UnaryOf;

template <typename Request, typename Response, Task (*Handler)(Rpc&, const Request&, Response&)>
struct UnaryOf<Handler> {
  static Task run(Rpc& rpc, const Message& request, Message& response) {
    return Handler(rpc, static_cast<const Request&>(request), static_cast<Response&>(response));
  }
  static Message* make_request() { return new Request; }
  static Message* make_response() { return new Response; }
};

template <auto Handler>
constexpr Method unary(std::string_view path, std::string_view gateway_path,
                       Needs needs = Needs::kData) {
  using Of = UnaryOf<Handler>;
  return {path, gateway_path, needs, nullptr, &Of::run, &Of::make_request, &Of::make_response};
}

constexpr std::array kMethods = {
    unary<&serve_range>("/etcdserverpb.KV/Range", "/kv/range"),
    unary<&serve_put>("/etcdserverpb.KV/Put", "/kv/put"),
    unary<&serve_txn>("/etcdserverpb.KV/Txn", "/kv/txn"),
    unary<&serve_delete>("/etcdserverpb.KV/DeleteRange", "/kv/deleterange"),
    unary<&serve_compact>("/etcdserverpb.KV/Compact", "/kv/compaction"),
    Method{"/etcdserverpb.Watch/Watch", "/watch", Needs::kData, &serve_watch},
    unary<&serve_grant>("/etcdserverpb.Lease/LeaseGrant", "/lease/grant"),
    unary<&serve_revoke>("/etcdserverpb.Lease/LeaseRevoke", "/lease/revoke"),
    unary<&serve_time_to_live>("/etcdserverpb.Lease/LeaseTimeToLive", "/lease/timetolive"),
    unary<&serve_leases>("/etcdserverpb.Lease/LeaseLeases", "/lease/leases"),
    Method{"/etcdserverpb.Lease/LeaseKeepAlive", "/lease/keepalive", Needs::kData,
           &serve_keep_alive},
    unary<&serve_lock>("/v3lockpb.Lock/Lock", "/lock/lock"),
    unary<&serve_unlock>("/v3lockpb.Lock/Unlock", "/lock/unlock"),
    unary<&serve_campaign>("/v3electionpb.Election/Campaign", "/election/campaign"),
    unary<&serve_proclaim>("/v3electionpb.Election/Proclaim", "/election/proclaim"),
    unary<&serve_leader>("/v3electionpb.Election/Leader", "/election/leader"),
    unary<&serve_resign>("/v3electionpb.Election/Resign", "/election/resign"),
    Method{"/v3electionpb.Election/Observe", "/election/observe", Needs::kData, &serve_observe},
    unary<&serve_authenticate>("/etcdserverpb.Auth/Authenticate", "/auth/authenticate",
                               Needs::kNothing),
    unary<&serve_auth_status>("/etcdserverpb.Auth/AuthStatus", "/auth/status", Needs::kNothing),
    unary<&serve_members>("/etcdserverpb.Cluster/MemberList", "/cluster/member/list",
                          Needs::kNothing),
    unary<&serve_status>("/etcdserverpb.Maintenance/Status", "/maintenance/status", Needs::kLogin),
    unary<&serve_alarm>("/etcdserverpb.Maintenance/Alarm", "/maintenance/alarm", Needs::kLogin),
    unary<&serve_defragment>("/etcdserverpb.Maintenance/Defragment", "/maintenance/defragment",
                             Needs::kLogin),
    unary<&serve_hash>("/etcdserverpb.Maintenance/HashKV", "/maintenance/hashkv"),
    unary<&serve_health>("/grpc.health.v1.Health/Check", "", Needs::kNothing),
};

// What to use instead of the methods whose paths begin like this.
struct Substitute {
  std::string_view path;
  std::string_view gateway_path;
  std::string_view advice;
};
constexpr std::array<Substitute, 9> kSubstitutes = {{
    {"/etcdserverpb.Cluster/MemberAdd", "/cluster/member/add", "run `kvctl cluster add`"},
    {"/etcdserverpb.Cluster/MemberRemove", "/cluster/member/remove", "run `kvctl cluster remove`"},
    {"/etcdserverpb.Cluster/", "/cluster/", "run `kvctl cluster add` or `kvctl cluster remove`"},
    {"/etcdserverpb.Maintenance/MoveLeader", "/maintenance/transfer-leadership",
     "run `kvctl cluster transfer-leader`"},
    {"/etcdserverpb.Maintenance/Snapshot", "/maintenance/snapshot", "run `kvctl backup`"},
    {"/etcdserverpb.Maintenance/Hash", "/maintenance/hash", "run `kvctl cluster check`"},
    {"/etcdserverpb.Auth/User", "/auth/user/", "run `kvctl user`"},
    {"/etcdserverpb.Auth/Role", "/auth/role/",
     "define a [[security.role]] in the configuration, and run `kvctl user`"},
    {"/etcdserverpb.Auth/", "/auth/",
     "configure a [[security.authenticator]], or run `kvctl init`"},
}};

// Returns the part after the gateway's prefix, or an empty string.
std::string_view gateway_path_of(std::string_view path) {
  for (const std::string_view prefix : {"/v3/", "/v3beta/", "/v3alpha/"}) {
    if (!path.starts_with(prefix)) continue;
    path.remove_prefix(prefix.size() - 1);
    // Three methods of the leases also have an older path.
    return path.starts_with("/kv/lease/") ? path.substr(3) : path;
  }
  return {};
}

Result<const Method*> route(const RequestHead& head) {
  const std::string_view path = head.is_grpc ? head.path : gateway_path_of(head.path);
  const auto path_in = [&](const auto& row) { return head.is_grpc ? row.path : row.gateway_path; };
  const auto* const method = std::ranges::find(kMethods, path, path_in);
  if (method != kMethods.end() && !path.empty()) return method;
  std::string text = "kvhost does not implement " + head.path.substr(0, 200);
  for (const Substitute& substitute : kSubstitutes) {
    if (!path.starts_with(path_in(substitute))) continue;
    return ApiError{GrpcCode::kUnimplemented, text.append("; ").append(substitute.advice)}.status();
  }
  return ApiError{head.is_grpc ? GrpcCode::kUnimplemented : GrpcCode::kNotFound, text}.status();
}

Status read_head(Rpc& rpc) {
  const RequestHead& head = rpc.head;
  KVHOST_TRY_ASSIGN(rpc.method, route(head));
  if (head.method != "POST") {
    rpc.send_page(405, "text/plain", "the methods of etcd's API need POST\n");
    return {StatusCode::INVALID_ARGUMENT, "the request's method is not POST"};
  }
  // Otherwise any site could make a browser on this machine write to the node.
  if (head.is_from_web_page) {
    return ApiError{GrpcCode::kPermissionDenied, "requests from web pages are refused"}.status();
  }
  if (!head.timeout.empty()) {
    const std::optional<uint64_t> timeout_ns = parse_grpc_timeout(head.timeout);
    if (!timeout_ns) return {StatusCode::INVALID_ARGUMENT, "the header grpc-timeout is malformed"};
    rpc.deadline_ns = std::min(rpc.deadline_ns, rpc.loop().now_ns() + *timeout_ns);
  }
  const EtcdOptions& options = rpc.environment().options;
  rpc.max_request_bytes =
      rpc.method->needs == Needs::kNothing ? kMaxHeadBytes : options.max_request_bytes;
  if (rpc.connection().call_count() > std::size_t{2} * options.max_streams) {
    return errors::kTooManyRequests.status("too many cancelled calls are still running");
  }
  if (head.requires_leader && rpc.loop().cluster().leader_id == 0 &&
      rpc.loop().refresh_cluster().leader_id == 0) {
    return errors::kNoLeader.status();
  }
  return rpc.check_wanted();
}

bool is_tracked(const Rpc& rpc) {
  return rpc.tracking().tracked_from(rpc.environment().options.space) != 0;
}

Task wait_for_tracking(Rpc& rpc) {
  Retries retries(rpc);
  while (!is_tracked(rpc)) {
    Status status;
    rpc.tracking().track(tracking_call(rpc.environment(), rpc.loop().now_ns()), 0,
                         rpc.completion(status));
    co_await rpc.join();
    if (status.is_ok()) break;
    status = {StatusCode::STARTING, "the key space is not tracked yet: " + status.message()};
    if (!retries.allow(status)) co_return status;
    KVHOST_CO_TRY(co_await retries.pause());
  }
  co_return {};
}

// Returns whether the request has arrived.
Result<bool> poll_request(Rpc& rpc, Message& request, uint64_t until_ns) {
  KVHOST_TRY(rpc.check_wanted());
  KVHOST_TRY_ASSIGN(const bool has_arrived, rpc.try_receive(request));
  if (has_arrived) return true;
  if (rpc.is_input_complete) return Status(StatusCode::INVALID_ARGUMENT, "the call has no message");
  if (rpc.loop().now_ns() < until_ns) return false;
  return Status(StatusCode::REQUEST_TIMEOUT, "the request did not arrive within send_timeout");
}

Task serve_unary(Rpc& rpc) {
  const std::unique_ptr<Message> request(rpc.method->make_request());
  KVHOST_CO_TRY(co_await receive_request(rpc, *request));
  const std::unique_ptr<Message> response(rpc.method->make_response());
  for (Retries retries(rpc);; response->Clear()) {
    rpc.collected_bytes = 0;
    const Status status = co_await rpc.method->unary(rpc, *request, *response);
    if (rpc.status != 0) co_return status;  // the handler has streamed its response
    if (status.is_ok()) co_return rpc.is_closed ? rpc.check_wanted() : rpc.send(*response);
    if (!retries.allow(status)) co_return status;
    KVHOST_CO_TRY(co_await retries.pause());
  }
}

}  // namespace

Task receive_request(Rpc& rpc, Message& request) {
  const auto timeout_ns = static_cast<uint64_t>(rpc.environment().options.send_timeout.count());
  for (uint64_t until_ns = rpc.loop().now_ns() + timeout_ns;;) {
    if (rpc.is_held_back()) until_ns = rpc.loop().now_ns() + timeout_ns;
    const Result<bool> has_arrived = poll_request(rpc, request, until_ns);
    if (!has_arrived) co_return has_arrived.error();
    if (*has_arrived) co_return {};
    co_await rpc.change(std::min(until_ns, rpc.deadline_ns));
  }
}

Task serve(Rpc& rpc) {
  if (!rpc.head.is_grpc && serve_page(rpc)) co_return {};
  KVHOST_CO_TRY(read_head(rpc));
  const Method& method = *rpc.method;
  if (method.needs != Needs::kNothing)
    KVHOST_CO_TRY(co_await rpc.connection().logins().attach(rpc));
  if (method.needs == Needs::kData && !is_tracked(rpc))
    KVHOST_CO_TRY(co_await wait_for_tracking(rpc));
  const Method::Stream rest = method.is_stream() ? method.stream : &serve_unary;
  co_return co_await rest(rpc);
}

Retries::Retries(Rpc& rpc)
    : rpc_(rpc),
      until_ns_(std::min(rpc.deadline_ns,
                         rpc.loop().now_ns() + rpc.environment().request_timeout_ns())) {}

bool Retries::allow(const Status& status) const {
  const StatusCode code = status.code();
  const bool is_passing = code == StatusCode::STARTING || code == StatusCode::STALLED ||
                          (code == StatusCode::NO_QUORUM && !rpc_.head.requires_leader);
  return is_passing && rpc_.loop().now_ns() + kPauseNs < until_ns_ &&
         !rpc_.connection().is_draining();
}

Task Retries::pause() {
  const uint64_t until_ns = rpc_.loop().now_ns() + kPauseNs;
  while (rpc_.loop().now_ns() < until_ns && !rpc_.is_closed) co_await rpc_.change(until_ns);
  co_return rpc_.check_wanted();
}

Task with_retries(Rpc& rpc, const std::function<Task()>& attempt) {
  for (Retries retries(rpc);;) {
    const Status status = co_await attempt();
    const bool lacks_quorum =
        status.code() == StatusCode::NO_QUORUM || status.code() == StatusCode::DEADLINE_EXCEEDED;
    if (!lacks_quorum || rpc.loop().cluster().is_expelled) co_return status;
    KVHOST_CO_TRY(rpc.check_may_wait());
    KVHOST_CO_TRY(co_await retries.pause());
  }
}

}  // namespace kvhost::etcd
