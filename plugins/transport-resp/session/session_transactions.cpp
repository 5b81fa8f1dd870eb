// MULTI, EXEC, DISCARD and what comes between them.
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

void Session::queue(const Command& command, Arguments words) {
  if (command.has(kNoMulti) || command.name == "monitor") {
    return refuse_command("ERR Command not allowed inside a transaction", &command);
  }
  const std::size_t keys = queued_keys_ + key_places(command, words.size()).size();
  if (keys > kMaxQueuedKeys) {
    return refuse_command(
        "ERR the transaction's commands use more than " + std::to_string(kMaxQueuedKeys) + " keys",
        &command);
  }
  const std::size_t bytes = bytes_of(words);
  if (queued_bytes_ + bytes > server().settings.max_request_bytes) {
    return refuse_command("ERR the transaction's commands exceed " +
                              exact_size_text(server().settings.max_request_bytes),
                          &command);
  }
  queued_bytes_ += bytes;
  queued_keys_ = keys;
  queued_.push_back({&command, {words.begin(), words.end()}});
  client_->queued.store(static_cast<int64_t>(queued_.size()), std::memory_order_relaxed);
  client_->queued_bytes.store(queued_bytes_, std::memory_order_relaxed);
  answer(command, "+QUEUED\r\n");
}

void Session::end_transaction() {
  in_multi_ = is_multi_broken_ = false;
  queued_.clear();
  queued_bytes_ = queued_keys_ = 0;
  watched_.clear();
  client_->queued.store(-1, std::memory_order_relaxed);
  client_->queued_bytes.store(0, std::memory_order_relaxed);
}

// What a key was when it was watched first is the stricter condition.
void Session::watch(uint32_t space, std::string key, Watched watched) {
  const std::size_t bytes = sizeof(WatchedKeys::value_type) + key.size();
  const bool is_new = watched_.try_emplace({space, std::move(key)}, std::move(watched)).second;
  if (is_new) queued_bytes_ += bytes;
}

bool Session::run_transaction(const Command& command, Arguments words) {
  const auto tell = [&](auto write) {
    scratch_.clear();
    ReplyWriter reply(scratch_, protocol_);
    write(reply);
    answer(command, scratch_);
  };
  if (command.name == "multi") {
    if (in_multi_) {
      tell([](ReplyWriter& reply) { reply.error("ERR MULTI calls can not be nested"); });
      return true;
    }
    in_multi_ = true;
    client_->queued.store(0, std::memory_order_relaxed);
    tell([](ReplyWriter& reply) { reply.ok(); });
  } else if (command.name == "unwatch") {
    end_transaction();
    tell([](ReplyWriter& reply) { reply.ok(); });
  } else if (command.name == "watch") {
    if (in_multi_) {
      tell([](ReplyWriter& reply) { reply.error("ERR WATCH inside MULTI is not allowed"); });
    } else if (const uint64_t most = server().settings.max_request_bytes;
               queued_bytes_ + bytes_of(words) > most) {
      tell([&](ReplyWriter& reply) {
        reply.error("ERR the watched keys exceed " + exact_size_text(most));
      });
    } else {
      start_watch(*this, command, words);
    }
  } else if (!in_multi_) {
    tell([&](ReplyWriter& reply) { reply.error("ERR " + upper(command.name) + " without MULTI"); });
  } else if (command.name == "discard") {
    end_transaction();
    tell([](ReplyWriter& reply) { reply.ok(); });
  } else {
    exec(command);
  }
  return true;
}

void Session::exec(const Command& command) {
  static constexpr std::string_view kExecWords[] = {"exec"};
  if (is_multi_broken_) {
    if (server().monitors.watched()) tell_monitors(command, kExecWords);
    end_transaction();
    scratch_.clear();
    ReplyWriter(scratch_, protocol_)
        .error("EXECABORT Transaction discarded because of previous errors.");
    return answer(command, scratch_);
  }
  if (server().is_sharded()) {
    OneSlot slot;
    for (const Queued& each : queued_) {
      const std::vector<std::string_view> words(each.words.begin(), each.words.end());
      if (slot.add(*each.command, words)) continue;
      end_transaction();
      return refuse_command(kCrossSlotError, &command);
    }
  }
  std::vector<KeyFlight::Step> steps;
  for (const Queued& each : queued_) {
    const std::vector<std::string_view> words(each.words.begin(), each.words.end());
    if (server().monitors.watched()) tell_monitors(*each.command, words);
    loop_.count(each.command->index);
    steps.push_back({each.command, OwnedWords(words)});
  }
  if (server().monitors.watched()) tell_monitors(command, kExecWords);
  auto watched = std::exchange(watched_, {});
  end_transaction();
  KeyFlight::start_transaction(*this, command, std::move(steps), std::move(watched));
}

}  // namespace kvhost::resp
