// A large reply is allocated once. A buffer that grows while the reply is written doubles its
// capacity and copies what it holds, and the other clients of the loop wait meanwhile.
#include <catch2/catch.hpp>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "command/handlers.hpp"
#include "command/key_view.hpp"
#include "conversation.hpp"
#include "session/reply_queue.hpp"
#include "session/reply_text.hpp"
#include "wire/reply_writer.hpp"

namespace kvhost::resp {
namespace {

constexpr std::size_t kValueBytes = std::size_t{1} << 20U;
constexpr std::size_t kSpareBytes = 1024;

TEST_CASE("resp reply size: the line end after a large value does not double the buffer") {
  std::string out;
  const std::string value(kValueBytes, 'v');
  ReplyWriter(out, 2).bulk(value);
  CHECK(out == "$1048576\r\n" + value + "\r\n");
  CHECK(out.capacity() < out.size() + kSpareBytes);
}

TEST_CASE("resp reply size: MGET allocates its reply for all values at once") {
  const std::string value(kValueBytes, 'v');
  KeyView view;
  view.begin(0, 1, kValueBytes);
  view.put("a", value, Expiry::never());
  view.put("b", value, Expiry::never());
  view.want(0, "absent");
  const std::vector<std::string_view> words{"MGET", "a", "absent", "b", "a"};
  std::string out;
  ReplyWriter reply(out, 2);
  run_mget(words, view, reply);
  const std::string bulk = "$1048576\r\n" + value + "\r\n";
  CHECK(out == "*4\r\n" + bulk + "$-1\r\n" + bulk + bulk);
  CHECK(out.capacity() < out.size() + kSpareBytes);
}

TEST_CASE("resp reply size: a large reply reaches an empty output without a copy") {
  testing::Conversation with;
  ReplyQueue queue(with.session);
  std::string reply(kValueBytes, 'v');
  const void* const buffer = reply.data();
  SECTION("at once") { queue.say(ReplyText::movable(reply)); }
  SECTION("as a part") {
    queue.open();
    queue.append_part(queue.last(), ReplyText::movable(reply));
  }
  SECTION("after it has waited for an earlier command") {
    queue.open();
    queue.open();
    queue.complete(queue.last(), ReplyText::movable(reply));
    CHECK(queue.waiting_bytes() == kValueBytes);
    queue.complete(queue.first(), {});
  }
  CHECK(static_cast<const void*>(queue.output().data()) == buffer);
  CHECK(queue.ready_bytes() == kValueBytes);
  CHECK(queue.waiting_bytes() == 0);
}

TEST_CASE("resp reply size: large replies keep their order, and a skipped one stays unsent") {
  testing::Conversation with(GENERATE(testing::Completion::kAtOnce, testing::Completion::kManual));
  with.server.settings.output_limit = uint64_t{64} * kValueBytes;
  const std::string value(300'000, 'v');
  with.store.put("k", value);
  std::string said = with.ask("mget k\r\nping\r\nclient reply skip\r\nmget k\r\nget k\r\nping\r\n");
  for (std::string more = with.ask(""); !more.empty(); more = with.ask("")) said += more;
  const std::string bulk = "$300000\r\n" + value + "\r\n";
  CHECK(said == "*1\r\n" + bulk + "+PONG\r\n" + bulk + "+PONG\r\n");
}

TEST_CASE("resp reply size: many small values grow the buffer geometrically") {
  std::string out;
  ReplyWriter reply(out, 2);
  int growths = 0;
  for (int i = 0; i < 100'000; ++i) {
    const std::size_t capacity = out.capacity();
    reply.bulk("value");
    if (out.capacity() != capacity) ++growths;
  }
  CHECK(growths < 40);
}

}  // namespace
}  // namespace kvhost::resp
