#include "verifier.hpp"

#include <jwt.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <cstdlib>
#include <memory>
#include <optional>

#include "kvhost/base64.hpp"

namespace kvhost::jwt {
namespace {

namespace json = boost::json;

constexpr std::string_view kTokenBytes =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
constexpr std::string_view kPemStart = "-----BEGIN ";
constexpr int kLeastRsaBits = 2048;
// The year 33658, so that milliseconds cannot overflow.
constexpr double kLatestSeconds = 1e12;

using PublicKey = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;

Status refusal(const std::string& why) { return {StatusCode::UNAUTHENTICATED, why}; }

std::string digest_of(const std::string& text) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return {digest.begin(), digest.end()};
}

// Null unless the block is a public key or a certificate.
PublicKey key_in(std::string_view block) {
  const Bio input(BIO_new_mem_buf(block.data(), static_cast<int>(block.size())), &BIO_free);
  char no_password[] = "";
  EVP_PKEY* key = nullptr;
  if (block.starts_with("-----BEGIN CERTIFICATE-----")) {
    X509* const certificate = PEM_read_bio_X509(input.get(), nullptr, nullptr, no_password);
    if (certificate != nullptr) key = X509_get_pubkey(certificate);
    X509_free(certificate);
  } else if (block.substr(0, block.find('\n')).find("PUBLIC KEY") != std::string_view::npos) {
    key = PEM_read_bio_PUBKEY(input.get(), nullptr, nullptr, no_password);
  }
  ERR_clear_error();
  return {key, &EVP_PKEY_free};
}

bool fits(const EVP_PKEY* key, const std::string& algorithm) {
  const int bits = EVP_PKEY_get_bits(key);
  if (algorithm.starts_with("RS")) return EVP_PKEY_is_a(key, "RSA") == 1 && bits >= kLeastRsaBits;
  // ES512 uses the curve P-521.
  return EVP_PKEY_is_a(key, "EC") == 1 &&
         algorithm == "ES" + std::to_string(bits == 521 ? 512 : bits);
}

std::optional<json::object> parse_object(std::string_view text) {
  boost::system::error_code failure;
  json::value value = json::parse({text.data(), text.size()}, failure);
  if (!value.is_object()) return std::nullopt;
  return std::move(value.get_object());
}

// The claims, if `key` has signed the token with `algorithm`.
std::optional<json::object> signed_claims(const std::string& token, const std::string& key,
                                          const std::string& algorithm) {
  jwt_t* decoded = nullptr;
  const int failure =
      jwt_decode(&decoded, token.c_str(), reinterpret_cast<const unsigned char*>(key.data()),
                 static_cast<int>(key.size()));
  ERR_clear_error();
  if (failure != 0) return std::nullopt;
  const std::unique_ptr<jwt_t, decltype(&jwt_free)> owner(decoded, &jwt_free);
  if (jwt_get_alg(decoded) != jwt_str_alg(algorithm.c_str())) return std::nullopt;
  const std::unique_ptr<char, decltype(&std::free)> text(jwt_get_grants_json(decoded, nullptr),
                                                         &std::free);
  return text ? parse_object(text.get()) : std::nullopt;
}

// A claim that is a string or a list of strings. A name with dots may lead into nested objects.
std::vector<std::string> strings_of(const json::object& claims, std::string_view name) {
  const json::value* const value = claims.if_contains({name.data(), name.size()});
  if (const auto dot = name.find('.'); value == nullptr && dot != std::string_view::npos) {
    const json::value* const inner = claims.if_contains({name.data(), dot});
    if (inner == nullptr || !inner->is_object()) return {};
    return strings_of(inner->get_object(), name.substr(dot + 1));
  }
  if (value != nullptr && value->is_string()) return {std::string(value->get_string())};
  std::vector<std::string> all;
  if (value == nullptr || !value->is_array()) return all;
  for (const json::value& item : value->get_array()) {
    if (item.is_string()) all.emplace_back(item.get_string());
  }
  return all;
}

std::optional<uint64_t> time_ms(const json::object& claims, const char* name) {
  const json::value* const value = claims.if_contains(name);
  if (value == nullptr || !value->is_number()) return std::nullopt;
  return static_cast<uint64_t>(std::clamp(value->to_number<double>(), 0.0, kLatestSeconds) * 1000);
}

Result<Identity> identity_in(const json::object& claims, const Rules& rules, uint64_t now_ms) {
  if (strings_of(claims, "iss") != std::vector{rules.issuer}) {
    return refusal("the token's issuer (iss) is not the one that this node trusts");
  }
  if (std::ranges::count(strings_of(claims, "aud"), rules.audience) == 0) {
    return refusal("the token's audience (aud) does not include this service");
  }
  const auto leeway_ms = static_cast<uint64_t>(rules.leeway.count());
  const auto expiry_ms = time_ms(claims, "exp");
  if (!expiry_ms) return refusal("the token has no expiry time (exp)");
  if (*expiry_ms + leeway_ms <= now_ms) return refusal("the token has expired");
  if (claims.contains("nbf") && time_ms(claims, "nbf").value_or(UINT64_MAX) > now_ms + leeway_ms) {
    return refusal("the token is not valid yet (nbf)");
  }
  const std::vector<std::string> user = strings_of(claims, rules.user_claim);
  if (user.size() != 1) {
    return refusal("the token does not name a user in the claim \"" + rules.user_claim + "\"");
  }
  return Identity{user[0], strings_of(claims, rules.roles_claim), *expiry_ms + leeway_ms};
}

}  // namespace

Status Verifier::add_keys(std::string_view pem) {
  std::size_t begin = pem.find(kPemStart);
  if (begin == std::string_view::npos) {
    return {StatusCode::CONFIG_ERROR, "the file holds no PEM public key or certificate"};
  }
  while (begin != std::string_view::npos) {
    const std::size_t next = pem.find(kPemStart, begin + 1);
    const PublicKey key = key_in(pem.substr(begin, next - begin));
    const std::string which = "PEM block " + std::to_string(keys_.size() + 1);
    if (!key)
      return {StatusCode::CONFIG_ERROR, which + " is not a valid public key or certificate"};
    if (!fits(key.get(), rules_.algorithm)) {
      return {StatusCode::CONFIG_ERROR,
              which + " holds a " + std::to_string(EVP_PKEY_get_bits(key.get())) + "-bit " +
                  EVP_PKEY_get0_type_name(key.get()) + " key, which does not fit algorithm = \"" +
                  rules_.algorithm + "\""};
    }
    // libjwt reads only this one encoding.
    const Bio output(BIO_new(BIO_s_mem()), &BIO_free);
    if (!output || PEM_write_bio_PUBKEY(output.get(), key.get()) != 1) throw std::bad_alloc();
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(output.get(), &bytes);
    const std::string text(bytes, static_cast<std::size_t>(size));
    keys_.push_back({text, digest_of(json::serialize(
                               json::array{text, rules_.algorithm, rules_.issuer, rules_.audience,
                                           rules_.user_claim, rules_.roles_claim}))});
    begin = next;
  }
  return {};
}

Result<Identity> Verifier::verify(std::string_view token, uint64_t now_ms) const {
  const bool has_shape = std::ranges::count(token, '.') == 2 &&
                         token.find_first_not_of(kTokenBytes) == std::string_view::npos;
  const auto header =
      has_shape ? parse_object(decode_base64url(token.substr(0, token.find('.'))).value_or(""))
                : std::nullopt;
  if (!header) return Status(StatusCode::NOT_SUPPORTED, "the secret is not a JWT");
  if (strings_of(*header, "alg") != std::vector{rules_.algorithm}) {
    return refusal("the token is not signed with " + rules_.algorithm);
  }
  if (header->contains("crit"))
    return refusal("the token requires an unsupported extension (crit)");
  const std::string terminated(token);
  for (const Key& key : keys_) {
    const auto claims = signed_claims(terminated, key.pem, rules_.algorithm);
    if (!claims) continue;
    KVHOST_TRY_ASSIGN(Identity identity, identity_in(*claims, rules_, now_ms));
    identity.stamp = key.stamp;
    return identity;
  }
  return refusal("the token's signature does not match any of this node's keys");
}

bool Verifier::knows(const std::string& stamp) const {
  return std::ranges::count(keys_, stamp, &Key::stamp) != 0;
}

std::string Verifier::fingerprint() const {
  std::vector<std::string> stamps(keys_.size());
  std::ranges::transform(keys_, stamps.begin(), &Key::stamp);
  std::ranges::sort(stamps);
  std::string all;
  for (const std::string& stamp : stamps) all += stamp;
  return all;
}

}  // namespace kvhost::jwt
