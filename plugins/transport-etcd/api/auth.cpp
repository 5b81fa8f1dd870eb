// The login, and whether it is needed.
#include "api/handlers.hpp"
#include "kvhost/ticket.hpp"
#include "server/connection.hpp"

namespace kvhost::etcd {

Task serve_authenticate(Rpc& rpc, const pb::AuthenticateRequest& request,
                        pb::AuthenticateResponse& response) {
  if (!rpc.environment().node.requires_login) co_return errors::kNoAuthentication.status();
  KVHOST_CO_TRY(rpc.connection().logins().open(rpc));
  Call call;
  call.session = rpc.session->id();
  Status status;
  rpc.store().log_in(call, request.name(), request.password(), rpc.completion(status));
  co_await rpc.join();
  if (status.code() == StatusCode::UNAUTHENTICATED)
    co_return errors::kLoginFailed.status(status.message());
  KVHOST_CO_TRY(status);
  // Without a password, the client's certificate has logged in, and will do so for each call.
  if (!request.password().empty()) {
    issue_ticket(rpc.store(), call, rpc.completion(status, *response.mutable_token()));
    co_await rpc.join();
    KVHOST_CO_TRY(status);
  }
  rpc.fill_header(*response.mutable_header(), rpc.tracking().last_revision());
  co_return {};
}

Task serve_auth_status(Rpc& rpc, const pb::AuthStatusRequest& /*request*/,
                       pb::AuthStatusResponse& response) {
  response.set_enabled(rpc.environment().node.requires_login);
  rpc.fill_header(*response.mutable_header(), 0);
  co_return {};
}

}  // namespace kvhost::etcd
