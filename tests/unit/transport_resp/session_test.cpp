// What one connection says: commands in, replies out.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "command/table.hpp"
#include "conversation.hpp"
#include "kvhost/detail/boundary.hpp"

using namespace kvhost;
using namespace kvhost::resp;
using kvhost::testing::Completion;
using kvhost::testing::Conversation;

TEST_CASE("resp session: values, errors and both protocols") {
  Conversation with;
  CHECK(with.ask("set k v\r\nget k\r\nget none\r\n") == "+OK\r\n$1\r\nv\r\n$-1\r\n");
  CHECK(with.ask("get\r\n") == "-ERR wrong number of arguments for 'get' command\r\n");
  CHECK(with.ask("nosuch a\r\n") ==
        "-ERR unknown command 'nosuch', with args beginning with: 'a' \r\n");
  CHECK(with.ask("hello 4\r\n") == "-NOPROTO unsupported protocol version\r\n");
  CHECK(with.ask("hello 3\r\n").substr(0, 4) == "%7\r\n");
  CHECK(with.ask("get none\r\n") == "_\r\n");
  CHECK(with.ask("incr n\r\nincrby n 4\r\nincr k\r\n") ==
        ":1\r\n:5\r\n-ERR value is not an integer or out of range\r\n");
  CHECK(with.store.get("n") == "5");
}

TEST_CASE("resp session: a reply has the protocol that was in force for its command") {
  Conversation with(GENERATE(Completion::kAtOnce, Completion::kManual));
  with.store.put("k", "v");
  CHECK(with.ask("set k w nx\r\nhello 3\r\n").substr(0, 9) == "$-1\r\n%7\r\n");
  CHECK(with.ask("set k w nx\r\nreset\r\n") == "_\r\n+RESET\r\n");
}

TEST_CASE("resp session: FUNCTION FLUSH takes one word") {
  Conversation with;
  CHECK(with.ask("function flush sync\r\nfunction Flush later x\r\n") ==
        "+OK\r\n-ERR unknown subcommand or wrong number of arguments for 'Flush'. Try FUNCTION "
        "HELP.\r\n");
}

TEST_CASE("resp session: DEBUG ERROR says the error that a client's tests want to see") {
  Conversation with;
  CHECK(with.ask("debug error \"LOADING not yet\"\r\n") == "-LOADING not yet\r\n");
}

// A page in somebody's browser can send lines of its choice to any port of the machine.
TEST_CASE("resp session: nothing of an HTTP request is carried out") {
  for (const std::string first : {"POST / HTTP/1.1\r\n", "GET / HTTP/1.1\r\nHost: node\r\n"}) {
    Conversation with;
    CHECK(with.ask("set victim v\r\n") == "+OK\r\n");
    with.ask(first + "Accept: */*\r\n\r\ndel victim\r\nset pwned yes\r\n");
    CHECK(with.session.is_over());
    CHECK(with.store.get("victim") == "v");
    CHECK_FALSE(with.store.get("pwned"));
  }
}

TEST_CASE("resp session: databases are spaces") {
  Conversation with;
  CHECK(with.ask("set k zero\r\nselect 5\r\nget k\r\nset k five\r\nselect 16\r\n") ==
        "+OK\r\n+OK\r\n$-1\r\n+OK\r\n-ERR DB index is out of range\r\n");
  CHECK(with.store.get("k", 0) == "zero");
  CHECK(with.store.get("k", 5) == "five");
  CHECK(with.ask("move k 6\r\nget k\r\n") == ":1\r\n$-1\r\n");
  CHECK(with.store.get("k", 6) == "five");
}

TEST_CASE(
    "resp session: the writes of a pipeline do not wait, and their replies keep their order") {
  Conversation with(Completion::kManual);
  with.send("set a 1\r\nincr a\r\nset a 5 nx\r\nset b 5 nx px 100\r\nsetnx b 6\r\nping\r\n");
  CHECK(with.store.pending() == 5);
  CHECK(with.said().empty());
  with.settle();
  CHECK(with.said() == "+OK\r\n:2\r\n$-1\r\n+OK\r\n:0\r\n+PONG\r\n");
}

TEST_CASE("resp session: GETs side by side are one read, and what comes between has its turn") {
  Conversation with(Completion::kManual);
  with.store.put("a", "1");
  with.store.put("b", "2");
  with.send("get a\r\nget none\r\nget b\r\nping\r\n");
  CHECK(with.store.pending() == 1);
  with.settle();
  CHECK(with.said() == "$1\r\n1\r\n$-1\r\n$1\r\n2\r\n+PONG\r\n");
  with.send("get a\r\nget b\r\nset b 3\r\nget b\r\nget a\r\n");
  CHECK(with.store.pending() == 1);
  with.settle();
  CHECK(with.said() == "$1\r\n1\r\n$1\r\n2\r\n+OK\r\n$1\r\n3\r\n$1\r\n1\r\n");
}

TEST_CASE("resp session: GETs that are too much together are read one by one") {
  Conversation with;
  with.store.put("a", "1");
  with.store.fail_next({StatusCode::TOO_LARGE, "together"});
  CHECK(with.ask("get a\r\nget none\r\n") == "$1\r\n1\r\n$-1\r\n");
  with.store.fail_next({StatusCode::IO_ERROR, "broken"});
  const std::string said = with.ask("get a\r\nget none\r\n");
  CHECK(std::count(said.begin(), said.end(), '-') == 2);
}

TEST_CASE("resp session: large values wait for the client, whatever was read with them") {
  for (const auto completion : {Completion::kAtOnce, Completion::kManual}) {
    Conversation with(completion);
    with.store.put("k", std::string(100'000, 'x'));
    with.send("get k\r\nget k\r\nget k\r\nget k\r\nping\r\n");
    with.store.complete_all();
    with.run_posted();
    std::string all;
    for (int turns = 0; turns < 20 && all.size() < 400'000; ++turns) {
      with.turn();
      CHECK(with.session.output().size() < 300'000);
      all += with.said();
      with.store.complete_all();
      with.run_posted();
    }
    with.turn();
    all += with.said();
    CHECK(all.size() == 4 * (100'000 + 11) + 7);
    CHECK(with.session.in_flight() == 0);
  }
}

TEST_CASE("resp session: a client that leaves while values wait for it holds nothing up") {
  Conversation with;
  with.store.put("k", std::string(200'000, 'x'));
  with.send("get k\r\nget k\r\nget k\r\n");
  CHECK(with.session.in_flight() == 1);
  with.session.abandon();
  with.turn();
  CHECK(with.session.in_flight() == 0);
}

TEST_CASE("resp session: a write that is refused takes no other with it") {
  Conversation with;
  with.store.fail_next({StatusCode::NO_QUORUM, "too few"});
  CHECK(with.ask("set a 1\r\nset b 2\r\n") == "-NOREPLICAS too few\r\n+OK\r\n");
}

TEST_CASE("resp session: an increment that overflows is not repeated after a later one") {
  Conversation with(Completion::kManual);
  with.store.put("n", "9223372036854775807");
  CHECK(with.ask("incr n\r\ndecrby n 7\r\n") ==
        "-ERR increment or decrement would overflow\r\n:9223372036854775800\r\n");
  CHECK(with.store.get("n") == "9223372036854775800");
}

TEST_CASE("resp session: a read waits for earlier writes of its key") {
  Conversation with(Completion::kManual);
  with.send("set a 1\r\nget a\r\nset a 2\r\nget a\r\n");
  CHECK(with.store.pending() == 1);
  with.settle();
  CHECK(with.said() == "+OK\r\n$1\r\n1\r\n+OK\r\n$1\r\n2\r\n");
}

TEST_CASE("resp session: a change that somebody else disturbs begins again") {
  Conversation with(Completion::kManual);
  with.store.put("k", "a");
  with.send("append k x\r\n");
  REQUIRE(with.store.complete_one());  // the read
  with.run_posted();
  with.store.put("k", "b");
  with.settle();
  CHECK(with.said() == ":2\r\n");
  CHECK(with.store.get("k") == "bx");
  CHECK(with.server.counters.retries == 1);
}

TEST_CASE("resp session: one bad counter does not fail its neighbours") {
  Conversation with;
  with.store.put("text", "abc");
  CHECK(with.ask("incr a\r\nincr text\r\nincrby b 5\r\n") ==
        ":1\r\n-ERR value is not an integer or out of range\r\n:5\r\n");
}

TEST_CASE("resp session: transactions") {
  Conversation with;
  CHECK(with.ask("multi\r\nset k 1\r\nincr k\r\nget k\r\nexec\r\n") ==
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n+OK\r\n:2\r\n$1\r\n2\r\n");
  CHECK(with.ask("watch k\r\nmulti\r\nset k 9\r\n") == "+OK\r\n+OK\r\n+QUEUED\r\n");
  with.store.put("k", "other");
  CHECK(with.ask("exec\r\n") == "*-1\r\n");
  CHECK(with.store.get("k") == "other");
  CHECK(with.ask("multi\r\nnosuch\r\nexec\r\n").find("EXECABORT") != std::string::npos);
  CHECK(with.ask("exec\r\ndiscard\r\n") ==
        "-ERR EXEC without MULTI\r\n-ERR DISCARD without MULTI\r\n");
}

TEST_CASE("resp session: a watched key that was absent, came and went fails EXEC") {
  Conversation with;
  const std::string exec = "multi\r\nset other 1\r\nexec\r\n";
  const std::string done = "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n";
  const std::string aborted = "+OK\r\n+QUEUED\r\n*-1\r\n";
  // By a blind write, by one that reads first, and from another database.
  for (const std::string came : {"set k v\r\ndel k\r\n", "append k v\r\ndel k\r\n",
                                 "select 1\r\nset k v\r\nmove k 0\r\nselect 0\r\ndel k\r\n"}) {
    with.ask("watch k\r\n" + came);
    CHECK(with.ask(exec) == aborted);
    CHECK(with.ask(exec) == done);
  }
  // Nothing has come: other keys, other databases, deletes, and what was there before.
  for (const std::string nothing : {"set j v\r\n", "del k\r\n",
                                    "select 1\r\nset k v\r\ndel k\r\n"
                                    "select 0\r\n",
                                    "unwatch\r\nset k v\r\ndel k\r\n"}) {
    with.ask("watch k\r\n" + nothing);
    CHECK(with.ask(exec) == done);
  }
  with.ask("watch k\r\nreset\r\nset k v\r\n");
  CHECK(with.ask(exec) == done);
}

TEST_CASE("resp session: bits that are written as they were are no change to WATCH") {
  Conversation with;
  with.ask("set k a\r\n");
  for (const std::string same : {"setbit k 1 1\r\n", "bitfield k set u8 0 97 get u8 800\r\n"}) {
    with.ask("watch k\r\n" + same);
    CHECK(with.ask("multi\r\nexec\r\n") == "+OK\r\n*0\r\n");
  }
  with.ask("watch k\r\nsetbit k 80 0\r\n");
  CHECK(with.ask("multi\r\nexec\r\n") == "+OK\r\n*-1\r\n");
}

TEST_CASE("resp session: the lowest integer saturates a signed field at its minimum") {
  Conversation with;
  CHECK(with.ask("bitfield k overflow sat set i7 0 -9223372036854775808 get i7 0\r\n") ==
        "*2\r\n:0\r\n:-64\r\n");
}

TEST_CASE("resp session: a transaction that begins anew does not take its own writes for others'") {
  Conversation with(Completion::kManual);
  with.ask("watch k\r\nmulti\r\nset k v\r\nappend other x\r\n");
  with.send("exec\r\n");
  REQUIRE(with.store.complete_one());  // the read
  with.run_posted();
  with.store.put("other", "b");
  with.settle();
  CHECK(with.said() == "*2\r\n+OK\r\n:2\r\n");
}

TEST_CASE("resp session: CLIENT REPLY takes replies away and gives them back") {
  Conversation with;
  CHECK(with.ask("client reply off\r\nset k v\r\nget k\r\n").empty());
  CHECK(with.ask("client reply on\r\nget k\r\n") == "+OK\r\n$1\r\nv\r\n");
  CHECK(with.ask("client reply skip\r\nping\r\nping\r\n") == "+PONG\r\n");
}

TEST_CASE("resp session: CLIENT REPLY ON takes back a SKIP") {
  Conversation with;
  CHECK(with.ask("client reply skip\r\nclient reply on\r\nping\r\n") == "+OK\r\n+PONG\r\n");
}

TEST_CASE("resp session: CLIENT INFO counts the command that asks") {
  Conversation with;
  CHECK(with.ask("client info\r\n").find(" qbuf=13 qbuf-free=") != std::string::npos);
  CHECK(with.ask("multi\r\nping\r\nexec\r\nclient info\r\n").find(" multi-mem=0 ") !=
        std::string::npos);
}

TEST_CASE("resp session: MONITOR shows EXEC after its commands, and no secrets") {
  Conversation with;
  std::string seen;
  with.server.monitors.add(
      99, [&](std::string_view line) { seen.append(line.substr(line.find(']') + 1)); });
  with.ask("multi\r\nset k v\r\nexec\r\n");
  CHECK(seen == " \"multi\"\r\n \"set\" \"k\" \"v\"\r\n \"exec\"\r\n");
  seen.clear();
  with.ask("multi\r\nnosuch\r\nexec\r\n");
  CHECK(seen == " \"multi\"\r\n \"exec\"\r\n");
  seen.clear();
  with.ask("auth default secret\r\nhello 3 auth default secret setname n\r\n");
  CHECK(seen ==
        " \"auth\" \"(redacted)\" \"(redacted)\"\r\n"
        " \"hello\" \"3\" \"auth\" \"(redacted)\" \"(redacted)\" \"setname\" \"n\"\r\n");
}

TEST_CASE("resp session: SLOWLOG keeps every command at 0, and what waits when it is done") {
  Conversation with;
  with.server.settings.slowlog_us = 0;
  with.ask("ping\r\nset k v\r\nget k\r\nappend k w\r\nauth x\r\nkeys *\r\n");
  std::vector<std::string> kept;
  for (const auto& slow : with.server.slow_log.newest(100)) {
    kept.push_back(slow.words[0] + (slow.words.size() > 1 ? " " + slow.words[1] : ""));
  }
  std::sort(kept.begin(), kept.end());
  CHECK(kept == std::vector<std::string>{"append k", "auth (redacted)", "get k", "keys *", "ping",
                                         "set k"});
}

TEST_CASE("resp session: SLOWLOG measures a command from its arrival to its reply") {
  Conversation with(Completion::kManual);
  with.server.settings.slowlog_us = 2000;
  with.send("append k w\r\n");
  CHECK(with.server.slow_log.length() == 0);
  const uint64_t began = steady_ns();
  while (steady_ns() - began < 3'000'000) {
  }
  with.settle();
  REQUIRE(with.server.slow_log.length() == 1);
  const auto slow = with.server.slow_log.newest(1)[0];
  CHECK(slow.words == std::vector<std::string>{"append", "k", "w"});
  CHECK(slow.duration_us >= 2000);
}

TEST_CASE("resp session: CONFIG SET changes all of its settings or none") {
  Conversation with;
  with.ask("config set timeout 7\r\n");
  CHECK(with.ask("config set timeout 9 maxclients none\r\n").substr(0, 27) ==
        "-ERR CONFIG SET failed (pos");
  CHECK(with.ask("config get timeout\r\n") == "*2\r\n$7\r\ntimeout\r\n$1\r\n7\r\n");
  CHECK(with.ask("config set maxmemory 1 maxmemory-clients 101%\r\n")
            .find("percentage argument must be less or equal to 100") != std::string::npos);
  CHECK(with.server.settings.max_memory == 0);
  CHECK_FALSE(with.server.is_out_of_memory);
}

TEST_CASE("resp session: past maxmemory, what needs memory is refused") {
  Conversation with;
  const auto limit = [&](uint64_t bytes) {
    with.server.settings.max_memory = bytes;
    with.server.judge_memory();
  };
  const std::string refusal = "OOM command not allowed when used memory > 'maxmemory'.\r\n";
  CHECK(with.ask("config set maxmemory 1\r\nset k v\r\nget k\r\ndel k\r\n") ==
        "+OK\r\n-" + refusal + "$-1\r\n:0\r\n");
  CHECK(with.ask("multi\r\nget k\r\ndiscard\r\nconfig set maxmemory 0\r\n") ==
        "+OK\r\n-" + refusal + "+OK\r\n+OK\r\n");
  with.ask("multi\r\nget k\r\n");
  limit(1);
  CHECK(with.ask("exec\r\n") == "*1\r\n$-1\r\n");
  limit(0);
  with.ask("multi\r\nset k v\r\n");
  limit(1);
  CHECK(with.ask("exec\r\n") == "-EXECABORT Transaction discarded because of: " + refusal);
  limit(0);
  CHECK(with.ask("get k\r\n") == "$-1\r\n");
}

TEST_CASE("resp session: SAVE waits until the store has written its files") {
  Conversation with(Completion::kManual);
  int saves = 0;
  with.store.on_command = [&](std::string_view name, std::string_view) -> Result<std::string> {
    REQUIRE(name == "flush");
    ++saves;
    return std::string("{}");
  };
  with.server.last_save_unix_s = 0;
  with.send("save\r\nping\r\n");
  CHECK(with.said().empty());
  with.settle();
  CHECK(with.said() == "+OK\r\n+PONG\r\n");
  with.send("bgsave\r\n");
  CHECK(with.said() == "+Background saving started\r\n");
  CHECK(with.ask("info persistence\r\n").find("rdb_bgsave_in_progress:1") != std::string::npos);
  CHECK(with.ask("info persistence\r\n").find("rdb_bgsave_in_progress:0") != std::string::npos);
  CHECK(saves == 2);
  CHECK(with.server.last_save_unix_s != 0);
  CHECK(with.ask("multi\r\nsave\r\ndiscard\r\n") ==
        "+OK\r\n-ERR Command not allowed inside a transaction\r\n+OK\r\n");
}

TEST_CASE("resp session: CONFIG remembers settings that mean nothing here") {
  Conversation with;
  CHECK(with.ask("config set hz 100\r\nconfig get hz\r\n") ==
        "+OK\r\n*2\r\n$2\r\nhz\r\n$3\r\n100\r\n");
  CHECK(with.ask("config set daemonize yes\r\n").find("immutable") != std::string::npos);
}

TEST_CASE("resp session: COMMAND LIST tells subcommands, too") {
  Conversation with;
  CHECK(with.ask("command list\r\n").find("\r\nclient|list\r\n") != std::string::npos);
}

TEST_CASE("resp session: failures of the store have their prefixes") {
  Conversation with;
  with.store.fail_next({StatusCode::NO_QUORUM, "too few"});
  CHECK(with.ask("set k v\r\n") == "-NOREPLICAS too few\r\n");
  with.store.fail_next({StatusCode::NOT_LEADER, "n2 leads"});
  CHECK(with.ask("get k\r\n") == "-READONLY n2 leads\r\n");
}

TEST_CASE(
    "resp session: what clients ask about clusters, modules and tracking has Redis's answer") {
  Conversation with;
  const std::string refusal = "-ERR This instance has cluster support disabled\r\n";
  CHECK(with.ask("cluster info\r\nreadonly\r\nreadwrite\r\nasking\r\n") ==
        refusal + refusal + refusal + refusal);
  CHECK(with.ask("module list\r\nclient getredir\r\nclient tracking off\r\n") ==
        "*0\r\n:-1\r\n+OK\r\n");
  CHECK(with.ask("client no-touch on\r\nclient no-touch x\r\n") == "+OK\r\n-ERR syntax error\r\n");
  CHECK(
      with.ask("client trackinginfo\r\n") ==
      "*6\r\n$5\r\nflags\r\n*1\r\n$3\r\noff\r\n$8\r\nredirect\r\n:-1\r\n$8\r\nprefixes\r\n*0\r\n");
  // Nobody may believe that a cache of theirs is told of changes.
  CHECK(with.ask("client tracking on\r\n").substr(0, 5) == "-ERR ");
}

TEST_CASE("resp session: a protocol error is the last word") {
  Conversation with;
  CHECK(with.ask("ping\r\n*1\r\n$-4\r\n") ==
        "+PONG\r\n-ERR Protocol error: invalid bulk length\r\n");
  CHECK(with.session.is_over());
}

TEST_CASE("resp session: an EXEC that a watched key forbids changes nothing of the connection") {
  Conversation with;
  with.ask("watch k\r\n");
  with.store.put("k", "other");
  CHECK(with.ask("multi\r\nselect 5\r\nset a x\r\nexec\r\nset b y\r\n") ==
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n*-1\r\n+OK\r\n");
  CHECK(with.store.get("b", 0) == "y");
  CHECK_FALSE(with.store.get("b", 5));
}
