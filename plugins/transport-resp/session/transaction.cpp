#include "session/transaction.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/size_text.hpp"
#include "session/cluster_commands.hpp"
#include "session/key_flight.hpp"
#include "session/session.hpp"
#include "session/session_handlers.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {

namespace {

// The store takes so many operations at once, and so many conditions, of which each key has one.
constexpr std::size_t kMaxQueuedKeys = 1'000'000;

std::size_t bytes_of(Arguments words) {
  std::size_t bytes = words.size() * sizeof(std::string);
  for (const auto word : words) bytes += word.size();
  return bytes;
}

}  // namespace

// What a transaction queues takes memory, too; what ends it must not be refused for that.
bool Transaction::needs_memory(const Command& command) const {
  if (!in_multi_) return command.has(kDenyOom);
  if (command.name == "exec") {
    return std::any_of(queued_.begin(), queued_.end(),
                       [](const Queued& each) { return each.command->has(kDenyOom); });
  }
  return command.name != "discard" && command.name != "quit" && command.name != "reset";
}

void Transaction::queue(const Command& command, Arguments words) {
  if (command.has(kNoMulti) || command.name == "monitor") {
    return session_.refuse_command("ERR Command not allowed inside a transaction", &command);
  }
  const std::size_t keys = queued_keys_ + key_places(command, words.size()).size();
  if (keys > kMaxQueuedKeys) {
    return session_.refuse_command(
        "ERR the transaction's commands use more than " + std::to_string(kMaxQueuedKeys) + " keys",
        &command);
  }
  const std::size_t bytes = bytes_of(words);
  if (queued_bytes_ + bytes > session_.server().settings.max_request_bytes) {
    return session_.refuse_command("ERR the transaction's commands exceed " +
                              exact_size_text(session_.server().settings.max_request_bytes),
                          &command);
  }
  queued_bytes_ += bytes;
  queued_keys_ = keys;
  queued_.push_back({&command, {words.begin(), words.end()}});
  session_.client().queued.store(static_cast<int64_t>(queued_.size()), std::memory_order_relaxed);
  session_.client().queued_bytes.store(queued_bytes_, std::memory_order_relaxed);
  session_.answer(command, "+QUEUED\r\n");
}

void Transaction::end() {
  in_multi_ = is_multi_broken_ = false;
  queued_.clear();
  queued_bytes_ = queued_keys_ = 0;
  watched_.clear();
  session_.client().queued.store(-1, std::memory_order_relaxed);
  session_.client().queued_bytes.store(0, std::memory_order_relaxed);
}

// What a key was when it was watched first is the stricter condition.
void Transaction::watch(uint32_t space, std::string key, Watched watched) {
  const std::size_t bytes = sizeof(WatchedKeys::value_type) + key.size();
  const bool is_new = watched_.try_emplace({space, std::move(key)}, std::move(watched)).second;
  if (is_new) queued_bytes_ += bytes;
}

void Transaction::run(const Command& command, Arguments words) {
  const auto tell = [&](auto write) {
    std::string text;
    ReplyWriter reply(text, session_.protocol());
    write(reply);
    session_.answer(command, text);
  };
  if (command.name == "multi") {
    if (in_multi_) {
      return tell([](ReplyWriter& reply) { reply.error("ERR MULTI calls can not be nested"); });
    }
    in_multi_ = true;
    session_.client().queued.store(0, std::memory_order_relaxed);
    tell([](ReplyWriter& reply) { reply.ok(); });
  } else if (command.name == "unwatch") {
    end();
    tell([](ReplyWriter& reply) { reply.ok(); });
  } else if (command.name == "watch") {
    if (in_multi_) {
      tell([](ReplyWriter& reply) { reply.error("ERR WATCH inside MULTI is not allowed"); });
    } else if (const uint64_t most = session_.server().settings.max_request_bytes;
               queued_bytes_ + bytes_of(words) > most) {
      tell([&](ReplyWriter& reply) {
        reply.error("ERR the watched keys exceed " + exact_size_text(most));
      });
    } else {
      start_watch(session_, command, words);
    }
  } else if (!in_multi_) {
    tell([&](ReplyWriter& reply) { reply.error("ERR " + upper(command.name) + " without MULTI"); });
  } else if (command.name == "discard") {
    end();
    tell([](ReplyWriter& reply) { reply.ok(); });
  } else {
    exec(command);
  }
}

void Transaction::exec(const Command& command) {
  static constexpr std::string_view kExecWords[] = {"exec"};
  if (is_multi_broken_) {
    if (session_.server().monitors.watched()) session_.tell_monitors(command, kExecWords);
    end();
    std::string text;
    ReplyWriter(text, session_.protocol())
        .error("EXECABORT Transaction discarded because of previous errors.");
    return session_.answer(command, text);
  }
  if (session_.server().is_sharded()) {
    OneSlot slot;
    for (const Queued& each : queued_) {
      const std::vector<std::string_view> words(each.words.begin(), each.words.end());
      if (slot.add(*each.command, words)) continue;
      end();
      return session_.refuse_command(kCrossSlotError, &command);
    }
  }
  std::vector<KeyFlight::Step> steps;
  for (const Queued& each : queued_) {
    const std::vector<std::string_view> words(each.words.begin(), each.words.end());
    if (session_.server().monitors.watched()) session_.tell_monitors(*each.command, words);
    session_.loop().count(each.command->index);
    steps.push_back({each.command, OwnedWords(words)});
  }
  if (session_.server().monitors.watched()) session_.tell_monitors(command, kExecWords);
  auto watched = std::exchange(watched_, {});
  end();
  KeyFlight::start_transaction(session_, command, std::move(steps), std::move(watched));
}

}  // namespace kvhost::resp
