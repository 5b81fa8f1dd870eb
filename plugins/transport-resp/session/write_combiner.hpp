// Gathers the blind writes of a loop's turn, of all its connections, into batches: one call of the
// store, one wake-up of its thread and one of ours for many of them.
//
// Threads:   the I/O thread; completions come through its mailbox.
// Lifetime:  keys and values are borrowed until submit().
// Order:     the writes of one login group are handed to the store in the order of add(). A batch
//            holds only one group, and runs in the store session of its first command.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "command/command.hpp"

namespace kvhost::resp {

class LoopServices;
class Session;
class CombinedWrite;

class WriteCombiner {
 public:
  explicit WriteCombiner(LoopServices& loop);
  ~WriteCombiner();

  // The reply goes to the session's slot.
  void add(Session& session, uint64_t slot, uint32_t space, const std::vector<kvh_op>& ops,
           DirectReply reply);
  void submit() noexcept;
  // Answers the batches that the store carried out inside submit(). Not while a session is at work:
  // it may be one that is answered.
  void answer_finished();
  bool is_empty() const;

 private:
  friend class CombinedWrite;
  std::unique_ptr<CombinedWrite> fresh(DirectReply reply, uint64_t group);
  void submit(std::unique_ptr<CombinedWrite> batch) noexcept;
  void recycle(std::unique_ptr<CombinedWrite> batch);

  LoopServices& loop_;
  std::vector<std::unique_ptr<CombinedWrite>> open_;  // at most one for each group
  std::vector<CombinedWrite*> finished_;
  std::vector<std::unique_ptr<CombinedWrite>> spare_;
};

}  // namespace kvhost::resp
