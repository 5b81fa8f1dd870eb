#include "session/key_flight.hpp"

#include <algorithm>
#include <utility>

#include "command/handlers.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/shard_map.hpp"
#include "session/cluster_commands.hpp"
#include "session/listings.hpp"
#include "session/session_handlers.hpp"

namespace kvhost::resp {

namespace {

// The store takes so many keys in one read.
constexpr std::size_t kMaxReadKeys = 10'000;
constexpr uint64_t kListRows = 4096;
// Blind writes disturb a command so often before they have to wait for it.
constexpr std::size_t kMaxConflicts = 3;
// Larger commands are copied before the store has them: there may be no room for that.
constexpr std::size_t kLargeCommand = 64 << 10;

kvh_call call_of(const Session& session, uint32_t space) {
  kvh_call call{};
  call.size = sizeof(call);
  call.session = session.store_session();
  call.space = space;
  return call;
}

// Only asks whether keys are there: their values are not kept, and may be more than one read gives.
bool needs_no_values(const Command& command) {
  return command.run == &run_exists || command.run == &run_del || command.run == &run_mset ||
         command.run == &run_msetnx;
}

// What was written is known.
void ignore(void*, const kvh_result*) KVH_NOEXCEPT {}

bool is_write(const std::vector<const Command*>& commands) {
  return std::any_of(commands.begin(), commands.end(), [](const Command* command) {
    return command->is_write() || (command->has(kMovableKeys) && !command->has(kReadonly));
  });
}

}  // namespace

KeyFlight::KeyFlight(Session& session, const Command& command)
    : session_(session),
      command_(command),
      space_(session.database()),
      protocol_(session.protocol()),
      started_ns_(session.loop().now_ns) {}

// ---- starts

void KeyFlight::start(Session& session, const Command& command, Arguments words, Touch touch) {
  std::unique_ptr<KeyFlight> flight(new KeyFlight(session, command));
  flight->borrowed_ = words;
  if (session.command_bytes() > kLargeCommand) flight->detach();
  if (flight->advance()) return flight->finish();
  flight.release()->wait_in_slot(command, touch);
}

// Somebody comes back to this, whatever happens here.
void KeyFlight::wait_in_slot(const Command& command, Touch touch) noexcept {
  slot_ = session_.open_slot(command, touch);
  detach();
}

void KeyFlight::start_in_slot(Session& session, uint64_t slot, const Command& command,
                              Arguments words) {
  std::unique_ptr<KeyFlight> flight(new KeyFlight(session, command));
  flight->slot_ = slot;
  flight->borrowed_ = words;
  flight->detach();
  launch(std::move(flight));
}

std::unique_ptr<KeyFlight> KeyFlight::of_scripts(Session& session, ScriptBatch& batch,
                                                 std::vector<Step> steps) {
  std::unique_ptr<KeyFlight> flight(new KeyFlight(session, *steps.front().command));
  flight->is_transaction_ = true;
  flight->batch_ = &batch;
  flight->steps_ = std::move(steps);
  return flight;
}

void KeyFlight::launch(std::unique_ptr<KeyFlight> flight) {
  if (flight->advance()) return flight->finish();
  (void)flight.release();
}

void KeyFlight::start_transaction(Session& session, const Command& exec, std::vector<Step> steps,
                                  Transaction::WatchedKeys watched) {
  std::unique_ptr<KeyFlight> flight(new KeyFlight(session, exec));
  flight->is_transaction_ = true;
  flight->steps_ = std::move(steps);
  flight->ran_.resize(flight->steps_.size());
  flight->watched_ = std::move(watched);
  flight->slot_ = session.open_slot(exec, {Touch::Kind::kAll, true, 0});
  launch(std::move(flight));
}

void KeyFlight::detach() {
  if (is_transaction_ || !steps_.empty()) return;
  steps_.push_back({&command_, OwnedWords(borrowed_)});
  borrowed_ = {};
}

Arguments KeyFlight::words_of(std::size_t index) const {
  return steps_.empty() ? borrowed_ : steps_[index].words.view();
}

const Command& KeyFlight::command_of(std::size_t index) const {
  return steps_.empty() ? command_ : *steps_[index].command;
}

// ---- what it works on

void KeyFlight::want_keys_of(const Command& command, Arguments words, uint32_t space) {
  for (const std::size_t place : key_places(command, words.size())) {
    view_.want(space, words[place]);
  }
  for (const std::string_view key : script_keys(command, words)) view_.want(space, key);
  if (const auto other = other_key(command, words)) view_.want(other->space, other->key);
  if (command.way == Way::kListing) note_listed_spaces(command, space, listed_spaces_);
}

void KeyFlight::want_keys() {
  view_.begin(space_, session_.server().now_ms(), session_.server().settings.max_bulk_bytes);
  std::vector<const Command*> commands;
  if (is_transaction_) {
    uint32_t space = space_;
    for (const Step& step : steps_) {
      want_keys_of(*step.command, step.words.view(), space);
      commands.push_back(step.command);
      space = database_after(*step.command, step.words.view(), space);
    }
    // Read with the others, they are conditions of what is written, as those are.
    for (const auto& [key, watched] : watched_) view_.want(key.first, key.second);
  } else {
    want_keys_of(command_, words_of(0), space_);
    commands.push_back(&command_);
  }
  if (is_write(commands)) want_turns();
  max_keys_ = kMaxReadKeys;
  spaces_to_list_ = listed_spaces_;
  state_ = State::kTurn;
}

void KeyFlight::want_turns(bool includes_keys) {
  for (const uint32_t space : listed_spaces_) turns_.push_back(~KeyQueue::hash(space, {}));
  if (includes_keys) {
    for (const auto& item : view_.items()) turns_.push_back(KeyQueue::hash(item.space, item.key));
  }
  std::sort(turns_.begin(), turns_.end());
  turns_.erase(std::unique(turns_.begin(), turns_.end()), turns_.end());
}

// ---- step by step

void KeyFlight::run() {
  if (is_waiting_for_turn_) {
    is_waiting_for_turn_ = false;
    ++turns_taken_;
  } else {
    --session_.loop().in_flight;
    if (is_reading_) session_.gets().read_ended(read_bytes_);
  }
  if (!advance()) return;
  std::unique_ptr<KeyFlight> self(this);
  finish();
}

bool KeyFlight::advance() {
  bool is_done = false;
  Status thrown;
  if (detail::kept(thrown, [&] { is_done = go_on(); }) == KVH_OK) return is_done;
  fail(thrown);
  return true;
}

bool KeyFlight::go_on() {
  for (;;) {
    switch (state_) {
      case State::kBegin:
        want_keys();
        break;
      case State::kTurn:
        if (!wait_for_turn()) return false;
        if (conflicts_ >= kMaxConflicts) hold_keys();
        state_ = State::kList;
        break;
      case State::kList:
        if (!list()) return false;
        break;
      case State::kRead:
        if (!read()) return false;
        break;
      case State::kRun:
        if (!run_handlers()) return false;
        break;
      case State::kWrite:
        if (!write()) return false;
        break;
      case State::kDone:
        return true;
    }
  }
}

bool KeyFlight::wait_for_turn() {
  KeyQueue& queue = session_.server().keys;
  while (turns_taken_ < turns_.size()) {
    if (!queue.acquire(turns_[turns_taken_], *this, session_.loop().mailbox)) {
      is_waiting_for_turn_ = true;
      return false;
    }
    ++turns_taken_;
  }
  return true;
}

void KeyFlight::release_turns() {
  for (std::size_t i = 0; i < turns_taken_; ++i) session_.server().keys.release(turns_[i]);
  turns_.clear();
  turns_taken_ = 0;
}

void KeyFlight::hold_keys() {
  for (const uint64_t key : turns_) session_.server().keys.hold(key);
}

// Only transactions and scripts come here with something to list: other listings have flights of
// their own.
bool KeyFlight::list() {
  if (!is_composite() || spaces_to_list_.empty()) {
    state_ = State::kRead;
    return true;
  }
  if (!walk_) walk_ = std::make_unique<SpaceWalk>(session_.loop(), session_.store_session());
  const uint32_t space = *spaces_to_list_.begin();
  if (!walk_->is_open()) {
    const Status opened = walk_->open({space, {}, std::nullopt, false});
    if (!opened.is_ok()) {
      fail(opened);
      return true;
    }
  } else {
    if (!walk_->status().is_ok()) {
      fail(walk_->status());
      return true;
    }
    for (const auto& row : walk_->rows()) listed_.push_back(row.key);
    if (walk_->rows().empty()) {
      walk_->close();
      view_.add_listing(space, std::exchange(listed_, {}));
      spaces_to_list_.erase(space);
      return true;
    }
  }
  return walk_->next(kListRows, *this);
}

bool KeyFlight::may_read_apart() {
  // What a transaction reads is one state.
  if (status_.code() != StatusCode::TOO_LARGE || asked_ == 1 || is_transaction_) return false;
  if (!needs_no_values(command_)) return false;
  max_keys_ = asked_ / 2;
  return true;
}

bool KeyFlight::read() {
  if (is_reading_) {
    is_reading_ = false;
    if (!status_.is_ok() && !may_read_apart()) {
      fail(status_);
      return true;
    }
  }
  const auto& items = view_.items();
  const std::size_t total = items.size();
  while (next_item_ < total) {
    kvh_bytes single{};
    std::vector<kvh_bytes> many;
    uint32_t space = space_;
    const kvh_bytes* keys = &single;
    std::size_t count = 1;
    if (items.size() == 1) {
      space = items[0].space;
      single = detail::to_bytes(items[0].key);
    } else {
      space = items[next_item_].space;
      for (std::size_t i = next_item_; i < total && items[i].space == space; ++i) {
        if (many.size() == max_keys_) break;
        many.push_back(detail::to_bytes(items[i].key));
      }
      keys = many.data();
      count = many.size();
    }
    const kvh_call call = call_of(session_, space);
    const kvh_store& store = session_.server().store;
    kvh_error error = detail::make_error();
    ++reads_;
    asked_ = count;
    read_bytes_ = 0;
    is_reading_ = true;
    ++session_.loop().in_flight;
    const int32_t code =
        store.read(store.self, &call, keys, count, {&on_entries, this}, {&on_done, this}, &error);
    if (code == KVH_PENDING) {
      session_.gets().read_began();
      return false;
    }
    --session_.loop().in_flight;
    is_reading_ = false;
    ended(code, &error);
    if (!status_.is_ok() && !may_read_apart()) {
      fail(status_);
      return true;
    }
  }
  state_ = State::kRun;
  return true;
}

int32_t KeyFlight::on_entries(void* ctx, const kvh_entry* entries, uint64_t count,
                              uint64_t stride) KVH_NOEXCEPT {
  auto& self = *static_cast<KeyFlight*>(ctx);
  return detail::kept(self.thrown_, [&] {
    ServerCounters& counters = self.session_.server().counters;
    const bool keeps_values = self.is_transaction_ || !needs_no_values(self.command_);
    uint64_t hits = 0;
    for (uint64_t i = 0; i < count; ++i) {
      kvh_entry entry = detail::strided(entries, stride, i);
      hits += entry.lookup == KVH_LOOKUP_FOUND ? 1 : 0;
      if (!keeps_values) entry.value = {};
      self.read_bytes_ += entry.value.size;
      if (self.batch_ != nullptr && self.read_bytes_ > ScriptBatch::kMaxBytes) {
        self.thrown_ = {StatusCode::TOO_LARGE, {}};
        return;
      }
      self.view_.loaded(self.next_item_++, entry);
    }
    if (hits != 0) counters.hits.fetch_add(hits, std::memory_order_relaxed);
    if (hits != count) counters.misses.fetch_add(count - hits, std::memory_order_relaxed);
  });
}

void KeyFlight::ended(int32_t code, const kvh_error* error) {
  status_ = detail::read_status(code, error);
  if (!thrown_.is_ok()) status_ = std::exchange(thrown_, {});
}

void KeyFlight::on_done(void* ctx, int32_t code, const kvh_error* error) KVH_NOEXCEPT {
  auto& self = *static_cast<KeyFlight*>(ctx);
  detail::swallowed([&] { self.ended(code, error); });
  self.session_.loop().mailbox.post(self);
}

void KeyFlight::run_step(std::size_t index, ReplyWriter& reply) {
  const Command& command = command_of(index);
  const Arguments words = words_of(index);
  if (command.way == Way::kKeys) return command.run(words, view_, reply);
  if (command.way == Way::kListing) {
    return reply_from_view(session_, command, words, view_, reply);
  }
  // What concerns the connection is done once, however often the transaction begins anew.
  auto& ran = ran_[index];
  if (!ran) {
    std::string text;
    ReplyWriter once(text, protocol_);
    session_.select(view_.space());
    run_in_transaction(session_, command, words, once);
    ran = Ran{std::move(text), session_.database()};
  }
  reply_.append(ran->reply);
  view_.select(ran->database);
}

bool KeyFlight::is_watched_changed() const {
  return std::any_of(watched_.begin(), watched_.end(), [&](const auto& each) {
    const auto& [key, watched] = each;
    return view_.version(key.first, key.second) != watched.version || watched.arrival.has_arrived();
  });
}

bool KeyFlight::start_script() {
  const auto deadline = std::chrono::steady_clock::now() + session_.server().node.request_timeout;
  const auto run = [this, deadline](Sandbox& sandbox) noexcept {
    ReplyWriter reply(reply_, protocol_);
    script_outcome_ = run_script_step(
        {session_, view_, listed_spaces_, sandbox, !uses_thread_, deadline, is_transaction_},
        command_of(next_step_), words_of(next_step_), reply);
  };
  if (!uses_thread_) {
    run(session_.loop().sandbox);
    return true;
  }
  detach();
  session_.server().script_threads.post([this, run](Sandbox& sandbox) {
    run(sandbox);
    detail::swallowed([this] { session_.loop().mailbox.post(*this); });
  });
  ++session_.loop().in_flight;
  return false;
}

bool KeyFlight::accept_script() {
  const ScriptOutcome outcome = *std::exchange(script_outcome_, std::nullopt);
  reads_ += outcome.reads;
  if (batch_ != nullptr &&
      (outcome.kind != ScriptOutcome::Kind::kDone || reply_.size() > ScriptBatch::kMaxBytes)) {
    fail({StatusCode::CANCELLED, {}});
    return false;
  }
  if (outcome.kind == ScriptOutcome::Kind::kDone) return true;
  if (outcome.kind == ScriptOutcome::Kind::kFailed) {
    fail(outcome.failure);
    return false;
  }
  // The script may never end, so it keeps its keys only when it has proved that it does.
  if (conflicts_ < kMaxConflicts || outcome.kind == ScriptOutcome::Kind::kNeedsListing) {
    release_turns();
    want_turns(conflicts_ >= kMaxConflicts);
  }
  uses_thread_ = true;
  restart();
  return false;
}

bool KeyFlight::run_handlers() {
  ReplyWriter reply(reply_, protocol_);
  if (!script_outcome_) {
    // Before anything is done: what concerns the connection could not be taken back.
    if (is_watched_changed()) {
      discard();
      return true;
    }
    clear_reply();
    view_.select(space_);
    if (is_transaction_ && batch_ == nullptr) reply.array(steps_.size());
  }
  for (; next_step_ < (is_transaction_ ? steps_.size() : 1); ++next_step_) {
    if (!script_outcome_) step_start_ = reply_.size();
    if (command_of(next_step_).way != Way::kScript) {
      run_step(next_step_, reply);
    } else if (!script_outcome_ && !start_script()) {
      return false;
    } else if (!accept_script()) {
      return true;
    }
    if (batch_ != nullptr) {
      batch_starts_.push_back(step_start_);
    } else if (is_transaction_ && reply_.size() > step_start_ && reply_[step_start_] == '-') {
      errors_.emplace_back(next_step_, step_start_);
    }
  }
  // What one read saw, watched keys among it, was so at one time.
  const bool must_verify = is_composite() && reads_ > 1;
  state_ = view_.has_changes() || must_verify ? State::kWrite : State::kDone;
  return true;
}

bool KeyFlight::write() {
  if (is_writing_) {
    is_writing_ = false;
    after_write();
    return true;
  }
  for (auto& [key, watched] : watched_) {
    // Asked once: what is written from here on may be this transaction's.
    if (std::exchange(watched.arrival, {}).has_arrived()) {
      discard();
      return true;
    }
  }
  const std::vector<kvh_op> ops = view_.changes(space_);
  const std::vector<kvh_condition> conditions = view_.conditions(space_);
  const kvh_call call = call_of(session_, space_);
  const kvh_store& store = session_.server().store;
  session_.server().arrivals.note(ops, space_);
  kvh_error error = detail::make_error();
  is_writing_ = true;
  ++session_.loop().in_flight;
  const int32_t code = store.write(store.self, &call, ops.data(), ops.size(), sizeof(kvh_op),
                                   conditions.data(), conditions.size(), sizeof(kvh_condition),
                                   {&ignore, nullptr}, {&on_done, this}, &error);
  if (code == KVH_PENDING) return false;
  --session_.loop().in_flight;
  is_writing_ = false;
  status_ = detail::read_status(code, &error);
  after_write();
  return true;
}

void KeyFlight::after_write() {
  if (status_.is_ok() || batch_ != nullptr) {
    state_ = State::kDone;
    return;
  }
  if (status_.code() != StatusCode::CONDITION_FAILED) return fail(status_);
  const auto timeout = static_cast<uint64_t>(session_.server().node.request_timeout.count());
  if (steady_ns() - started_ns_ > timeout) {
    return fail({StatusCode::DEADLINE_EXCEEDED,
                 "gave up retrying because other clients kept changing the key"});
  }
  session_.server().counters.retries.fetch_add(1, std::memory_order_relaxed);
  // A transaction that only reads has taken no turns, and a script may have found further keys.
  if (++conflicts_ >= kMaxConflicts &&
      turns_.size() != view_.items().size() + listed_spaces_.size()) {
    release_turns();
    want_turns();
  }
  restart();
}

void KeyFlight::restart() {
  view_.restart(session_.server().now_ms());
  next_item_ = reads_ = next_step_ = 0;
  spaces_to_list_ = listed_spaces_;
  state_ = State::kTurn;
}

void KeyFlight::clear_reply() {
  reply_.clear();
  errors_.clear();
}

// A watched key was changed: nothing is done.
void KeyFlight::discard() {
  session_.select(space_);
  clear_reply();
  ReplyWriter(reply_, protocol_).null_array();
  state_ = State::kDone;
}

bool KeyFlight::redirects_undeclared_key(const Status& status) const {
  const auto owner = ShardRedirect::of(status, "resp");
  if (!owner) return false;
  OneSlot declared;
  bool has_script = false;
  for (std::size_t i = 0; i < (is_transaction_ ? steps_.size() : 1); ++i) {
    declared.add(command_of(i), words_of(i));
    has_script = has_script || command_of(i).way == Way::kScript;
  }
  return has_script && !declared.is(owner->slot);
}

void KeyFlight::fail(const Status& status) {
  if (batch_ != nullptr) {
    batch_starts_.clear();
    state_ = State::kDone;
    return;
  }
  if (is_transaction_) session_.select(space_);
  clear_reply();
  ReplyWriter reply(reply_, protocol_);
  if (redirects_undeclared_key(status)) {
    reply.error("ERR the script uses a key of another shard that it has not declared");
  } else if (status.reason() == kEvictedScript) {
    reply.error(kNoScriptError);
  } else {
    reply.error(session_.server().for_client(status));
  }
  state_ = State::kDone;
}

void KeyFlight::finish() {
  release_turns();
  if (batch_ != nullptr) return batch_->end(status_, reply_, batch_starts_);
  for (const auto& [step, start] : errors_) {
    session_.note_error(steps_[step].command, std::string_view(reply_).substr(start));
  }
  if (slot_) {
    const uint64_t duration_ns = steady_ns() - started_ns_;
    session_.server().metrics.duration_ns(duration_ns);
    if (session_.is_slow(duration_ns) && !is_transaction_) session_.keep_words(*slot_, words_of(0));
    session_.complete(*slot_, ReplyText::movable(reply_));
  } else {
    session_.answer(command_, ReplyText::movable(reply_));
  }
}

}  // namespace kvhost::resp
