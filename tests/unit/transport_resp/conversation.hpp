// One connection without a socket: bytes in, bytes out, and a store that answers when it likes.
//
// Threads:   one.
// Lifetime:  other sessions on its loop go before it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstring>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "session/session.hpp"
#include "support/fake_host.hpp"
#include "support/fake_store.hpp"

namespace kvhost::testing {

class Conversation {
 public:
  explicit Conversation(Completion completion = Completion::kAtOnce)
      : store(completion),
        host(store.table()),
        server(patient_context(host), *store.table(), resp::RespOptions{}),
        store_session_(*Store(store.table()).open_session("resp", "test")),
        loop(server, [this](resp::Task& task) { keep(task); }),
        session(loop, server.clients.add("peer", "here", 1), store_session_) {
    server.settings.output_limit = 1 << 20;
    server.settings.script_loop_time = kPatience;
  }

  // Whether the session wants them or not.
  void send(std::string_view bytes) { send(session, bytes); }
  void send(resp::Session& to, std::string_view bytes) {
    while (!bytes.empty()) put(to, bytes);
  }
  // As long as the session wants more; answers what it does not want.
  std::string_view offer(std::string_view bytes) {
    while (!bytes.empty() && session.wants_input()) put(session, bytes);
    return bytes;
  }
  // Runs the tasks that have been posted to the loop.
  void run_posted() {
    std::unique_lock lock(mutex_);
    const std::vector<resp::Task*> tasks = std::exchange(posted_, {});
    lock.unlock();
    for (resp::Task* const task : tasks) task->run();
  }
  void turn() {
    loop.now_ns = resp::steady_ns();
    loop.touch(session);
    while (!loop.touched.empty()) {
      for (resp::Session* const each : std::exchange(loop.touched, {})) {
        each->unlist();
        each->work();
      }
      run_posted();
    }
  }
  // Everything that the store still has to answer.
  void settle() {
    run_posted();
    turn();
    while (store.pending() != 0) {
      store.complete_all();
      run_posted();
      turn();
    }
  }
  std::string said() { return std::exchange(session.output(), {}); }
  std::string ask(std::string_view bytes) {
    send(bytes);
    settle();
    return said();
  }

  FakeStore store;
  FakeHost host;
  resp::Server server;

 private:
  // The limits in real time, which a slow machine must not reach.
  static constexpr std::chrono::nanoseconds kPatience = std::chrono::hours(1);

  static Context patient_context(FakeHost& fake) {
    fake.node().request_timeout_ns = kPatience.count();
    return Context(fake.table());
  }
  void put(resp::Session& to, std::string_view& bytes) {
    const auto room = to.input_room();
    const std::size_t count = std::min(room.size(), bytes.size());
    std::memcpy(room.data(), bytes.data(), count);
    bytes.remove_prefix(count);
    to.received(count);
    loop.touch(to);
    turn();
  }

  void keep(resp::Task& task) {
    const std::lock_guard lock(mutex_);
    posted_.push_back(&task);
  }

  std::mutex mutex_;
  std::vector<resp::Task*> posted_;
  uint64_t store_session_;

 public:
  resp::LoopServices loop;
  resp::Session session;
};

}  // namespace kvhost::testing
