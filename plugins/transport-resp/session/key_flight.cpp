#include "session/key_flight.hpp"

#include <algorithm>
#include <utility>

#include "command/handlers.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/shard_map.hpp"
#include "session/cluster_commands.hpp"
#include "session/listings.hpp"
#include "session/session_handlers.hpp"
#include "session/view_listing.hpp"
#include "wire/release.hpp"

namespace kvhost::resp {

namespace {

// Blind writes disturb a command so often before they have to wait for it.
constexpr std::size_t kMaxConflicts = 3;
// One contended key must not hold up the commands on other keys for long.
constexpr std::size_t kMaxBatchConflicts = 2 * kMaxConflicts;
// Larger commands are copied before the store has them: there may be no room for that.
constexpr std::size_t kLargeCommand = 64 << 10;

// Only asks whether keys are there: their values are not kept, and may be more than one read gives.
bool needs_no_values(const Command& command) {
  return command.run == &run_exists || command.run == &run_del || command.run == &run_mset ||
         command.run == &run_msetnx;
}

// What was written is known.
void ignore(void*, const kvh_result*) KVH_NOEXCEPT {}

uint64_t argument_bytes(std::span<const KeyFlight::Step> steps) {
  uint64_t bytes = 0;
  for (const KeyFlight::Step& step : steps) {
    for (const std::string_view word : step.words()) bytes += word.size();
  }
  return bytes;
}

bool has_large_input(std::span<const KeyFlight::Step> steps, const KeyView& view) {
  uint64_t bytes = argument_bytes(steps);
  for (const KeyView::Item& item : view.items()) bytes += item.record.value.size();
  return bytes > LargeScriptTurn::kFreeBytes;
}

// This must not unwind, because the store or a queue already refers to the coroutine.
void wait_in_slot(OwedReply& reply, KeyFlight::Step& step, Touch touch) noexcept {
  reply.open_slot(touch);
  step.own_words();
}

}  // namespace

KeyFlight::KeyFlight(Session& session, Kind kind, std::span<Step> steps, std::string& reply)
    : session_(session),
      flight_(session),
      kind_(kind),
      steps_(steps),
      space_(session.database()),
      protocol_(session.protocol()),
      started_ns_(session.loop().now_ns),
      reply_(reply) {}

KeyFlight::~KeyFlight() {
  detail::swallowed([this] { release_turns(); });
}

kvhost::Task KeyFlight::take_turns(std::span<const uint64_t> keys) {
  KVHOST_INVARIANT(kind_ == Kind::kBatch && turns_.empty(), "a flight takes its turns twice");
  turns_.assign(keys.begin(), keys.end());
  sort_turns();
  for (; turns_taken_ < turns_.size(); ++turns_taken_) co_await take_turn();
  co_return {};
}

// The usual steps return a Wait instead of being coroutines, each of which would allocate a frame.
kvhost::Task KeyFlight::execute() {
  for (want_keys();; view_.restart(session_.server().now_ms())) {
    for (; turns_taken_ < turns_.size(); ++turns_taken_) co_await take_turn();
    if (conflicts_ >= kMaxConflicts) hold_keys();

    if (!listed_spaces_.empty()) KVHOST_CO_TRY(co_await listed_state_.pin());
    std::size_t reads = 0;
    for (KeyReader reader(flight_, view_, read_options()); !reader.is_done(); ++reads) {
      KVHOST_CO_TRY(reader.accept(co_await reader.read()));
    }
    // Check this first, because a step that changes the connection cannot be undone.
    if (is_watched_changed()) co_return discard();

    begin_reply();
    ScriptOutcome outcome;
    for (std::size_t i = 0; i < steps_.size() && outcome.kind == ScriptOutcome::Kind::kDone; ++i) {
      if (steps_[i].command->way == Way::kListing) {
        KVHOST_CO_TRY(co_await run_listing(i));
        continue;
      }
      co_await run_step(i, outcome);
      reads += std::exchange(outcome.reads, 0);
      if (kind_ == Kind::kBatch && !seal_step(i, outcome)) break;
    }
    listed_state_.release();
    if (outcome.kind != ScriptOutcome::Kind::kDone) {
      KVHOST_CO_TRY(move_to_thread(outcome));
      if (outcome.kind == ScriptOutcome::Kind::kNeedsMemory) {
        KVHOST_CO_TRY(co_await wait_for_memory());
      }
      continue;
    }
    if (reply_.size() <= LargeScriptTurn::kFreeBytes) large_turn_.release();

    if (!needs_write(reads)) co_return {};
    if (has_watched_arrived()) co_return discard();
    const Status& written = co_await write();
    if (repeats_after(written)) {
      release_turns();
      co_await write(/*is_repeated=*/true);  // `written` refers to the flight's latest status
    }
    const bool is_conflict = written.code() == StatusCode::CONDITION_FAILED;
    if (!is_conflict || (kind_ == Kind::kBatch && conflicts_ == kMaxBatchConflicts)) {
      co_return written;
    }
    has_tried_write_ = false;
    KVHOST_CO_TRY(note_conflict());
  }
}

// ---- starting and replying

void KeyFlight::start(Session& session, const Command& command, Arguments words, Touch touch) {
  Step step{&command, {}, words};
  if (session.command_bytes() > kLargeCommand) step.own_words();
  answer(session, std::move(step), touch, std::nullopt);
}

void KeyFlight::start_in_slot(Session& session, uint64_t slot, const Command& command,
                              Arguments words) {
  answer(session, {&command, OwnedWords(words)}, {}, slot);
}

Detached KeyFlight::answer(Session& session, Step step, Touch touch, std::optional<uint64_t> slot) {
  OwedReply reply(session, *step.command, slot);
  KeyFlight flight(session, Kind::kCommand, {&step, 1}, reply.text());
  const kvhost::Task execution = flight.execute();
  if (!slot && !execution.await_ready()) wait_in_slot(reply, step, touch);
  flight.send(co_await execution, reply);
}

Detached KeyFlight::start_transaction(Session& session, const Command& exec,
                                      std::vector<Step> steps, Transaction::WatchedKeys watched) {
  OwedReply reply(session, exec);
  KeyFlight flight(session, Kind::kTransaction, steps, reply.text());
  flight.watched_ = std::move(watched);
  reply.open_slot();
  const Status status = co_await flight.execute();
  if (!status.is_ok()) session.select(flight.space_);
  flight.send(status, reply);
}

void KeyFlight::send(const Status& status, OwedReply& reply) {
  release_turns();
  if (status.is_ok()) {
    for (std::size_t i = 0; i < reply_starts_.size(); ++i) {
      const std::size_t end = i + 1 < steps_.size() ? reply_starts_[i + 1] : reply_.size();
      const auto part = std::string_view(reply_.data(), end).substr(reply_starts_[i]);
      if (part.starts_with('-')) session_.note_error(steps_[i].command, part);
    }
  } else if (redirects_undeclared_key(status)) {
    reply.rewrite().error("ERR the script uses a key of another shard that it has not declared");
  } else if (status.reason() == kEvictedScript) {
    reply.rewrite().error(kNoScriptError);
  } else {
    reply.rewrite().error(session_.server().for_client(status));
  }
  if (const auto slot = reply.slot()) {
    const uint64_t duration_ns = steady_ns() - started_ns_;
    session_.server().metrics.duration_ns(duration_ns);
    if (kind_ == Kind::kCommand && session_.is_slow(duration_ns)) {
      session_.keep_words(*slot, steps_[0].words());
    }
  }
  reply.send();
}

bool KeyFlight::redirects_undeclared_key(const Status& status) const {
  const auto owner = ShardRedirect::of(status, "resp");
  if (!owner) return false;
  OneSlot declared;
  bool has_script = false;
  for (const Step& step : steps_) {
    declared.add(*step.command, step.words());
    has_script = has_script || step.command->way == Way::kScript;
  }
  return has_script && !declared.is(owner->slot);
}

// ---- turns and reads

void KeyFlight::want_keys() {
  view_.begin(space_, session_.server().now_ms(), session_.server().settings.max_bulk_bytes);
  uint32_t space = space_;
  for (const Step& step : steps_) {
    const Command& command = *step.command;
    const Arguments words = step.words();
    for (const std::size_t place : key_places(command, words.size())) {
      view_.want(space, words[place]);
    }
    for (const std::string_view key : script_keys(command, words)) view_.want(space, key);
    if (const auto other = other_key(command, words)) view_.want(other->space, other->key);
    if (command.way == Way::kListing) note_listed_spaces(command, words, space, listed_spaces_);
    if (kind_ == Kind::kTransaction) space = database_after(command, words, space);
  }
  // Read with the others, they are conditions of what is written, as those are.
  for (const auto& [key, watched] : watched_) view_.want(key.first, key.second);
  if (kind_ == Kind::kBatch) return;
  if (std::ranges::any_of(steps_, [](const Step& step) { return may_write(*step.command); })) {
    want_turns();
  }
}

void KeyFlight::want_turns(bool includes_keys) {
  release_turns();
  for (const uint32_t space : listed_spaces_) turns_.push_back(~KeyQueue::hash(space, {}));
  if (includes_keys) {
    for (const auto& item : view_.items()) turns_.push_back(KeyQueue::hash(item.space, item.key));
  }
  sort_turns();
}

// All flights take their turns in one order, so they cannot deadlock.
void KeyFlight::sort_turns() {
  std::sort(turns_.begin(), turns_.end());
  turns_.erase(std::unique(turns_.begin(), turns_.end()), turns_.end());
}

Flight::Wait KeyFlight::take_turn() {
  KeyQueue& queue = session_.server().keys;
  return flight_.wait_if(!queue.acquire(turns_[turns_taken_], flight_, session_.loop().mailbox));
}

void KeyFlight::hold_keys() {
  for (const uint64_t key : turns_) session_.server().keys.hold(key);
}

void KeyFlight::release_turns() {
  for (; turns_taken_ != 0; --turns_taken_)
    session_.server().keys.release(turns_[turns_taken_ - 1]);
  turns_.clear();
}

KeyReader::Options KeyFlight::read_options() const {
  return {.keeps_values = kind_ != Kind::kCommand || !needs_no_values(*steps_[0].command),
          .max_bytes = kind_ == Kind::kBatch ? CommandBatch::kMaxBytes : SIZE_MAX};
}

bool KeyFlight::is_watched_changed() const {
  return std::any_of(watched_.begin(), watched_.end(), [&](const auto& each) {
    const auto& [key, watched] = each;
    return view_.version(key.first, key.second) != watched.version || watched.arrival.has_arrived();
  });
}

// ---- handlers

void KeyFlight::begin_reply() {
  reply_.clear();
  view_.select(space_);
  if (kind_ != Kind::kCommand) reply_starts_.resize(steps_.size());
  if (kind_ == Kind::kTransaction) ReplyWriter(reply_, protocol_).array(steps_.size());
}

Flight::Wait KeyFlight::run_step(std::size_t index, ScriptOutcome& outcome) {
  Step& step = steps_[index];
  const Command& command = *step.command;
  if (kind_ != Kind::kCommand) reply_starts_[index] = reply_.size();
  if (command.way == Way::kScript) return run_script(step, outcome);
  ReplyWriter reply(reply_, protocol_);
  if (command.way == Way::kKeys) {
    command.run(step.words(), view_, reply);
  } else {
    run_once(index);
  }
  return flight_.wait_if(false);
}

kvhost::Task KeyFlight::run_listing(std::size_t index) {
  KVHOST_INVARIANT(kind_ == Kind::kTransaction, "a listing runs in a flight of its own");
  reply_starts_[index] = reply_.size();
  const Step& step = steps_[index];
  return list_view({session_, *step.command, step.words(), view_, listed_state_.snapshot()},
                   ReplyWriter(reply_, protocol_));
}

// What concerns the connection is done once, however often the transaction starts again.
void KeyFlight::run_once(std::size_t index) {
  ran_.resize(steps_.size());
  auto& ran = ran_[index];
  if (!ran) {
    std::string text;
    ReplyWriter once(text, protocol_);
    session_.select(view_.space());
    run_in_transaction(session_, *steps_[index].command, steps_[index].words(), once);
    ran = Ran{std::move(text), session_.database()};
  }
  reply_.append(ran->reply);
  view_.select(ran->database);
}

Flight::Wait KeyFlight::run_script(Step& step, ScriptOutcome& outcome) {
  const auto deadline = std::chrono::steady_clock::now() + session_.server().node.request_timeout;
  const auto run = [this, &step, &outcome, deadline](Sandbox& sandbox) noexcept {
    ReplyWriter reply(reply_, protocol_);
    outcome =
        run_script_step({session_, view_, listed_spaces_, sandbox, stage_, deadline,
                         kind_ != Kind::kCommand, large_turn_.is_held() && stage_ == ScriptStage::kLong, listed_state_.snapshot()},
                        *step.command, step.words(), reply);
    if (outcome.kind == ScriptOutcome::Kind::kDone && !large_turn_.is_held() &&
        reply_.size() > LargeScriptTurn::kFreeBytes) {
      outcome.kind = ScriptOutcome::Kind::kNeedsMemory;
    }
  };
  const bool uses_thread = stage_ != ScriptStage::kLoop;
  if (uses_thread && !large_turn_.is_held() && has_large_input(steps_, view_)) {
    outcome.kind = ScriptOutcome::Kind::kNeedsMemory;
    return flight_.wait_if(false);
  }
  if (uses_thread) {
    step.own_words();
    ScriptThreads& threads = session_.server().script_stages.threads(stage_, large_turn_.is_held());
    threads.post([this, run](Sandbox& sandbox) {
      run(sandbox);
      detail::swallowed([this] { session_.loop().mailbox.post(flight_); });
    });
  } else {
    run(session_.loop().sandbox);
  }
  return flight_.wait_if(uses_thread);
}

// Returns false if the step does not fit into the batch, which then ends before it.
bool KeyFlight::seal_step(std::size_t index, ScriptOutcome& outcome) {
  const bool is_done = std::exchange(outcome, {}).kind == ScriptOutcome::Kind::kDone;
  const bool fits =
      is_done && reply_.size() <= CommandBatch::kMaxBytes && view_.seal(CommandBatch::kMaxBytes);
  if (fits) return true;
  view_.drop_unsealed();
  listed_spaces_.clear();
  reply_.resize(reply_starts_[index]);
  reply_starts_.resize(index);
  return false;
}

// Prepares the next attempt after a script has not finished, or returns why there is none.
Status KeyFlight::move_to_thread(const ScriptOutcome& outcome) {
  if (outcome.kind == ScriptOutcome::Kind::kFailed) return outcome.failure;
  // The script may never end, so it keeps its keys only when it has proved that it does.
  if (conflicts_ < kMaxConflicts || outcome.kind != ScriptOutcome::Kind::kNeedsNextStage) {
    want_turns(conflicts_ >= kMaxConflicts);
  }
  const bool was_brief = stage_ == ScriptStage::kBrief;
  if (outcome.kind == ScriptOutcome::Kind::kNeedsListing ||
      (was_brief && outcome.kind == ScriptOutcome::Kind::kNeedsNextStage)) {
    if (was_brief) large_turn_.leave_stage();
    stage_ = ScriptStage::kLong;
  } else if (stage_ == ScriptStage::kLoop) {
    stage_ = ScriptStage::kBrief;
  }
  release(reply_);
  return {};
}

kvhost::Task KeyFlight::wait_for_memory() {
  KVHOST_INVARIANT(turns_taken_ == 0, "a script keeps its keys while it waits for memory");
  view_.restart(session_.server().now_ms());
  const auto timeout = static_cast<uint64_t>(session_.server().node.request_timeout.count());
  return large_turn_.acquire(stage_, argument_bytes(steps_), timeout);
}

// ---- the write

// A transaction or a script must see one state. After several reads, only conditions prove that.
bool KeyFlight::needs_write(std::size_t reads) const {
  const bool is_composite = kind_ != Kind::kCommand || steps_[0].command->way == Way::kScript;
  return view_.has_changes() || (is_composite && reads > 1);
}

// It asks only once, because a later arrival may be this transaction's own write.
bool KeyFlight::has_watched_arrived() {
  return std::ranges::any_of(
      watched_, [](auto& each) { return std::exchange(each.second.arrival, {}).has_arrived(); });
}

// A filter's refusal for a rate must be delayed, but not while other clients wait for the keys. And
// a full prefix accepts a new expiry, but only if it is not written as a put. The conditions make
// the second write safe without the turns.
bool KeyFlight::repeats_after(const Status& refusal) const {
  return !refusal.is_ok() && refusal.reason() == KVH_REASON_FILTERED && kind_ != Kind::kBatch &&
         (refusal.code() == StatusCode::OVERLOADED || view_.has_expiry_change());
}

Flight::Wait KeyFlight::write(bool is_repeated) {
  const std::vector<kvh_op> ops = view_.changes(space_, /*uses_expire=*/is_repeated);
  const std::vector<kvh_condition> conditions = view_.conditions(space_);
  session_.server().arrivals.note(ops, space_);
  has_tried_write_ = true;
  kvh_call call = flight_.call_in(space_);
  if (has_guests_) call.flags |= KVH_CALL_OF_SEVERAL_CLIENTS;
  if (!is_repeated) call.flags |= KVH_CALL_UNDELAYED;
  return flight_.call_with(call, &kvh_store::write, ops.data(), ops.size(), sizeof(kvh_op),
                           conditions.data(), conditions.size(), sizeof(kvh_condition),
                           kvh_result_sink{&ignore, nullptr});
}

Status KeyFlight::note_conflict() {
  const auto timeout = static_cast<uint64_t>(session_.server().node.request_timeout.count());
  if (steady_ns() - started_ns_ > timeout) {
    return {StatusCode::DEADLINE_EXCEEDED,
            "gave up retrying because other clients kept changing the key"};
  }
  session_.server().counters.retries.fetch_add(1, std::memory_order_relaxed);
  // A transaction that only reads has taken no turns, and a script may have found further keys.
  if (++conflicts_ >= kMaxConflicts &&
      turns_.size() != view_.items().size() + listed_spaces_.size()) {
    want_turns();
  }
  return {};
}

// A watched key was changed: nothing is done.
Status KeyFlight::discard() {
  session_.select(space_);
  reply_.clear();
  reply_starts_.clear();
  ReplyWriter(reply_, protocol_).null_array();
  return {};
}

}  // namespace kvhost::resp
