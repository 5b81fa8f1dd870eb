// Runs consecutive scripts of one pipeline together, so that they share a read and a sync. The
// store cannot do that: a script that meets a conflict runs again, and its write would then follow
// those of later scripts.
//
// 1. Each script has its own slot, and later commands wait until all scripts have ended.
// 2. The scripts declare different keys, and their changes are written in one conditional batch.
// 3. If they cannot finish together, nothing has been written, and they run one at a time.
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
#include "kvhost/task.hpp"
#include "session/owned_words.hpp"

namespace kvhost::resp {

class Session;

class ScriptBatch {
 public:
  // Of the values that the scripts read together, and of their replies.
  static constexpr std::size_t kMaxBytes = std::size_t{256} << 10;

  explicit ScriptBatch(Session& session) : session_(session) {}

  // Whether scripts wait for more to join them.
  bool is_collecting() const { return !scripts_.empty() && stage_ == Stage::kCollecting; }
  bool accepts(const Command& command, Arguments words) const;
  // Requires accepts(), and that no other command is in flight.
  void add(const Command& command, Arguments words);
  // Starts the scripts that may start.
  void advance();
  bool may_run_next() const;

 private:
  enum class Stage : uint8_t { kCollecting, kTogether, kApart };
  struct Waiting {
    const Command* command = nullptr;
    OwnedWords words;
    uint64_t slot = 0;
  };

  Detached run_together();
  // The reply of script i begins at starts[i]. `written` is the outcome of the batch's write.
  void end(const Status& written, std::string_view replies, std::span<const std::size_t> starts);
  void clear();

  Session& session_;
  Stage stage_ = Stage::kCollecting;
  std::vector<Waiting> scripts_;
  std::size_t next_ = 0;        // the first script that has not run apart
  std::vector<uint64_t> keys_;  // hashes
  uint64_t started_ns_ = 0;
};

}  // namespace kvhost::resp
