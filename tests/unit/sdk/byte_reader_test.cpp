// ByteReader and ByteWriter.
#include "kvhost/byte_reader.hpp"

#include <catch2/catch.hpp>

#include "kvhost/byte_writer.hpp"

namespace kvhost {
namespace {

TEST_CASE("bytes: the reader returns what the writer wrote") {
  std::string bytes;
  ByteWriter out(bytes);
  out.u16(0x0102);
  const std::size_t later = out.position();
  out.u32(0);
  out.u8(1);
  out.i64(-2);
  out.counted8("a");
  out.counted16("bc");
  out.counted32("def");
  out.raw("tail");
  out.overwrite_u32(later, 7);
  CHECK(bytes.starts_with("\x02\x01\x07"));

  ByteReader in(bytes);
  CHECK(in.u16("first") == 0x0102);
  CHECK(in.u32("later") == 7);
  CHECK(in.flag("flag"));
  CHECK(in.i64("signed") == -2);
  CHECK(in.counted8("short") == "a");
  CHECK(in.counted16("medium") == "bc");
  CHECK(in.text("long") == "def");
  CHECK(in.finish("test").message() ==
        "test: expected the message to end at byte 28, found 4 extra bytes");
  CHECK(in.rest() == "tail");
  CHECK(in.finish("test").is_ok());
}

TEST_CASE("bytes: the first field that fails is the one reported") {
  ByteReader in("\x01\x02\x03");
  CHECK(in.u8("kind") == 1);
  CHECK(in.u32("length") == 0);
  CHECK(in.u8("next") == 0);
  in.refuse("next", "must not be 0");
  const Status status = in.finish("test");
  CHECK(status.code() == StatusCode::PROTOCOL_ERROR);
  CHECK(status.message() == "test: length at byte 1 needs 4 bytes, but only 2 remain");
}

TEST_CASE("bytes: an impossible count or flag fails the reader") {
  ByteReader counts("\xff\xff\xff\xff and too few elements");
  CHECK(counts.count("rows", 8) == 0);
  CHECK_FALSE(counts.ok());
  ByteReader flags("\x02");
  CHECK_FALSE(flags.flag("done"));
  CHECK(flags.finish("test").message() == "test: done: expected 0 or 1, found 2");
}

}  // namespace
}  // namespace kvhost
