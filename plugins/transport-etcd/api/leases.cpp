// The service Lease.
#include <algorithm>
#include <vector>

#include "api/handlers.hpp"
#include "api/methods.hpp"
#include "kvhost/lease.hpp"

namespace kvhost::etcd {
namespace {

// Each renewal is a replicated write, so a stream's renewals run concurrently.
constexpr std::size_t kMostRenewals = 256;
constexpr std::size_t kMostUnsentRenewalBytes = 64 << 10;

int64_t whole_seconds(uint64_t ms) { return static_cast<int64_t>(ms / 1000); }

struct LeaseCall {
  void start(Rpc& rpc, const Call& call) {
    call_lease(rpc.store(), call, request, rpc.completion(status, leases));
  }

  LeaseRequest request;
  Status status{StatusCode::STARTING, "the lease call has not started"};
  std::vector<LeaseInfo> leases{};
};

Task run_lease_call(Rpc& rpc, LeaseCall& lease, pb::ResponseHeader& header) {
  const bool is_long =
      lease.request.action == LeaseAction::kRevoke && rpc.deadline_ns != UINT64_MAX;
  lease.start(rpc, is_long ? rpc.long_call() : rpc.call());
  co_await rpc.join();
  rpc.fill_header(header, rpc.tracking().last_revision());
  co_return lease.status;
}

Task renew_all(Rpc& rpc, std::vector<LeaseCall>& renewals) {
  Retries retries(rpc);
  const auto is_open = [](const LeaseCall& renewal) {
    return !renewal.status.is_ok() && renewal.status.code() != StatusCode::KEY_ABSENT;
  };
  for (;;) {
    for (LeaseCall& renewal : renewals) {
      // The calls that have started must be joined. A call that throws keeps its failure.
      if (is_open(renewal)) detail::swallowed([&] { renewal.start(rpc, rpc.call()); });
    }
    co_await rpc.join();
    const auto failed = std::ranges::find_if(renewals, is_open);
    if (failed == renewals.end()) co_return {};
    if (!retries.allow(failed->status)) co_return failed->status;
    KVHOST_CO_TRY(co_await retries.pause());
  }
}

Status receive_renewals(Rpc& rpc, std::vector<LeaseCall>& renewals) {
  pb::LeaseKeepAliveRequest request;
  while (renewals.size() < kMostRenewals && rpc.output.size() < kMostUnsentRenewalBytes) {
    KVHOST_TRY_ASSIGN(const bool has_arrived, rpc.try_receive(request));
    if (!has_arrived) break;
    renewals.push_back({{LeaseAction::kRenew, request.id()}});
  }
  return {};
}

}  // namespace

Task serve_grant(Rpc& rpc, const pb::LeaseGrantRequest& request, pb::LeaseGrantResponse& response) {
  if (request.ttl() > whole_seconds(KVH_LEASE_MAX_TTL_MS)) co_return errors::kTtlTooLarge.status();
  const int64_t ttl_s = std::max(request.ttl(), whole_seconds(KVH_LEASE_MIN_TTL_MS));
  LeaseCall grant{{LeaseAction::kGrant, request.id(), static_cast<uint64_t>(ttl_s) * 1000}};
  const Status status = co_await run_lease_call(rpc, grant, *response.mutable_header());
  KVHOST_CO_TRY(status.code() == StatusCode::CONFLICT ? errors::kLeaseExists.status() : status);
  response.set_id(grant.leases.at(0).id);
  response.set_ttl(ttl_s);
  co_return {};
}

Task serve_revoke(Rpc& rpc, const pb::LeaseRevokeRequest& request,
                  pb::LeaseRevokeResponse& response) {
  LeaseCall revoke{{LeaseAction::kRevoke, request.id()}};
  co_return co_await run_lease_call(rpc, revoke, *response.mutable_header());
}

Task serve_time_to_live(Rpc& rpc, const pb::LeaseTimeToLiveRequest& request,
                        pb::LeaseTimeToLiveResponse& response) {
  LeaseCall describe{
      {request.keys() ? LeaseAction::kDescribeKeys : LeaseAction::kDescribe, request.id()}};
  const Status status = co_await run_lease_call(rpc, describe, *response.mutable_header());
  response.set_id(request.id());
  response.set_ttl(-1);
  if (!status.is_ok()) co_return status.code() == StatusCode::KEY_ABSENT ? Status() : status;
  LeaseInfo& lease = describe.leases.at(0);
  response.set_ttl(whole_seconds(lease.remaining_ms));
  response.set_grantedttl(whole_seconds(lease.ttl_ms));
  for (LeaseKey& one : lease.keys) {
    if (one.space == rpc.environment().options.space) response.add_keys(std::move(one.key));
  }
  co_return {};
}

Task serve_leases(Rpc& rpc, const pb::LeaseLeasesRequest& /*request*/,
                  pb::LeaseLeasesResponse& response) {
  LeaseCall list{{LeaseAction::kList}};
  KVHOST_CO_TRY(co_await run_lease_call(rpc, list, *response.mutable_header()));
  for (const LeaseInfo& lease : list.leases) response.add_leases()->set_id(lease.id);
  co_return {};
}

Task serve_keep_alive(Rpc& rpc) {
  rpc.send_head();
  for (std::vector<LeaseCall> renewals;; renewals.clear()) {
    KVHOST_CO_TRY(rpc.check_wanted());
    KVHOST_CO_TRY(receive_renewals(rpc, renewals));
    // The revision precedes the renewals, so it cannot be later than the end of a renewed lease.
    const uint64_t revision = rpc.tracking().last_revision();
    KVHOST_CO_TRY(co_await renew_all(rpc, renewals));
    for (const LeaseCall& renewal : renewals) {
      pb::LeaseKeepAliveResponse response;
      rpc.fill_header(*response.mutable_header(), revision);
      response.set_id(renewal.request.id);
      if (renewal.status.is_ok()) response.set_ttl(whole_seconds(renewal.leases.at(0).ttl_ms));
      KVHOST_CO_TRY(rpc.send(response));
    }
    if (rpc.has_received_all()) co_return {};
    KVHOST_CO_TRY(rpc.check_may_wait());
    if (renewals.empty()) co_await rpc.idle();
  }
}

}  // namespace kvhost::etcd
