// The login, and whether it is needed.
#include "api/handlers.hpp"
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
  // Only a token logs in without a user name, and a token is valid on every member.
  rpc.store().log_in(call, {}, request.password(), rpc.completion(status));
  co_await rpc.join();
  if (!status.is_ok())
    co_return errors::kLoginFailed.status("give the user's token as the password");
  response.set_token(request.password());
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
