// Base64 in both alphabets.
#include "kvhost/base64.hpp"

#include <catch2/catch.hpp>
#include <utility>
#include <vector>

namespace kvhost {
namespace {

TEST_CASE("base64 has the vectors of RFC 4648") {
  const std::vector<std::pair<std::string, std::string>> vectors = {{"", ""},
                                                                    {"f", "Zg=="},
                                                                    {"fo", "Zm8="},
                                                                    {"foo", "Zm9v"},
                                                                    {"foob", "Zm9vYg=="},
                                                                    {"fooba", "Zm9vYmE="},
                                                                    {"foobar", "Zm9vYmFy"}};
  for (const auto& [bytes, text] : vectors) {
    std::string coded;
    append_base64(coded, bytes);
    CHECK(coded == text);
    CHECK(encode_base64(bytes) == text);
    CHECK(decode_base64(text) == bytes);
    CHECK(decode_base64url(encode_base64url(bytes)) == bytes);
  }
  CHECK(decode_base64("Zg") == "f");
  CHECK(decode_base64("Zm9v=") == "foo");
  for (const char* bad : {"Z", "Zg=a", "Z g=", "===="}) {
    INFO(bad);
    CHECK_FALSE(decode_base64(bad));
  }
  CHECK(encode_base64("\xff\xef") == "/+8=");
  CHECK(encode_base64url("\xff\xef") == "_-8");
  CHECK_FALSE(decode_base64("-_"));
  CHECK_FALSE(decode_base64url("+/"));
}

}  // namespace
}  // namespace kvhost
