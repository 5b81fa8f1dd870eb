// The client's calls on leases.
#include <algorithm>

#include "client_impl.hpp"
#include "wire/lease.hpp"

namespace kvhost::client {
namespace {

Result<LeaseInfo> only_lease(Result<std::vector<LeaseInfo>> leases) {
  KVHOST_TRY(leases.status());
  if (leases->size() == 1) return std::move(leases->front());
  return Status(StatusCode::PROTOCOL_ERROR, "the reply does not describe exactly one lease");
}

}  // namespace

Result<std::vector<LeaseInfo>> Client::Impl::call_lease(const LeaseRequest& request,
                                                        const CallOptions& options) {
  // A renewal can be repeated like a read.
  const bool writes =
      request.action == LeaseAction::kGrant || request.action == LeaseAction::kRevoke;
  const Result<std::string> payload = call(
      routes.home, options, writes ? Effect::kWrite : Effect::kRead,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.lease(id, context,
                      {sizeof(kvh_lease_request), static_cast<uint32_t>(request.action), request.id,
                       request.ttl_ms});
      },
      to_text);
  if (payload) return tcp::decode_leases(*payload);
  if (payload.error().code() != StatusCode::NOT_SUPPORTED) return payload.error();
  return payload.error().with_context("leases need kvhost 0.3.0 on all members, and no shards");
}

Result<LeaseInfo> Client::grant_lease(std::chrono::milliseconds ttl, int64_t id,
                                      const CallOptions& options) {
  const auto ttl_ms = static_cast<uint64_t>(std::max<int64_t>(ttl.count(), 0));
  return only_lease(impl_->call_lease({LeaseAction::kGrant, id, ttl_ms}, options));
}

Result<LeaseInfo> Client::renew_lease(int64_t id, const CallOptions& options) {
  return only_lease(impl_->call_lease({LeaseAction::kRenew, id}, options));
}

Status Client::revoke_lease(int64_t id, const CallOptions& options) {
  return impl_->call_lease({LeaseAction::kRevoke, id}, options).status();
}

Result<LeaseInfo> Client::describe_lease(int64_t id, bool with_keys, const CallOptions& options) {
  const LeaseAction action = with_keys ? LeaseAction::kDescribeKeys : LeaseAction::kDescribe;
  return only_lease(impl_->call_lease({action, id}, options));
}

Result<std::vector<LeaseInfo>> Client::list_leases(const CallOptions& options) {
  return impl_->call_lease({LeaseAction::kList}, options);
}

}  // namespace kvhost::client
