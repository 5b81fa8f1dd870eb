// Feeds arbitrary bytes to the JWT verifier, as a token and as a key file. The private key was
// discarded, so the only acceptable claims are those of the signed token in the corpus.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "verifier.hpp"

namespace {

constexpr std::string_view kKey = R"(-----BEGIN PUBLIC KEY-----
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAtj16IE1lE33R3rsZayIW
m6UbnrihGkgjNIoK0HQi3qELJxMJQSuTs1EGIlhz+rvnr0ONjK6OVhCdX5UzPdln
TsaZd/DhHL1a2L5B1NL58kKfB7uPFSRcQz9xcPQUO6dN17nBgKq6ABWMULedmBBH
2LQGANNmaBHq0Y4oFgt+CAb7bCHkk8bO4OJbtvRFn7YtYuU7cI+AL250dZSwlLUT
n7QSO+TYfMCOxSdmxmoAQ6MDQvz48Dn7KnBuxc8obe955jWXZtTCnKe1jqy5JAPC
S0sVwD2zVe6uexDtSkBEs6ogWFizJi6iGSgkd02CgoBD9PTP/kAcLKHpQ+vTYAum
1wIDAQAB
-----END PUBLIC KEY-----
)";

kvhost::jwt::Verifier make_verifier() { return kvhost::jwt::Verifier({"RS256", "idp", "kv"}); }

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const auto kVerifier = [] {
    auto verifier = make_verifier();
    if (!verifier.add_keys(kKey).is_ok()) std::abort();
    return verifier;
  }();
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto identity = kVerifier.verify(input, 1'700'000'000'000);
  if (identity && (identity->user != "jane" || identity->roles.size() != 1 ||
                   identity->roles[0] != "orders" || input.ends_with('.'))) {
    std::abort();
  }
  static_cast<void>(make_verifier().add_keys(input));
  return 0;
}
