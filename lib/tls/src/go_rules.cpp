#include "go_rules.hpp"

#include <algorithm>
#include <array>
#include <initializer_list>

namespace kvhost::tls {
namespace {

bool is_among(int number, std::initializer_list<int> numbers) {
  return std::ranges::find(numbers, number) != numbers.end();
}

bool has_go_signature(X509* certificate) {
  int digest = NID_undef;
  int algorithm = NID_undef;
  uint32_t flags = 0;
  if (X509_get_signature_info(certificate, &digest, &algorithm, nullptr, &flags) != 1) return false;
  if (algorithm == NID_ED25519) return true;
  // For RSA-PSS, the flag means that the salt and the mask match the digest.
  return is_among(digest, {NID_sha256, NID_sha384, NID_sha512}) &&
         is_among(algorithm, {NID_rsaEncryption, NID_rsassaPss, NID_X9_62_id_ecPublicKey}) &&
         (flags & X509_SIG_INFO_TLS) != 0;
}

bool has_go_key(const X509* certificate, bool is_issuer) {
  const EVP_PKEY* const key = X509_get0_pubkey(certificate);
  if (key == nullptr) return false;
  if (is_among(EVP_PKEY_get_base_id(key), {EVP_PKEY_RSA, EVP_PKEY_ED25519})) return true;
  std::array<char, 64> name{};
  if (EVP_PKEY_get_group_name(key, name.data(), name.size(), nullptr) != 1) return false;
  const int curve = OBJ_txt2nid(name.data());
  return is_among(curve, {NID_X9_62_prime256v1, NID_secp384r1, NID_secp521r1}) ||
         (is_issuer && curve == NID_secp224r1);
}

bool has_go_name_constraints(X509_EXTENSION* extension) {
  const Owned<NAME_CONSTRAINTS> constraints(
      static_cast<NAME_CONSTRAINTS*>(X509V3_EXT_d2i(extension)));
  if (!constraints) return false;
  for (const auto* subtrees : {constraints->permittedSubtrees, constraints->excludedSubtrees}) {
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(subtrees); ++i) {
      const int type = sk_GENERAL_SUBTREE_value(subtrees, i)->base->type;
      if (!is_among(type, {GEN_DNS, GEN_IPADD, GEN_EMAIL, GEN_URI})) return false;
    }
  }
  return true;
}

bool is_go_extension(X509_EXTENSION* extension, int kind) {
  if (kind == NID_name_constraints) return has_go_name_constraints(extension);
  return is_among(kind,
                  {NID_key_usage, NID_basic_constraints, NID_subject_alt_name,
                   NID_crl_distribution_points, NID_authority_key_identifier, NID_ext_key_usage,
                   NID_subject_key_identifier, NID_certificate_policies, NID_info_access});
}

}  // namespace

std::vector<std::string> flaws_for_go(const STACK_OF(X509) * chain, int depth) {
  X509* const certificate = sk_X509_value(chain, depth);
  std::vector<std::string> flaws;
  // The signature of the trusted certificate is not verified.
  if (depth + 1 < sk_X509_num(chain) && !has_go_signature(certificate)) {
    flaws.emplace_back(
        "has a signature that raft does not support (use SHA-256, SHA-384 or SHA-512, and for "
        "RSA-PSS -sigopt rsa_pss_saltlen:digest)");
  }
  if (!has_go_key(certificate, depth > 0)) {
    flaws.emplace_back(
        "has a key that raft does not support (use plain RSA, P-256, P-384, P-521 or Ed25519)");
  }
  if (depth > 0 && (X509_get_extension_flags(certificate) & (EXFLAG_V1 | EXFLAG_BCONS)) == 0) {
    flaws.emplace_back("lacks the basicConstraints that raft requires");
  }
  for (int i = 0; i < X509_get_ext_count(certificate); ++i) {
    X509_EXTENSION* const extension = X509_get_ext(certificate, i);
    const int kind = OBJ_obj2nid(X509_EXTENSION_get_object(extension));
    if (X509_EXTENSION_get_critical(extension) == 0 || is_go_extension(extension, kind)) continue;
    flaws.push_back(std::string("has a critical extension that raft does not support (") +
                    OBJ_nid2sn(kind) +
                    (kind == NID_name_constraints ? " other than DNS, IP, email and URI)" : ")"));
  }
  ERR_clear_error();
  return flaws;
}

}  // namespace kvhost::tls
