#include "public_key.hpp"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <utility>

#include "kvhost/assert.hpp"
#include "openssl.hpp"

namespace kvhost::jwt {
namespace {

constexpr int kLeastRsaBits = 2048;

// A token holds the two numbers of an ECDSA signature side by side, and OpenSSL expects DER.
std::string der_of_ecdsa(std::string_view signature) {
  const auto number = [](std::string_view half) {
    return owned(BN_bin2bn(bytes_of(half), static_cast<int>(half.size()), nullptr), &BN_free);
  };
  auto r = number(signature.substr(0, signature.size() / 2));
  auto s = number(signature.substr(signature.size() / 2));
  const auto pair = owned(ECDSA_SIG_new(), &ECDSA_SIG_free);
  ECDSA_SIG_set0(pair.get(), r.release(), s.release());
  const int size = i2d_ECDSA_SIG(pair.get(), nullptr);
  if (size <= 0) throw std::bad_alloc();
  std::string der(static_cast<std::size_t>(size), '\0');
  auto* end = reinterpret_cast<unsigned char*>(der.data());
  i2d_ECDSA_SIG(pair.get(), &end);
  return der;
}

}  // namespace

PublicKey::PublicKey(EVP_PKEY* key, std::string algorithm)
    : key_(key, &EVP_PKEY_free), algorithm_(std::move(algorithm)) {
  KVHOST_INVARIANT(key != nullptr, "a public key is missing");
}

bool PublicKey::fits_algorithm() const {
  const int bits = EVP_PKEY_get_bits(key_.get());
  if (algorithm_ == "EdDSA") return EVP_PKEY_is_a(key_.get(), "ED25519") == 1;
  if (algorithm_.starts_with("ES")) {
    // ES512 uses the curve P-521.
    return EVP_PKEY_is_a(key_.get(), "EC") == 1 &&
           algorithm_ == "ES" + std::to_string(bits == 521 ? 512 : bits);
  }
  return EVP_PKEY_is_a(key_.get(), "RSA") == 1 && bits >= kLeastRsaBits;
}

std::string PublicKey::description() const {
  return std::to_string(EVP_PKEY_get_bits(key_.get())) + "-bit " +
         EVP_PKEY_get0_type_name(key_.get()) + " key";
}

std::string PublicKey::to_pem() const {
  const auto output = owned(BIO_new(BIO_s_mem()), &BIO_free);
  if (PEM_write_bio_PUBKEY(output.get(), key_.get()) != 1) throw std::bad_alloc();
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(output.get(), &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}

bool PublicKey::has_signed(std::string_view message, std::string_view signature) const {
  KVHOST_INVARIANT(fits_algorithm(), "a key is used with the wrong algorithm");
  std::string der;
  if (algorithm_.starts_with("ES")) {
    const auto number_bytes = static_cast<std::size_t>(EVP_PKEY_get_bits(key_.get()) + 7) / 8;
    if (signature.size() != 2 * number_bytes) return false;
    der = der_of_ecdsa(signature);
    signature = der;
  }
  const std::string digest = "SHA" + algorithm_.substr(2);
  const auto context = owned(EVP_MD_CTX_new(), &EVP_MD_CTX_free);
  EVP_PKEY_CTX* settings = nullptr;
  const bool matches =
      EVP_DigestVerifyInit_ex(context.get(), &settings,
                              algorithm_ == "EdDSA" ? nullptr : digest.c_str(), nullptr, nullptr,
                              key_.get(), nullptr) == 1 &&
      (!algorithm_.starts_with("PS") ||
       (EVP_PKEY_CTX_set_rsa_padding(settings, RSA_PKCS1_PSS_PADDING) == 1 &&
        EVP_PKEY_CTX_set_rsa_pss_saltlen(settings, RSA_PSS_SALTLEN_DIGEST) == 1)) &&
      EVP_DigestVerify(context.get(), bytes_of(signature), signature.size(), bytes_of(message),
                       message.size()) == 1;
  ERR_clear_error();
  return matches;
}

}  // namespace kvhost::jwt
