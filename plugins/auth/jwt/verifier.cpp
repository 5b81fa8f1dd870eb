#include "verifier.hpp"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <optional>
#include <sstream>

#include "kvhost/base64.hpp"
#include "openssl.hpp"

namespace kvhost::jwt {
namespace {

namespace json = boost::json;

constexpr std::string_view kTokenBytes =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
// The year 33658, so that milliseconds cannot overflow.
constexpr double kLatestSeconds = 1e12;

Status refusal(const std::string& why) { return {StatusCode::UNAUTHENTICATED, why}; }

std::string digest_of(const std::string& text) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(bytes_of(text), text.size(), digest.data());
  return {digest.begin(), digest.end()};
}

std::optional<json::object> decode_object(std::string_view base64url) {
  boost::system::error_code failure;
  json::value value = json::parse(decode_base64url(base64url).value_or(""), failure);
  if (!value.is_object()) return std::nullopt;
  return std::move(value.get_object());
}

// Each dot in `name` either leads into a nested object or belongs to a name, as in kubernetes.io.
const json::value* find_claim(const json::object& claims, std::string_view name) {
  if (const json::value* const value = claims.if_contains({name.data(), name.size()})) return value;
  for (auto dot = name.find('.'); dot != std::string_view::npos; dot = name.find('.', dot + 1)) {
    const json::value* const inner = claims.if_contains({name.data(), dot});
    if (inner == nullptr || !inner->is_object()) continue;
    const json::value* const value = find_claim(inner->get_object(), name.substr(dot + 1));
    if (value != nullptr) return value;
  }
  return nullptr;
}

// A claim that is a string or a list of strings.
std::vector<std::string> strings_of(const json::object& claims, std::string_view name) {
  const json::value* const value = find_claim(claims, name);
  std::vector<std::string> all;
  if (value != nullptr && value->is_string()) {
    std::string text(value->get_string());
    if (name != "scope" && name != "scp") return {std::move(text)};
    // OAuth separates scopes with spaces.
    for (std::istringstream scopes(text); std::getline(scopes, text, ' ');) all.push_back(text);
  }
  if (value == nullptr || !value->is_array()) return all;
  for (const json::value& item : value->get_array()) {
    if (item.is_string()) all.emplace_back(item.get_string());
  }
  return all;
}

// An issuer signs other kinds of token with the same key, such as "logout+jwt".
bool is_login_type(std::string type) {
  for (char& c : type) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  constexpr std::string_view kPrefix = "application/";
  if (type.starts_with(kPrefix)) type.erase(0, kPrefix.size());
  return type == "jwt" || type == "at+jwt" || type == "jose";
}

Status check_header(const json::object& header, const std::string& algorithm) {
  if (strings_of(header, "alg") != std::vector{algorithm}) {
    return refusal("the token is not signed with " + algorithm);
  }
  if (header.contains("crit")) return refusal("the token requires an unsupported extension (crit)");
  if (!std::ranges::all_of(strings_of(header, "typ"), &is_login_type)) {
    return refusal("the token's type (typ) is neither JWT nor at+jwt");
  }
  return {};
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

Status Verifier::add_keys(std::string_view text) {
  KVHOST_TRY_ASSIGN(const KeyFile file, read_keys(text, rules_.algorithm));
  warnings_.insert(warnings_.end(), file.warnings.begin(), file.warnings.end());
  for (const NamedKey& named : file.keys) {
    keys_.push_back({named, digest_of(json::serialize(json::array{
                                named.key.to_pem(), rules_.algorithm, rules_.issuer,
                                rules_.audience, rules_.user_claim, rules_.roles_claim}))});
  }
  return {};
}

Result<Identity> Verifier::verify(std::string_view token, uint64_t now_ms) const {
  const bool has_shape = std::ranges::count(token, '.') == 2 &&
                         token.find_first_not_of(kTokenBytes) == std::string_view::npos;
  const auto header = has_shape ? decode_object(token.substr(0, token.find('.'))) : std::nullopt;
  if (!header) return Status(StatusCode::NOT_SUPPORTED, "the secret is not a JWT");
  KVHOST_TRY(check_header(*header, rules_.algorithm));
  const std::string_view message = token.substr(0, token.rfind('.'));
  const std::string signature = decode_base64url(token.substr(message.size() + 1)).value_or("");
  const std::vector<std::string> ids = strings_of(*header, "kid");
  bool has_candidate = false;
  for (const auto& [named, stamp] : keys_) {
    if (!ids.empty() && !named.id.empty() && named.id != ids[0]) continue;
    has_candidate = true;
    if (!named.key.has_signed(message, signature)) continue;
    const auto claims = decode_object(message.substr(message.find('.') + 1));
    if (!claims) return refusal("the token's claims are not a JSON object");
    KVHOST_TRY_ASSIGN(Identity identity, identity_in(*claims, rules_, now_ms));
    identity.stamp = stamp;
    return identity;
  }
  return refusal(has_candidate ? "the token's signature does not match any of this node's keys"
                               : "this node has no signing key with the token's key id (kid)");
}

bool Verifier::knows(const std::string& stamp) const {
  return std::ranges::count(keys_, stamp, &Key::stamp) != 0;
}

std::string Verifier::fingerprint() const {
  std::vector<std::string> stamps(keys_.size());
  std::ranges::transform(keys_, stamps.begin(),
                         [](const Key& key) { return key.stamp + key.named.id; });
  std::ranges::sort(stamps);
  std::string all;
  for (const std::string& stamp : stamps) all += stamp;
  return all;
}

}  // namespace kvhost::jwt
