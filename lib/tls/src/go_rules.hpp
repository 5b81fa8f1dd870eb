// What Go's crypto/x509, which raft's peers use, rejects in a chain that OpenSSL accepts.
//
// Threads:   any; a pure function.
// Errors:    a flaw is a phrase that follows the name of a certificate.
#pragma once

#include <string>
#include <vector>

#include "openssl.hpp"

namespace kvhost::tls {

// `chain` leads from a certificate to the trusted one, and `depth` is a position in it.
std::vector<std::string> flaws_for_go(const STACK_OF(X509) * chain, int depth);

}  // namespace kvhost::tls
