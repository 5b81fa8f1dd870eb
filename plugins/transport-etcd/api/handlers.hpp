// The handlers of the methods. See Method for their contract.
//
// Threads:   the call's loop.
#pragma once

#include "rpc/rpc.hpp"

namespace kvhost::etcd {

// kv.cpp
Task serve_range(Rpc& rpc, const pb::RangeRequest& request, pb::RangeResponse& response);
Task serve_put(Rpc& rpc, const pb::PutRequest& request, pb::PutResponse& response);
Task serve_delete(Rpc& rpc, const pb::DeleteRangeRequest& request,
                  pb::DeleteRangeResponse& response);
Task serve_txn(Rpc& rpc, const pb::TxnRequest& request, pb::TxnResponse& response);
Task serve_compact(Rpc& rpc, const pb::CompactionRequest& request,
                   pb::CompactionResponse& response);
Task serve_hash(Rpc& rpc, const pb::HashKVRequest& request, pb::HashKVResponse& response);

// watch_stream.cpp
Task serve_watch(Rpc& rpc);

// leases.cpp
Task serve_grant(Rpc& rpc, const pb::LeaseGrantRequest& request, pb::LeaseGrantResponse& response);
Task serve_revoke(Rpc& rpc, const pb::LeaseRevokeRequest& request,
                  pb::LeaseRevokeResponse& response);
Task serve_time_to_live(Rpc& rpc, const pb::LeaseTimeToLiveRequest& request,
                        pb::LeaseTimeToLiveResponse& response);
Task serve_leases(Rpc& rpc, const pb::LeaseLeasesRequest& request,
                  pb::LeaseLeasesResponse& response);
Task serve_keep_alive(Rpc& rpc);

// elections.cpp
Task serve_lock(Rpc& rpc, const pb::LockRequest& request, pb::LockResponse& response);
Task serve_unlock(Rpc& rpc, const pb::UnlockRequest& request, pb::UnlockResponse& response);
Task serve_campaign(Rpc& rpc, const pb::CampaignRequest& request, pb::CampaignResponse& response);
Task serve_proclaim(Rpc& rpc, const pb::ProclaimRequest& request, pb::ProclaimResponse& response);
Task serve_resign(Rpc& rpc, const pb::ResignRequest& request, pb::ResignResponse& response);
Task serve_leader(Rpc& rpc, const pb::LeaderRequest& request, pb::LeaderResponse& response);
Task serve_observe(Rpc& rpc);

// auth.cpp
Task serve_authenticate(Rpc& rpc, const pb::AuthenticateRequest& request,
                        pb::AuthenticateResponse& response);
Task serve_auth_status(Rpc& rpc, const pb::AuthStatusRequest& request,
                       pb::AuthStatusResponse& response);

// maintenance.cpp
Task serve_status(Rpc& rpc, const pb::StatusRequest& request, pb::StatusResponse& response);
Task serve_members(Rpc& rpc, const pb::MemberListRequest& request,
                   pb::MemberListResponse& response);
Task serve_alarm(Rpc& rpc, const pb::AlarmRequest& request, pb::AlarmResponse& response);
Task serve_defragment(Rpc& rpc, const pb::DefragmentRequest& request,
                      pb::DefragmentResponse& response);

// probes.cpp
Readiness readiness_of(const Rpc& rpc);
Task serve_health(Rpc& rpc, const pb::HealthCheckRequest& request,
                  pb::HealthCheckResponse& response);
// Answers /health, /version, and /livez and /readyz with their checks. Returns false otherwise.
bool serve_page(Rpc& rpc);

}  // namespace kvhost::etcd
