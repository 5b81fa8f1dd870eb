// A command, a script or a whole transaction on its way: its keys are read, its handlers run over
// what was read, and what they changed is written under the condition that nobody else changed it;
// else it begins again.
//
//   wait for a turn per key (writers) → list databases (rarely) → read → run → write → reply
//
// One that fails a few times keeps blind writes of this transport away from its keys until it is
// done.
//
// Threads:   the I/O thread; between two steps the store has it.
// Lifetime:  by itself, from start to reply; recycled by its loop's sessions.
// Errors:    the reply has them. Past the node's request_timeout it gives up with TIMEOUT.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "command/command.hpp"
#include "command/key_view.hpp"
#include "session/owned_words.hpp"
#include "session/script_step.hpp"
#include "session/session.hpp"
#include "session/space_walk.hpp"

namespace kvhost::resp {

class KeyFlight final : public Task {
 public:
  // Carries out a command on keys.
  static void start(Session& session, const Command& command, Arguments words, Touch touch);
  // The same for a slot that is open already.
  static void start_in_slot(Session& session, uint64_t slot, const Command& command,
                            Arguments words);
  struct Step {
    const Command* command = nullptr;
    OwnedWords words;
  };
  // Carries out EXEC.
  static void start_transaction(Session& session, const Command& exec, std::vector<Step> steps,
                                Transaction::WatchedKeys watched);
  // Runs scripts as one transaction, and reports to `batch` once launch() has started it.
  static std::unique_ptr<KeyFlight> of_scripts(Session& session, ScriptBatch& batch,
                                               std::vector<Step> steps);
  static void launch(std::unique_ptr<KeyFlight> flight);

  void run() override;

 private:
  enum class State : uint8_t { kBegin, kTurn, kList, kRead, kRun, kWrite, kDone };

  explicit KeyFlight(Session& session, const Command& command);

  // True when there is a reply; false while somebody else has it.
  bool advance();
  bool go_on();
  void wait_in_slot(const Command& command, Touch touch) noexcept;
  // Flights that list the same database take turns too.
  void want_turns(bool includes_keys = true);
  bool wait_for_turn();
  void hold_keys();
  bool list();
  bool read();
  // After a read that was refused: it is tried with fewer keys.
  bool may_read_apart();
  // Returns false while a script thread has the flight.
  bool run_handlers();
  bool start_script();
  // Returns false if the script's outcome has changed the state.
  bool accept_script();
  void restart();
  void release_turns();
  const Command& command_of(std::size_t index) const;
  // Whether it reads many keys that must all belong to one state.
  bool is_composite() const { return is_transaction_ || command_.way == Way::kScript; }
  void run_step(std::size_t index, ReplyWriter& reply);
  bool write();
  void after_write();
  void want_keys();
  void want_keys_of(const Command& command, Arguments words, uint32_t space);
  void finish();
  void clear_reply();
  // Whether a script has caused this redirect with a key that the client has not declared.
  bool redirects_undeclared_key(const Status& status) const;
  void fail(const Status& status);
  bool is_watched_changed() const;
  void discard();
  void detach();
  Arguments words_of(std::size_t index) const;

  void ended(int32_t code, const kvh_error* error);
  static int32_t on_entries(void* ctx, const kvh_entry* entries, uint64_t count,
                            uint64_t stride) KVH_NOEXCEPT;
  static void on_done(void* ctx, int32_t code, const kvh_error* error) KVH_NOEXCEPT;

  Session& session_;
  const Command& command_;
  State state_ = State::kBegin;
  uint32_t space_ = 0;
  int protocol_ = 2;
  uint64_t started_ns_ = 0;
  std::optional<uint64_t> slot_;
  std::string reply_;
  // Of a transaction: the steps that came to an error, and where it is in the reply.
  std::vector<std::pair<std::size_t, std::size_t>> errors_;

  // A single command: its words are borrowed until detach().
  bool is_transaction_ = false;
  Arguments borrowed_;
  std::vector<Step> steps_;
  Transaction::WatchedKeys watched_;
  // The replies of steps that are carried out only once, and the database after them.
  struct Ran {
    std::string reply;
    uint32_t database;
  };
  std::vector<std::optional<Ran>> ran_;

  ScriptBatch* batch_ = nullptr;
  std::vector<std::size_t> batch_starts_;  // of each reply; empty if the scripts must run apart

  std::size_t next_step_ = 0;
  std::size_t step_start_ = 0;  // in reply_
  bool uses_thread_ = false;    // for its scripts
  std::optional<ScriptOutcome> script_outcome_;

  KeyView view_;
  std::vector<uint64_t> turns_;
  std::size_t turns_taken_ = 0;
  bool is_waiting_for_turn_ = false;

  std::set<uint32_t> listed_spaces_;
  std::set<uint32_t> spaces_to_list_;
  std::unique_ptr<SpaceWalk> walk_;
  std::vector<std::string> listed_;

  std::size_t next_item_ = 0;  // the first that is not read
  std::size_t reads_ = 0;
  std::size_t max_keys_ = 0;    // of one read
  std::size_t asked_ = 0;       // keys of the read under way
  std::size_t read_bytes_ = 0;  // what it brought
  std::size_t conflicts_ = 0;
  bool is_reading_ = false;
  bool is_writing_ = false;
  Status status_;
  Status thrown_;  // by on_entries
};

}  // namespace kvhost::resp
