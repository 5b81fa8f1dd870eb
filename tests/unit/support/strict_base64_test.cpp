// The decoders of admin commands and of kvctl.
#include "support/strict_base64.hpp"

#include <catch2/catch.hpp>

#include "kvhost/base64.hpp"

namespace kvhost::support {
namespace {

TEST_CASE("canonical base64 has all of its padding or none, and no stray bits") {
  CHECK(decode_canonical_base64("") == std::string());
  CHECK(*decode_canonical_base64("YQ==") == "a");
  CHECK(*decode_canonical_base64("YQ") == "a");
  CHECK(*decode_canonical_base64("YWI=") == "ab");
  CHECK(*decode_canonical_base64("/+8A") == std::string("\xFF\xEF\x00", 3));
  for (const char* bad : {"Y", "YQ=", "Y===", "Y Q=", "YR==", "YWJ=", "YQ==YQ=="}) {
    INFO(bad);
    CHECK_FALSE(decode_canonical_base64(bad).has_value());
  }
}

TEST_CASE("padded base64 requires its padding") {
  for (const std::string bytes : {"", "f", "fo", "foo", "foob", "fooba", "foobar"}) {
    CHECK(decode_padded_base64(encode_base64(bytes)) == bytes);
  }
  CHECK(encode_base64("foob") == "Zm9vYg==");
  CHECK(decode_padded_base64("Zm9vYg=") == std::nullopt);
  CHECK(decode_padded_base64("Zm9vYg") == std::nullopt);
  CHECK(decode_padded_base64("Zm9!") == std::nullopt);
  CHECK(decode_padded_base64("=m9v") == std::nullopt);
}

}  // namespace
}  // namespace kvhost::support
