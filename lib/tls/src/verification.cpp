#include "kvhost/tls/verification.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <new>

#include "go_rules.hpp"
#include "kvhost/assert.hpp"
#include "openssl.hpp"

namespace kvhost::tls {
namespace {

struct Problem {
  int code;
  int depth;  // 0 for the certificate itself, 1 for its issuer, and so on
};

int note_problem(int is_ok, X509_STORE_CTX* verification) noexcept {
  if (is_ok == 1) return 1;
  try {
    static_cast<std::vector<Problem>*>(X509_STORE_CTX_get_app_data(verification))
        ->push_back(
            {X509_STORE_CTX_get_error(verification), X509_STORE_CTX_get_error_depth(verification)});
    return 1;
  } catch (const std::bad_alloc&) {
    return 0;
  }
}

// Unlike a handshake, it continues after the first problem. `configure` sets the rules.
// `chain` receives the certificates from this one up to the trusted one.
template <typename Configure>
std::vector<Problem> problems_of(X509* certificate, STACK_OF(X509) * issuers, X509_STORE* trusted,
                                 Configure configure, Owned<STACK_OF(X509)>* chain = nullptr) {
  KVHOST_INVARIANT(certificate != nullptr, "there is no certificate to verify");
  const Owned<X509_STORE_CTX> verification(X509_STORE_CTX_new());
  if (!verification ||
      X509_STORE_CTX_init(verification.get(), trusted, certificate, issuers) != 1) {
    throw std::bad_alloc();
  }
  std::vector<Problem> problems;
  X509_STORE_CTX_set_app_data(verification.get(), &problems);
  X509_STORE_CTX_set_verify_cb(verification.get(), &note_problem);
  configure(verification.get());
  if (X509_verify_cert(verification.get()) != 1) {
    problems.push_back({X509_STORE_CTX_get_error(verification.get()), 0});
  }
  if (chain != nullptr) chain->reset(X509_STORE_CTX_get1_chain(verification.get()));
  ERR_clear_error();
  return problems;
}

bool means_unknown_authority(int code) {
  return code == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT ||
         code == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
         code == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE ||
         code == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT ||
         code == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN;
}

std::string flaw_of(const Problem& problem, Side side) {
  if (means_unknown_authority(problem.code)) return "is not signed by an authority in tls_ca";
  const std::string subject = problem.depth == 0 ? "" : "has an issuer that ";
  switch (problem.code) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return subject + "has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return subject + "is not valid yet";
    case X509_V_ERR_INVALID_PURPOSE:
      return subject + "is not valid for " +
             (side == Side::kServer ? "server authentication (serverAuth)"
                                    : "client authentication (clientAuth)");
    default:
      return subject + "fails verification (" + X509_verify_cert_error_string(problem.code) + ")";
  }
}

STACK_OF(X509) * issuers_of(const Context& context) {
  STACK_OF(X509)* issuers = nullptr;
  SSL_CTX_get0_chain_certs(context.get(), &issuers);
  return issuers;
}

std::vector<Problem> own_problems(const Context& context, X509_STORE* trusted, Side side,
                                  Owned<STACK_OF(X509)>* chain = nullptr) {
  return problems_of(
      SSL_CTX_get0_certificate(context.get()), issuers_of(context), trusted,
      [&](X509_STORE_CTX* verification) {
        X509_STORE_CTX_set_default(verification,
                                   side == Side::kServer ? "ssl_server" : "ssl_client");
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(verification),
                                         SSL_CTX_get_security_level(context.get()));
      },
      chain);
}

void add_once(std::vector<std::string>& flaws, std::string flaw) {
  if (std::ranges::count(flaws, flaw) == 0) flaws.push_back(std::move(flaw));
}

// Go accepts anyExtendedKeyUsage in place of serverAuth and clientAuth, and OpenSSL does not.
bool is_accepted_by_go(const Problem& problem, const STACK_OF(X509) * chain) {
  X509* const certificate = sk_X509_value(chain, problem.depth);
  return problem.code == X509_V_ERR_INVALID_PURPOSE && certificate != nullptr &&
         (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) != 0 &&
         (X509_get_extended_key_usage(certificate) & XKU_ANYEKU) != 0;
}

// The host names and IP addresses in the subjectAltName.
std::vector<std::string> alternative_names_of(const Context& context) {
  const Owned<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(
      SSL_CTX_get0_certificate(context.get()), NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> texts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const auto* const value = static_cast<const ASN1_STRING*>(
        GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type));
    if (type != GEN_DNS && type != GEN_IPADD) continue;
    const unsigned char* const bytes = ASN1_STRING_get0_data(value);
    const int size = ASN1_STRING_length(value);
    if (type == GEN_DNS) {
      texts.emplace_back(bytes, bytes + size);
    } else if (size == 4 || size == 16) {
      std::array<char, INET6_ADDRSTRLEN> text{};
      texts.emplace_back(
          inet_ntop(size == 4 ? AF_INET : AF_INET6, bytes, text.data(), text.size()));
    }
  }
  return texts;
}

// The issuer that each certificate of the context's file names, from the first to the last.
std::vector<std::string> issuer_names_of(const Context& context) {
  const STACK_OF(X509)* const issuers = issuers_of(context);
  std::vector<std::string> names;
  const auto add = [&](const X509* certificate) {
    std::array<char, 256> text{};
    X509_NAME_oneline(X509_get_issuer_name(certificate), text.data(), text.size());
    names.emplace_back(text[0] == '/' ? &text[1] : text.data());
  };
  add(SSL_CTX_get0_certificate(context.get()));
  for (int i = 0; i < sk_X509_num(issuers); ++i) add(sk_X509_value(issuers, i));
  return names;
}

}  // namespace

std::vector<std::string> flaws_of_certificate(const Context& context, Side side) {
  // The other side may trust the nearest issuer, so what lies above it cannot count as a flaw.
  const Owned<X509_STORE> trusted(X509_STORE_new());
  if (!trusted) throw std::bad_alloc();
  X509_STORE_set_flags(trusted.get(), X509_V_FLAG_PARTIAL_CHAIN);
  const STACK_OF(X509)* const issuers = issuers_of(context);
  for (int i = 0; i < sk_X509_num(issuers); ++i) {
    if (X509_STORE_add_cert(trusted.get(), sk_X509_value(issuers, i)) != 1) throw std::bad_alloc();
  }
  std::vector<std::string> flaws;
  for (const Problem& problem : own_problems(context, trusted.get(), side)) {
    if (problem.depth > 1 || means_unknown_authority(problem.code)) continue;
    add_once(flaws, flaw_of(problem, side));
  }
  return flaws;
}

std::vector<std::string> flaws_of_peer_certificate(const Context& context, Library library) {
  std::vector<std::string> flaws;
  Owned<STACK_OF(X509)> chain;
  for (const Side side : {Side::kServer, Side::kClient}) {
    X509_STORE* const trusted = SSL_CTX_get_cert_store(context.get());
    for (const Problem& problem : own_problems(context, trusted, side, &chain)) {
      if (library == Library::kGo && is_accepted_by_go(problem, chain.get())) continue;
      add_once(flaws, flaw_of(problem, side));
    }
  }
  for (int depth = 0; library == Library::kGo && depth < sk_X509_num(chain.get()); ++depth) {
    for (const std::string& flaw : flaws_for_go(chain.get(), depth)) {
      add_once(flaws, (depth == 0 ? "" : "has an issuer that ") + flaw);
    }
  }
  return flaws;
}

std::vector<std::string> losses_of_certificate(const Context& context, const Context& in_use) {
  std::vector<std::string> losses;
  for (const std::string& name : alternative_names_of(in_use)) {
    if (is_certificate_for(context, name, false)) continue;
    losses.push_back("lacks " + name +
                     " in its subjectAltName, unlike the certificate in use, so clients that "
                     "connect to that name will reject it");
  }
  const std::string authority = issuer_names_of(in_use).back();
  if (std::ranges::count(issuer_names_of(context), authority) == 0) {
    losses.push_back("does not lead to " + authority +
                     ", unlike the certificate in use, so clients that trust only that authority "
                     "will reject it. If an intermediate certificate is missing, append it to the "
                     "file and reload again");
  }
  return losses;
}

bool can_verify_clients(const Context& context) {
  const Owned<STACK_OF(X509)> authorities(
      X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context.get())));
  for (int i = 0; i < sk_X509_num(authorities.get()); ++i) {
    X509* const authority = sk_X509_value(authorities.get(), i);
    // The file may also hold the certificate of a single client.
    if (X509_cmp_timeframe(nullptr, X509_get0_notBefore(authority),
                           X509_get0_notAfter(authority)) == 0 &&
        (X509_check_purpose(authority, X509_PURPOSE_SSL_CLIENT, 1) > 0 ||
         X509_check_purpose(authority, X509_PURPOSE_SSL_CLIENT, 0) > 0)) {
      return true;
    }
  }
  return false;
}

bool has_alternative_names(const Context& context) {
  const X509* const certificate = SSL_CTX_get0_certificate(context.get());
  return X509_get_ext_by_NID(certificate, NID_subject_alt_name, -1) >= 0;
}

bool is_certificate_for(const Context& context, const std::string& name, bool allows_common_name) {
  X509* const certificate = SSL_CTX_get0_certificate(context.get());
  const unsigned flags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS |
                         (allows_common_name ? 0U : X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  const bool is_named = X509_check_ip_asc(certificate, name.c_str(), 0) == 1 ||
                        X509_check_host(certificate, name.data(), name.size(), flags, nullptr) == 1;
  ERR_clear_error();
  return is_named;
}

bool admits(const Context& context, const ClientChain& chain) {
  if (!chain) {
    return (SSL_CTX_get_verify_mode(context.get()) & SSL_VERIFY_FAIL_IF_NO_PEER_CERT) == 0;
  }
  const auto is_trusted = [&](int index) {
    return problems_of(sk_X509_value(chain.get(), index), chain.get(),
                       SSL_CTX_get_cert_store(context.get()),
                       [](X509_STORE_CTX* verification) {
                         X509_STORE_CTX_set_flags(verification, X509_V_FLAG_NO_CHECK_TIME);
                       })
        .empty();
  };
  // Usually the authority is still in the file, which takes no signature to find out.
  return is_trusted(sk_X509_num(chain.get()) - 1) || is_trusted(0);
}

}  // namespace kvhost::tls
