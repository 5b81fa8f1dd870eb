// Runs the commands that read before they write, and scripts, so that they share a read and a sync.
// The store cannot do that: a command that meets a conflict runs again, and its write would then
// follow those of later commands.
//
// 1. A connection collects consecutive commands. Each has its own slot, and later commands wait
//    until all have ended.
// 2. The batch waits for the turns of its keys. Meanwhile it is the *host* of other batches of its
//    loop that want one of those keys and have the same Identity. These *guests* take no turns, so
//    only the write's conditions protect their other keys.
// 3. One KeyFlight runs the commands on each other's results, and writes all their operations. It
//    stops before a command that does not fit. Every reply waits for the write.
// 4. Commands that did not fit start again. A connection that had no command in the write first
//    runs one apart, which queues for its keys in order, so no connection starves.
// 5. If the write is refused, nothing has been written, and all commands run apart.
//
// Threads:   the session's loop.
// Lifetime:  a member of its session, which lives until every slot is completed.
// Errors:    the replies have them. add() and advance() throw only if memory runs out.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "command/command.hpp"
#include "kvhost/detail/conflicts.hpp"
#include "kvhost/task.hpp"
#include "session/cluster_commands.hpp"
#include "session/owned_words.hpp"

namespace kvhost::resp {

class Session;

class CommandBatch {
 public:
  // Of the values that the commands read together, of those that they write, and of their replies.
  static constexpr std::size_t kMaxBytes = std::size_t{256} << 10;

  explicit CommandBatch(Session& session) : session_(session) {}

  // Whether commands wait for more to join them.
  bool is_collecting() const { return !commands_.empty() && stage_ == Stage::kCollecting; }
  // Whether the command fits, and may find others to share with: one that precedes it, one that
  // follows it (`has_more_input`), or those that wait for its keys.
  bool accepts(const Command& command, Arguments words, bool has_more_input) const;
  // Requires accepts(), and that no other command is in flight. `touch` applies if it runs apart.
  void add(const Command& command, Arguments words, detail::Touch touch);
  // Starts the commands that may start.
  void advance();
  bool may_run_next() const;

 private:
  enum class Stage : uint8_t { kCollecting, kWaiting, kTogether };
  struct Waiting {
    const Command* command = nullptr;
    OwnedWords words;
    uint64_t slot = 0;
    detail::Touch touch;
  };
  struct Identity {
    bool operator==(const Identity&) const = default;

    uint64_t login = 0;
    uint32_t database = 0;
    int protocol = 0;
  };
  class Party;

  std::span<const Waiting> remaining() const { return std::span(commands_).subspan(next_); }
  void run_next_apart();
  void start_together();
  Detached host();
  // Ends the next command. `written` is the outcome of the batch's write.
  void complete_next(const Status& written, std::string_view reply, uint64_t duration_ns);
  void pop();

  Session& session_;
  Stage stage_ = Stage::kCollecting;
  std::vector<Waiting> commands_;
  std::size_t next_ = 0;         // the first command that has neither ended nor started apart
  std::size_t apart_until_ = 0;  // the commands before this one run apart
  std::vector<uint64_t> turns_;  // the hashes of the keys that the commands may write
  std::size_t key_count_ = 0;
  OneSlot shard_slot_;
  Identity identity_;
  Party* party_ = nullptr;  // while it is a host that takes guests
  uint64_t started_ns_ = 0;
};

}  // namespace kvhost::resp
