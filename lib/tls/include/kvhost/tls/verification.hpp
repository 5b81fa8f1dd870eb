// Applies the rules of a handshake outside of one: to a context's own certificate, as the other
// side will, and to the certificate of a connection that is already open.
//
// Threads:   any.
// Lifetime:  values. A ClientChain outlives its session.
// Errors:    a flaw is a phrase that follows the name of a file, such as "has expired".
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "kvhost/tls/context.hpp"

struct stack_st_X509;

namespace kvhost::tls {

enum class Side : uint8_t { kServer, kClient };
// The implementation of TLS that the other side uses.
enum class Library : uint8_t { kOpenSsl, kGo };

// Why the other side will reject the context's certificate now, whichever authorities it trusts.
std::vector<std::string> flaws_of_certificate(const Context& context, Side side);
// The same for both sides, if the other side trusts the context's own authorities.
std::vector<std::string> flaws_of_peer_certificate(const Context& context, Library library);
// Why clients that accept the certificate of `in_use` may reject that of `context`.
std::vector<std::string> losses_of_certificate(const Context& context, const Context& in_use);
// Whether any of the context's authorities can vouch for a client now.
bool can_verify_clients(const Context& context);

bool has_alternative_names(const Context& context);
// Whether the context's certificate is for this host name or IP address. The common name counts
// only with `allows_common_name`, and only if the certificate has no DNS name.
bool is_certificate_for(const Context& context, const std::string& name, bool allows_common_name);

// A client's verified certificate and its issuers, up to the trusted one. Null if it showed none.
using ClientChain = std::shared_ptr<stack_st_X509>;

// Whether a server with this context would admit the client, apart from the certificates' dates.
bool admits(const Context& context, const ClientChain& chain);

}  // namespace kvhost::tls
