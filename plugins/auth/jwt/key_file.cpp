#include "key_file.hpp"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "kvhost/base64.hpp"
#include "openssl.hpp"

namespace kvhost::jwt {
namespace {

namespace json = boost::json;

constexpr std::string_view kPemStart = "-----BEGIN ";

Status invalid(const std::string& why) { return {StatusCode::CONFIG_ERROR, why}; }

// Null unless the block is a public key or a certificate.
EVP_PKEY* key_of_pem(std::string_view block) {
  const auto input =
      owned(BIO_new_mem_buf(block.data(), static_cast<int>(block.size())), &BIO_free);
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
  return key;
}

Result<KeyFile> read_pem(std::string_view text, const std::string& algorithm) {
  const std::string misfit = ", which does not fit algorithm = \"" + algorithm + "\"";
  std::vector<NamedKey> keys;
  for (std::size_t begin = text.find(kPemStart); begin != std::string_view::npos;) {
    const std::size_t next = text.find(kPemStart, begin + 1);
    const std::string which = "PEM block " + std::to_string(keys.size() + 1);
    EVP_PKEY* const read = key_of_pem(text.substr(begin, next - begin));
    if (read == nullptr) return invalid(which + " is not a valid public key or certificate");
    const PublicKey key(read, algorithm);
    if (!key.fits_algorithm()) {
      return invalid((which + " holds a ").append(key.description()).append(misfit));
    }
    keys.push_back({"", key});
    begin = next;
  }
  if (!keys.empty()) return KeyFile{std::move(keys), {}};
  return invalid(
      "the file holds no PEM public key or certificate, and does not begin with the { of a "
      "JSON Web Key Set");
}

// A member that is null counts as absent.
bool has_member(const json::object& object, const char* name) {
  const json::value* const value = object.if_contains(name);
  return value != nullptr && !value->is_null();
}

std::string text_member(const json::object& object, const char* name) {
  const json::value* const value = object.if_contains(name);
  return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
}

std::string bytes_member(const json::object& jwk, const char* name) {
  // Some providers use the standard alphabet.
  const std::string text = text_member(jwk, name);
  return decode_base64url(text).value_or(decode_base64(text).value_or(""));
}

EVP_PKEY* key_of_parameters(const char* type, OSSL_PARAM_BLD* builder) {
  const auto parameters = owned(OSSL_PARAM_BLD_to_param(builder), &OSSL_PARAM_free);
  const auto context =
      owned(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr), &EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  const bool is_made =
      EVP_PKEY_fromdata_init(context.get()) == 1 &&
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) == 1;
  return is_made ? key : nullptr;
}

EVP_PKEY* rsa_key_of(const json::object& jwk) {
  const auto number = [&](const char* name) {
    const std::string bytes = bytes_member(jwk, name);
    return owned(BN_bin2bn(bytes_of(bytes), static_cast<int>(bytes.size()), nullptr), &BN_free);
  };
  const auto modulus = number("n");
  const auto exponent = number("e");
  const auto builder = owned(OSSL_PARAM_BLD_new(), &OSSL_PARAM_BLD_free);
  // With the exponent 1, anyone could sign.
  const bool is_valid =
      BN_is_odd(modulus.get()) == 1 && BN_is_odd(exponent.get()) == 1 &&
      BN_is_one(exponent.get()) == 0 &&
      OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get()) == 1 &&
      OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get()) == 1;
  return is_valid ? key_of_parameters("RSA", builder.get()) : nullptr;
}

// OpenSSL checks that the point is on the curve.
EVP_PKEY* ec_key_of(const json::object& jwk) {
  const std::string curve = text_member(jwk, "crv");
  const std::size_t size = curve == "P-256" ? 32 : curve == "P-384" ? 48 : 66;
  std::string point = "\x04";
  for (const char* const name : {"x", "y"}) {
    // Some providers write a coordinate as an integer: without leading zeros, or with a sign byte.
    std::string bytes = bytes_member(jwk, name);
    bytes.erase(0, bytes.find_first_not_of('\0'));
    if (bytes.empty() || bytes.size() > size) return nullptr;
    point.append(size - bytes.size(), '\0').append(bytes);
  }
  const auto builder = owned(OSSL_PARAM_BLD_new(), &OSSL_PARAM_BLD_free);
  const bool is_built = OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME,
                                                        curve.c_str(), 0) == 1 &&
                        OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY,
                                                         point.data(), point.size()) == 1;
  return is_built ? key_of_parameters("EC", builder.get()) : nullptr;
}

// Null if the key is malformed.
EVP_PKEY* key_of_jwk(const json::object& jwk) {
  const std::string type = text_member(jwk, "kty");
  const std::string x = bytes_member(jwk, "x");
  EVP_PKEY* const key = type == "RSA"  ? rsa_key_of(jwk)
                        : type == "EC" ? ec_key_of(jwk)
                                       : EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr,
                                                                     bytes_of(x), x.size());
  ERR_clear_error();
  return key;
}

// The type and the curve of the keys for an algorithm.
std::pair<std::string, std::string> key_type_for(const std::string& algorithm) {
  if (algorithm == "EdDSA") return {"OKP", "Ed25519"};
  if (!algorithm.starts_with("ES")) return {"RSA", ""};
  return {"EC", algorithm == "ES512" ? "P-521" : "P-" + algorithm.substr(2)};
}

// Why the key's own members exclude it, or an empty string.
std::string other_purpose_of(const json::object& jwk, const std::string& algorithm) {
  const auto differs = [&](const char* name, const std::string& wanted) {
    return has_member(jwk, name) && text_member(jwk, name) != wanted;
  };
  const auto shown = [&](const char* name) {
    return json::serialize(json::value(text_member(jwk, name)));
  };
  const json::value* const operations = jwk.if_contains("key_ops");
  if (differs("use", "sig") ||
      (operations != nullptr && operations->is_array() &&
       std::ranges::count(operations->get_array(), json::value("verify")) == 0)) {
    return "is not for verifying signatures";
  }
  if (differs("alg", algorithm)) return "is for the algorithm " + shown("alg");
  const auto [type, curve] = key_type_for(algorithm);
  if (text_member(jwk, "kty") != type) return "has the type " + shown("kty");
  if (!curve.empty() && differs("crv", curve)) return "is on the curve " + shown("crv");
  return {};
}

Result<json::array> parse_key_set(std::string_view text) {
  boost::system::error_code failure;
  json::stream_parser parser;
  const std::size_t parsed = parser.write(text.data(), text.size(), failure);
  if (!failure) parser.finish(failure);
  if (failure) {
    const auto line = std::ranges::count(text.substr(0, parsed), '\n') + 1;
    return invalid("invalid JSON in line " + std::to_string(line) + ": " + failure.message());
  }
  const json::value root = parser.release();
  const json::object& object = root.as_object();
  if (object.contains("kty")) return json::array(1, root);
  const json::value* const keys = object.if_contains("keys");
  if (keys != nullptr && keys->is_array()) return keys->get_array();
  return invalid(object.contains("jwks_uri")
                     ? "this is the provider's discovery document; download its jwks_uri instead"
                     : "expected a JSON Web Key Set, which has the list \"keys\"");
}

Result<NamedKey> usable_key_of(const json::object* jwk, const std::string& algorithm) {
  if (jwk == nullptr) return invalid("is not a JSON object");
  EVP_PKEY* const read = key_of_jwk(*jwk);
  if (read == nullptr) return invalid("is not a valid public key");
  const PublicKey key(read, algorithm);
  if (!key.fits_algorithm()) return invalid("is a " + key.description());
  return NamedKey{text_member(*jwk, "kid"), key};
}

Result<KeyFile> read_key_set(std::string_view text, const std::string& algorithm) {
  KVHOST_TRY_ASSIGN(const json::array all, parse_key_set(text));
  KeyFile file;
  std::string skipped;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::string which = "key " + std::to_string(i + 1) + " ";
    const json::object* const jwk = all[i].if_object();
    if (jwk != nullptr && (has_member(*jwk, "d") || has_member(*jwk, "k"))) {
      return invalid(which + "is a private or secret key; use the issuer's public keys");
    }
    std::string reason = jwk == nullptr ? "" : other_purpose_of(*jwk, algorithm);
    if (reason.empty()) {
      Result<NamedKey> key = usable_key_of(jwk, algorithm);
      if (key) {
        file.keys.push_back(std::move(*key));
        continue;
      }
      reason = key.error().message();
      file.warnings.push_back(which + reason + ", so it is ignored");
    }
    skipped.append(skipped.empty() ? ": " : ", ").append(which).append(reason);
  }
  if (!file.keys.empty()) return file;
  return invalid("the file holds no key for algorithm = \"" + algorithm + "\"" + skipped);
}

}  // namespace

Result<KeyFile> read_keys(std::string_view text, const std::string& algorithm) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    return invalid("the file is in UTF-16; save it as UTF-8");
  }
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  const std::size_t first = text.find_first_not_of(" \t\r\n");
  const bool is_json = first != std::string_view::npos && text[first] == '{';
  return is_json ? read_key_set(text, algorithm) : read_pem(text, algorithm);
}

}  // namespace kvhost::jwt
