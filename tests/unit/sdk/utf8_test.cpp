// UTF-8 validation.
#include "kvhost/utf8.hpp"

#include <catch2/catch.hpp>
#include <string>

namespace kvhost {
namespace {

using namespace std::string_literals;

TEST_CASE("UTF-8 is validated by RFC 3629") {
  for (const auto& good :
       {""s, "abc"s, "\0"s, "\xc2\x80"s, "\xe0\xa0\x80"s, "\xed\x9f\xbf"s, "\xf0\x90\x80\x80"s,
        "\xf4\x8f\xbf\xbf"s, "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"s,
        "long text with \xe2\x82\xac"s}) {
    CHECK(is_utf8(good));
  }
  for (const auto& bad :
       {"\x80"s, "\xc0\x80"s, "\xc1\xbf"s, "\xe0\x9f\xbf"s, "\xed\xa0\x80"s, "\xf0\x8f\xbf\xbf"s,
        "\xf4\x90\x80\x80"s, "\xf5\x80\x80\x80"s, "\xc2"s, "\xc3"s, "12345678\xe2\x82"s, "\xff"s}) {
    CHECK_FALSE(is_utf8(bad));
  }
}

TEST_CASE("the length of a UTF-8 sequence is that of the first character") {
  CHECK(utf8_sequence_length("") == 0);
  CHECK(utf8_sequence_length("a\xff") == 1);
  CHECK(utf8_sequence_length("\xc3\xa9!") == 2);
  CHECK(utf8_sequence_length("\xe2\x82\xac!") == 3);
  CHECK(utf8_sequence_length("\xf0\x9f\x98\x80!") == 4);
  CHECK(utf8_sequence_length("\xe2\x82!") == 0);
  CHECK(utf8_sequence_length("\xf0\x9f\x98!") == 0);
}

}  // namespace
}  // namespace kvhost
