// Executes a command, a script or a whole transaction. It reads the keys, runs the handlers over
// what it has read, and writes their changes under the condition that nobody else has changed those
// keys. After a conflict it starts again, and after a few it keeps this transport's blind writes
// away from its keys.
//
// Threads:   as Flight.
// Lifetime:  a local variable of the coroutine that replies. It borrows its steps and the reply.
// Errors:    past the node's request_timeout, it gives up with DEADLINE_EXCEEDED.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "command/command.hpp"
#include "session/key_reader.hpp"
#include "session/large_script_turn.hpp"
#include "session/owned_words.hpp"
#include "session/pinned_state.hpp"
#include "session/script_step.hpp"

namespace kvhost::resp {

class KeyFlight {
 public:
  // A batch keeps the operations of each step, and ends before the first step that does not fit.
  enum class Kind : uint8_t { kCommand, kTransaction, kBatch };
  struct Step {
    Arguments words() const { return owned.is_empty() ? borrowed : owned.view(); }
    void own_words() {
      if (owned.is_empty()) owned = OwnedWords(borrowed);
    }

    const Command* command = nullptr;
    OwnedWords owned;
    Arguments borrowed{};  // a command that never waits is not copied
  };

  // Carries out a command on keys.
  static void start(Session& session, const Command& command, Arguments words, Touch touch);
  // The same for a slot that is open already.
  static void start_in_slot(Session& session, uint64_t slot, const Command& command,
                            Arguments words);
  // Carries out EXEC.
  static Detached start_transaction(Session& session, const Command& exec, std::vector<Step> steps,
                                    Transaction::WatchedKeys watched);

  KeyFlight(Session& session, Kind kind, std::span<Step> steps, std::string& reply);
  ~KeyFlight();

  // A batch takes its turns first, and gets its steps after that.
  kvhost::Task take_turns(std::span<const uint64_t> keys);
  void set_steps(std::span<Step> steps) { steps_ = steps; }
  // Some of the steps belong to other connections.
  void note_guests() { has_guests_ = true; }

  kvhost::Task execute();
  // Where the reply of each step that was taken begins, except for Kind::kCommand.
  std::span<const std::size_t> reply_starts() const { return reply_starts_; }
  bool has_tried_write() const { return has_tried_write_; }

 private:
  static Detached answer(Session& session, Step step, Touch touch, std::optional<uint64_t> slot);
  void send(const Status& status, OwedReply& reply);
  // Whether a script has caused this redirect with a key that the client has not declared.
  bool redirects_undeclared_key(const Status& status) const;

  void want_keys();
  // Gives up the turns that it has. Flights that list the same database take turns too.
  void want_turns(bool includes_keys = true);
  void sort_turns();
  Flight::Wait take_turn();
  void hold_keys();
  void release_turns();
  KeyReader::Options read_options() const;
  bool is_watched_changed() const;
  void begin_reply();
  // Only a script sets `outcome`.
  Flight::Wait run_step(std::size_t index, ScriptOutcome& outcome);
  kvhost::Task run_listing(std::size_t index);
  Flight::Wait run_script(Step& step, ScriptOutcome& outcome);
  void run_once(std::size_t index);
  bool seal_step(std::size_t index, ScriptOutcome& outcome);
  Status move_to_thread(const ScriptOutcome& outcome);
  kvhost::Task wait_for_memory();
  bool needs_write(std::size_t reads) const;
  bool has_watched_arrived();
  Flight::Wait write(bool is_repeated = false);
  bool repeats_after(const Status& refusal) const;
  Status note_conflict();
  Status discard();

  Session& session_;
  Flight flight_;
  LargeScriptTurn large_turn_{flight_};
  const Kind kind_;
  bool has_guests_ = false;
  std::span<Step> steps_;
  const uint32_t space_;
  const int protocol_;
  const uint64_t started_ns_;
  Transaction::WatchedKeys watched_;

  std::string& reply_;
  std::vector<std::size_t> reply_starts_;
  // The replies of steps that are carried out only once, and the database after them.
  struct Ran {
    std::string reply;
    uint32_t database;
  };
  std::vector<std::optional<Ran>> ran_;

  KeyView view_;
  std::set<uint32_t> listed_spaces_;
  PinnedState listed_state_{flight_};
  std::vector<uint64_t> turns_;
  std::size_t turns_taken_ = 0;
  std::size_t conflicts_ = 0;
  ScriptStage stage_ = ScriptStage::kLoop;
  bool has_tried_write_ = false;
};

}  // namespace kvhost::resp
