// Pipelined scripts share a read and a write, and behave as if each ran after the other.
#include <catch2/catch.hpp>
#include <chrono>
#include <string>
#include <thread>

#include "conversation.hpp"

namespace kvhost::testing {
namespace {

std::string eval(const std::string& body, const std::string& key) {
  return "eval \"" + body + "\" 1 " + key + "\r\n";
}

std::string eval_incr(const std::string& key) {
  return eval("return redis.call('incr', KEYS[1])", key);
}

}  // namespace

TEST_CASE("resp scripts: a pipeline on different keys is one read and one write") {
  Conversation with(GENERATE(Completion::kAtOnce, Completion::kManual));
  with.store.put("b", "5");
  const std::string fails = eval("return redis.error_reply('MINE no')", "c");
  CHECK(with.ask(eval_incr("a") + fails + "nosuch\r\n" + eval_incr("b")) ==
        ":1\r\n-MINE no\r\n-ERR unknown command 'nosuch', with args beginning with: \r\n:6\r\n");
  CHECK(with.store.calls() == 2);
  CHECK(with.ask(eval_incr("a") + eval_incr("b") + eval_incr("a") + "get a\r\n") ==
        ":2\r\n:7\r\n:3\r\n$1\r\n3\r\n");
  CHECK(with.session.in_flight() == 0);
}

TEST_CASE("resp scripts: after a conflict, no script takes effect before an earlier one") {
  Conversation with(Completion::kManual);
  with.send(eval_incr("a") + eval_incr("b") + eval_incr("c"));
  REQUIRE(with.store.complete_one());  // the read
  with.store.put("a", "10");
  do {
    with.run_posted();
    with.turn();
    CHECK((!with.store.get("b") || with.store.get("a") == "11"));
    CHECK((!with.store.get("c") || with.store.get("b")));
  } while (with.store.complete_one());
  CHECK(with.said() == ":11\r\n:1\r\n:1\r\n");
}

TEST_CASE("resp scripts: a batch that exceeds its time on the loop runs one script at a time") {
  Conversation with;
  with.server.settings.script_loop_time = std::chrono::nanoseconds(-1);
  with.send(eval_incr("a") + eval_incr("b"));
  while (with.session.in_flight() != 0) {
    std::this_thread::yield();
    with.settle();
  }
  CHECK(with.said() == ":1\r\n:1\r\n");
  CHECK(with.store.calls() > 2);
}

TEST_CASE("resp scripts: only a refused batch is repeated") {
  Conversation with(Completion::kManual);
  const bool is_refused = GENERATE(false, true);
  with.send(eval_incr("a") + eval_incr("b"));
  with.store.fail_next({is_refused ? StatusCode::FORBIDDEN : StatusCode::NO_QUORUM, "no"});
  with.settle();
  CHECK(with.said() == (is_refused ? ":1\r\n:1\r\n" : "-NOREPLICAS no\r\n-NOREPLICAS no\r\n"));
}

TEST_CASE("resp scripts: a node that refuses writes still answers a script that only reads") {
  Conversation with(Completion::kManual);
  const Status refusal(GENERATE(StatusCode::READ_ONLY, StatusCode::NOT_LEADER, StatusCode::NO_SPACE,
                                StatusCode::OVERLOADED),
                       "no");
  with.store.put("a", "1");
  with.send(eval("return redis.call('get', KEYS[1])", "a") + eval_incr("b"));
  with.store.fail_next(refusal);
  with.settle();
  CHECK(with.said() == "$1\r\n1\r\n:1\r\n");
}

TEST_CASE("resp scripts: large values wait for the client, and one that leaves holds nothing") {
  Conversation with;
  const std::string body = "return redis.call('get', KEYS[1])";
  for (const char* key : {"a", "b", "c"}) with.store.put(key, std::string(200'000, 'x'));
  with.send(eval(body, "a") + eval(body, "b") + eval(body, "c"));
  CHECK(with.said().size() == 200'011);
  CHECK(with.session.has_work());
  with.turn();
  CHECK(with.session.output().size() == 200'011);
  with.session.abandon();
  with.turn();
  CHECK(with.session.is_over());
}

}  // namespace kvhost::testing
