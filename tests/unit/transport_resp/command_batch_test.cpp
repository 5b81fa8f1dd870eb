// Commands that read before they write share a read and a write, and behave as if each ran after
// the other.
#include <catch2/catch.hpp>
#include <chrono>
#include <deque>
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

// The connections of one loop. The first one's GETSET has the turn of "k", and its read is pending.
struct BusyKey {
  BusyKey() {
    with.store.put("k", "0");
    with.send("getset k 1\r\n");
  }
  resp::Session& connect(std::string_view commands) {
    const uint64_t login = *Store(with.store.table()).open_session("resp", "test");
    others.emplace_back(with.loop, with.server.clients.add("other", "here", 2), login);
    with.send(others.back(), commands);
    return others.back();
  }
  void complete(int calls) {
    for (; calls != 0; --calls) {
      REQUIRE(with.store.complete_one());
      with.run_posted();
      with.turn();
    }
  }

  Conversation with{Completion::kManual};
  std::deque<resp::Session> others;
};

}  // namespace

TEST_CASE("resp batches: a pipeline on one key keeps the operation of each command") {
  Conversation with(GENERATE(Completion::kAtOnce, Completion::kManual));
  const uint64_t version = with.store.put("k", "1");
  CHECK(with.ask("append k 2\r\n" + eval_incr("k") + "getdel k\r\nset k 5 xx\r\ngetdel k\r\n") ==
        ":2\r\n:13\r\n$2\r\n13\r\n$-1\r\n$-1\r\n");
  CHECK(with.store.calls() == 2);
  CHECK(with.store.version() == version + 3);
  CHECK_FALSE(with.store.get("k"));
}

TEST_CASE("resp batches: a key is not written again by the write that deletes it") {
  Conversation with(GENERATE(Completion::kAtOnce, Completion::kManual));
  with.store.put("k", "1");
  const std::string deletes = GENERATE("getdel k\r\n", "pexpireat k 1 lt\r\n", "rename k other\r\n",
                                       "append k 2\r\ngetdel k\r\n");
  with.ask(deletes + "getset k 7\r\n");
  CHECK(with.store.calls() == 4);
  CHECK(with.store.get("k") == "7");
}

TEST_CASE("resp batches: a key is not changed by the write that creates it") {
  Conversation with;
  CHECK(with.ask("append k a\r\nappend k b\r\nappend k c\r\n") == ":1\r\n:2\r\n:3\r\n");
  CHECK(with.store.calls() == 4);
}

TEST_CASE("resp batches: the connections that wait for a key share one write, and wait for it") {
  BusyKey busy;
  auto& writer = busy.connect("getset k 2\r\n");
  auto& reader = busy.connect(eval("return redis.call('get', KEYS[1])", "k"));
  auto& limiter = busy.connect(
      "eval \"redis.call('incr', KEYS[2]) return redis.call('incr', KEYS[1])\" 2 k mine\r\n");
  busy.complete(3);
  CHECK((writer.output() + reader.output() + limiter.output()).empty());
  busy.complete(1);
  CHECK(writer.output() + reader.output() + limiter.output() == "$1\r\n1\r\n$1\r\n2\r\n:3\r\n");
  CHECK(busy.with.store.get("mine") == "1");
  CHECK(busy.with.store.calls() == 4);
  CHECK(busy.with.loop.hosts.empty());
}

TEST_CASE("resp batches: connections with another database or protocol do not share a write") {
  BusyKey busy;
  auto& old = busy.connect("set k 2 nx get\r\ngetdel none\r\n");
  auto& recent = busy.connect("hello 3\r\n");
  recent.output().clear();
  busy.with.send(recent, "set k 3 nx get\r\ngetdel none\r\n");
  auto& elsewhere = busy.connect("select 1\r\ngetset k 4\r\n");
  busy.with.settle();
  CHECK(old.output() == "$1\r\n1\r\n$-1\r\n");
  CHECK(recent.output() == "$1\r\n1\r\n_\r\n");
  CHECK(elsewhere.output() == "+OK\r\n$-1\r\n");
}

TEST_CASE("resp batches: the guests of a refused write or a lost host go on") {
  BusyKey busy;
  auto& host = busy.connect("append k a\r\n");
  auto& guest = busy.connect("append k b\r\n");
  const bool is_refused = GENERATE(false, true);
  if (!is_refused) host.abandon();
  busy.complete(2);
  if (is_refused) busy.with.store.fail_next({StatusCode::FORBIDDEN, "no"});
  busy.with.settle();
  CHECK(guest.output() == ":3\r\n");
  CHECK(busy.with.store.get("k") == "1ab");
  CHECK(host.in_flight() + guest.in_flight() == 0);
}

TEST_CASE("resp batches: a write has bounded values, and the commands behind it keep their order") {
  BusyKey busy;
  busy.connect("setrange k 100000 x\r\n");
  for (int i = 0; i < 5; ++i) busy.connect("append k y\r\n");
  busy.with.settle();
  for (std::size_t i = 0; i < busy.others.size(); ++i) {
    CHECK(busy.others[i].output() == ":" + std::to_string(100'001 + i) + "\r\n");
  }
  CHECK(busy.with.store.calls() > 4);
}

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
