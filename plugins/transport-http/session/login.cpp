#include "session/login.hpp"

#include <algorithm>

#include "kvhost/authenticator.hpp"
#include "kvhost/base64.hpp"
#include "message/request.hpp"

namespace kvhost::http {

bool StoreSession::serves(std::string_view authorization) const {
  // A proxy may send the requests of several clients over one connection.
  return equal_secrets(authorization, authorization_) && store_.is_logged_in(id_);
}

Result<HeaderCredentials> parse_authorization(std::string_view value) {
  const std::string_view scheme = value.substr(0, value.find(' '));
  value.remove_prefix(std::min(value.find_first_not_of(' ', scheme.size()), value.size()));
  if (equals_ignoring_case(scheme, "Bearer") && !value.empty()) {
    return HeaderCredentials{"", std::string(value)};
  }
  if (equals_ignoring_case(scheme, "Basic")) {
    const std::string pair = decode_base64(value).value_or("");
    if (const auto colon = pair.find(':'); colon != std::string::npos) {
      return HeaderCredentials{pair.substr(0, colon), pair.substr(colon + 1)};
    }
  }
  return Status(StatusCode::UNAUTHENTICATED,
                "the Authorization header must be \"Bearer TOKEN\", or \"Basic\" followed by "
                "USER:TOKEN in base64");
}

}  // namespace kvhost::http
