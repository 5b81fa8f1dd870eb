#include "session/session.hpp"

#include <algorithm>
#include <new>
#include <utility>

#include "command/handlers.hpp"
#include "command/table.hpp"
#include "command/unknown_command.hpp"
#include "kvhost/assert.hpp"
#include "session/cluster_commands.hpp"
#include "session/key_flight.hpp"
#include "session/listings.hpp"
#include "session/session_handlers.hpp"
#include "wire/quoting.hpp"

namespace kvhost::resp {

namespace {

constexpr std::size_t kMaxSlots = 4096;
// Of a session's blind writes under way; one larger write is taken alone. The host refuses writes
// when there are too many bytes of them, and clients take that for a failure.
constexpr uint64_t kMaxWriteBytes = uint64_t{16} << 20;
// The same where the sessions of a loop have more than the second number under way together.
constexpr uint64_t kFewWriteBytes = uint64_t{256} << 10;
constexpr uint64_t kMaxLoopWriteBytes = uint64_t{32} << 20;
// What a write counts beside its keys and values. One with a condition takes one of the store's
// limited pending calls, whereas the others share one.
constexpr uint64_t kPlainWriteBytes = 128;
constexpr uint64_t kOwnCallBytes = 4096;
// Replies that wait for the client, of the output limit's bytes, before no more commands are taken.
constexpr uint64_t kSoftShare = 8;
// What is read ahead of one client, of the input limit's bytes.
constexpr uint64_t kAheadShare = 16;
// Of commands that are carried out in one turn of the loop: others have theirs, too.
constexpr std::size_t kTurnBytes = 64 << 10;
// Below this SLOWLOG threshold, quick commands are timed too.
constexpr uint64_t kQuickCommandNs = 999'000;

bool may_share_write(const Command& command) {
  return command.way == Way::kScript || (command.way == Way::kKeys && command.is_write());
}

}  // namespace

Session::Session(LoopServices& loop, std::shared_ptr<Client> client, uint64_t store_session)
    : loop_(loop),
      client_(std::move(client)),
      store_session_(store_session),
      login_(loop, *client_, store_session),
      parser_({loop.server.settings.max_bulk_bytes, loop.server.settings.max_request_bytes,
               login_.is_logged_in()}) {}

Session::~Session() {
  KVHOST_INVARIANT(in_flight_ == 0, "a session is deleted while it has calls in flight");
  client_->is_closing = true;
  if (is_monitor_) server().monitors.remove(client_->id);
  server().buffered_input.fetch_sub(counted_input_);
}

// ---- input

void Session::received(std::size_t bytes) {
  parser_.received(bytes);
  server().counters.input_bytes.fetch_add(bytes, std::memory_order_relaxed);
  has_received_ = true;
}

uint64_t Session::silent_ns() const {
  // What came in this turn has the time of the next work().
  if (has_received_) return 0;
  const uint64_t last_ns = client_->last_active_ns.load(std::memory_order_relaxed);
  return loop_.now_ns - std::min(loop_.now_ns, last_ns);
}

void Session::sent(std::size_t bytes) {
  server().counters.output_bytes.fetch_add(bytes, std::memory_order_relaxed);
  client_->last_active_ns.store(loop_.now_ns, std::memory_order_relaxed);
}

void Session::input_ended() {
  is_input_over_ = true;
  end_wait();
}

void Session::drain() {
  is_draining_ = true;
  end_wait();
}

uint64_t Session::soft_output_bytes() const {
  return loop_.server.settings.output_limit.load(std::memory_order_relaxed) / kSoftShare;
}

bool Session::may_take() const {
  return !is_closing_ && replies_.size() < kMaxSlots &&
         replies_.ready_bytes() + replies_.waiting_bytes() + gets_.expected_bytes() <
             soft_output_bytes();
}

bool Session::wants_input() const {
  if (is_input_over_ || is_draining_ || is_closing_ || waiting_input_ != 0) return false;
  return (!has_command_ && may_take()) || may_read_ahead();
}

// Many clients send a whole pipeline before they take the first reply, and would never come to that
// if nobody read on. Half of the input limit is left to commands that are carried out.
bool Session::may_read_ahead() const {
  if (replies_.ready_bytes() < soft_output_bytes()) return false;
  const uint64_t limit = loop_.server.settings.input_limit.load(std::memory_order_relaxed);
  return parser_.unread_bytes() < limit / kAheadShare &&
         loop_.server.buffered_input.load(std::memory_order_relaxed) < limit / 2;
}

bool Session::has_work() const {
  if (batch_.may_run_next() || gets_.may_go_on()) return true;
  return is_held_back_ && may_take();
}

void Session::work() {
  if (std::exchange(has_received_, false)) {
    client_->last_active_ns.store(loop_.now_ns, std::memory_order_relaxed);
  }
  // What earlier turns have borrowed is given back.
  parser_.forget(has_command_);
  if (std::exchange(turn_ns_, loop_.now_ns) != loop_.now_ns) turn_bytes_ = 0;
  gets_.go_on_with_stalled();
  batch_.advance();
  while (may_take()) {
    if (!has_command_) {
      const RequestParser::Step step = parser_.next();
      if (step == RequestParser::Step::kProtocolError) {
        protocol_error();
        break;
      }
      if (step == RequestParser::Step::kNeedsMore) {
        if (is_input_over_ || is_draining_) is_closing_ = true;
        break;
      }
      has_command_ = true;
    }
    if (turn_bytes_ >= kTurnBytes || !take(parser_.arguments())) break;
    has_command_ = is_authorized_ = false;
    turn_bytes_ += parser_.command_bytes();
  }
  gets_.read();
  batch_.advance();
  is_held_back_ = (has_command_ && turn_bytes_ >= kTurnBytes) ||
                  (!may_take() && (has_command_ || parser_.unread_bytes() != 0 || !may_wait()));
  if (!count_input()) {
    refuse("ERR Protocol error: partially received requests exceed this node's input_limit");
  }
}

// False: this session has taken more, and all of them together have too much.
bool Session::count_input() {
  // What a few bytes begin costs nothing worth counting.
  const uint64_t all = parser_.buffer_bytes() + transaction_.bytes();
  const uint64_t held = all > (64 << 10) ? all : 0;
  const uint64_t before = std::exchange(counted_input_, held);
  if (held == before) return true;
  const uint64_t total = server().buffered_input.fetch_add(held - before) + held - before;
  return held < before || total <= server().settings.input_limit;
}

void Session::protocol_error() { refuse("ERR " + parser_.error()); }

void Session::refuse(std::string_view error) {
  gets_.read();
  scratch_.clear();
  ReplyWriter(scratch_, protocol_).error(error);
  note_error(nullptr, scratch_);
  replies_.put_in_order(scratch_);
  is_closing_ = true;
}

void Session::trim() {
  // A command that has to wait views the input.
  if (!has_command_) parser_.trim();
  static_cast<void>(count_input());
  replies_.trim();
  gets_.trim();
}

void Session::tell_buffers(bool is_at_work) {
  const std::size_t used = parser_.unread_bytes() + (is_at_work ? parser_.command_bytes() : 0);
  client_->input_bytes.store(used, std::memory_order_relaxed);
  client_->input_free_bytes.store(parser_.buffer_bytes() - std::min(used, parser_.buffer_bytes()),
                                  std::memory_order_relaxed);
}

bool Session::is_over() const { return is_closing_ && replies_.size() == 0 && in_flight_ == 0; }

bool Session::is_over_output_limit() const {
  // One reply may be as large as the largest value.
  return replies_.ready_bytes() + replies_.waiting_bytes() >
         loop_.server.settings.output_limit + loop_.server.settings.max_bulk_bytes;
}

// ---- one command

bool Session::is_for_sentinel(const Command* command, Arguments words) const {
  if (loop_.server.is_sentinel_port) {
    return command == nullptr || !Sentinel::is_shared_with_data_port(*command);
  }
  // A command that has waited for its answer still gets it.
  return command == nullptr && !transaction_.is_open() && Sentinel::is_command(words) &&
         (loop_.server.settings.is_sentinel || (sentinel_ != nullptr && sentinel_->has_asked()));
}

Sentinel& Session::as_sentinel() {
  if (sentinel_ == nullptr) sentinel_ = std::make_unique<Sentinel>(*this);
  return *sentinel_;
}

const Command* Session::look_up(Arguments words) {
  if (sentinel_ != nullptr && sentinel_->answers_while_subscribed(words)) return nullptr;
  const Command* command = find_command(words[0]);
  if (command == nullptr && refuses_http(words[0])) return nullptr;
  if (is_for_sentinel(command, words)) {
    as_sentinel().answer(words);
    return nullptr;
  }
  if (command == nullptr) {
    refuse_command(unknown_command_error(words), nullptr);
    return nullptr;
  }
  if (words.size() >= 2 && !subcommands_of(*command).empty()) {
    const Command* const sub = find_subcommand(*command, words[1]);
    if (sub == nullptr) {
      refuse_command("ERR unknown subcommand '" + std::string(words[1].substr(0, 128)) + "'. Try " +
                         upper(command->name) + " HELP.",
                     nullptr);
      return nullptr;
    }
    command = sub;
  }
  if (!has_arity(*command, words.size())) {
    if (command->name == "exec") {
      transaction_.end();
      refuse_command(
          "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' "
          "command",
          command);
      return nullptr;
    }
    refuse_command(
        "ERR wrong number of arguments for '" + std::string(command->full_name) + "' command",
        command);
    return nullptr;
  }
  return command;
}

bool Session::take(Arguments words) {
  const Command* const command = look_up(words);
  if (command == nullptr) return sentinel_ == nullptr || !sentinel_->is_waiting();
  if (command->has(kAdmin | kNoAuth | kUsesScripts) || !login_.is_logged_in()) {
    if (!authorize(*command, words)) return true;
    if (waits_for_login(*command, words)) return false;
  }
  if (server().is_out_of_memory.load(std::memory_order_relaxed) &&
      transaction_.needs_memory(*command)) {
    const bool is_exec = command->name == "exec";
    if (is_exec) transaction_.end();
    refuse_command((is_exec ? "EXECABORT Transaction discarded because of: " : "") +
                       std::string("OOM command not allowed when used memory > 'maxmemory'."),
                   command);
    return true;
  }
  if (may_have_several_keys(*command) && server().is_sharded() && !OneSlot().add(*command, words)) {
    refuse_command(kCrossSlotError, command);
    return true;
  }
  if (transaction_.is_open()) {
    const std::string_view name = command->full_name;
    const bool acts_now = name == "exec" || name == "discard" || name == "multi" ||
                          name == "watch" || name == "quit" || name == "reset";
    if (!acts_now) {
      transaction_.queue(*command, words);
      return true;
    }
  }
  return carry_out(*command, words);
}

void Session::refuse_command(std::string_view error, const Command* command) {
  transaction_.note_refusal();
  scratch_.clear();
  ReplyWriter(scratch_, protocol_).error(error);
  if (command != nullptr) {
    server().rejected_calls[command->index].fetch_add(1, std::memory_order_relaxed);
  }
  note_error(nullptr, scratch_);
  say(scratch_);
}

bool Session::logs_quick_commands() const { return is_slow(kQuickCommandNs); }

bool Session::may_join(const Command& command, Arguments words) const {
  if (command.run != &run_get || replies_.silences_next()) return false;
  return !logs_quick_commands() && words[1].size() <= loop_.server.node.max_key_bytes;
}

bool Session::carry_out(const Command& command, Arguments words) {
  const bool is_joined = may_join(command, words);
  // What comes before a command has its turn before it.
  if (!is_joined) gets_.read();
  Touch touch = touch_of(command, words);
  bool is_batched = batch_.is_collecting() && reads_before_writing(command, words) &&
                    batch_.accepts(command, words, /*has_more_input=*/true);
  bool is_direct = false;
  if (!is_batched) {
    if (batch_.is_collecting()) batch_.advance();
    if (conflicts_.must_wait(touch)) return false;
    if (command.direct != nullptr && must_wait_to_write(command, words)) return false;
    is_direct = !is_joined && command.way == Way::kKeys && run_direct(command, words, touch);
    if (!is_direct && may_share_write(command)) {
      if (command.way == Way::kKeys) touch.kind = Touch::Kind::kChange;
      if (conflicts_.must_wait(touch)) return false;
      is_batched = !conflicts_.must_wait({Touch::Kind::kAll, true, 0}) &&
                   batch_.accepts(command, words, parser_.unread_bytes() != 0);
    }
  }
  loop_.count(command.index);
  client_->last_command.store(command.index, std::memory_order_relaxed);
  // EXEC comes after what it carries out.
  if (server().monitors.watched() && command.name != "exec") tell_monitors(command, words);
  if (is_joined) {
    gets_.add(words[1]);
    return true;
  }
  if (is_direct) return true;
  const bool tells_all = logs_quick_commands();
  if (is_batched) {
    if (command.way == Way::kKeys) touch.kind = Touch::Kind::kChange;
    batch_.add(command, words, touch);
    if (tells_all) keep_words(replies_.last(), words);
    return true;
  }
  const bool is_quick = command.has(kFast) && !tells_all;
  const uint64_t started_ns = is_quick ? 0 : steady_ns();
  const std::size_t under_way = in_flight_;
  switch (command.way) {
    case Way::kKeys:
    case Way::kScript:
      KeyFlight::start(*this, command, words, touch);
      break;
    case Way::kSession: {
      std::string text;
      ReplyWriter reply(text, protocol_);
      command.session(*this, words, reply);
      answer(command, text);
      break;
    }
    case Way::kListing:
      start_listing(*this, command, words);
      break;
    case Way::kTransaction:
      transaction_.run(command, words);
      break;
    case Way::kTimed:
      start_timed(*this, command, words);
      break;
  }
  if (in_flight_ > under_way) {
    // Flights on keys have their words.
    if (tells_all || (command.way != Way::kKeys && command.way != Way::kScript)) {
      keep_words(replies_.last(), words);
    }
  } else if (!is_quick) {
    note_duration(command, words, steady_ns() - started_ns);
  }
  return true;
}

Touch Session::touch_of(const Command& command, Arguments words) const {
  switch (command.way) {
    case Way::kSession:
      return {};
    case Way::kTransaction:
      if (command.name != "exec" && command.name != "watch") return {};
      return {Touch::Kind::kAll, true, 0};
    case Way::kListing:
    case Way::kScript:
    case Way::kTimed:
      return {Touch::Kind::kAll, true, 0};
    case Way::kKeys:
      break;
  }
  Touch touch;
  touch.kind = !command.is_write()         ? Touch::Kind::kRead
               : command.direct == nullptr ? Touch::Kind::kChange
                                           : Touch::Kind::kWrite;
  const auto first = static_cast<std::size_t>(command.first_key);
  touch.is_wide = first == 0 || command.last_key != command.first_key || words.size() <= first ||
                  command.name == "move";
  if (!touch.is_wide) {
    touch.bucket = Touch::bucket_of(KeyQueue::hash(database_, words[first]));
  }
  return touch;
}

bool Session::reads_before_writing(const Command& command, Arguments words) {
  ops_.clear();
  DirectReply reply = DirectReply::kOk;
  return may_share_write(command) &&
         (command.direct == nullptr || !command.direct(words, ops_, reply));
}

// A blind write waits for others of its session when they are large, and for who holds its key.
bool Session::must_wait_to_write(const Command& command, Arguments words) {
  const uint64_t most = loop_.write_bytes < kMaxLoopWriteBytes ? kMaxWriteBytes : kFewWriteBytes;
  if (write_bytes_ != 0 && write_bytes_ + parser_.command_bytes() > most) return true;
  if (waits_for_key_) return true;
  KeyQueue& queue = server().keys;
  if (!queue.any_held()) return false;
  for (const std::size_t place : key_places(command, words.size())) {
    const uint64_t key = KeyQueue::hash(database_, words[place]);
    if (!queue.wait_while_held(key, key_wait_, loop_.mailbox)) continue;
    // The session must be there when that is over.
    waits_for_key_ = true;
    ++in_flight_;
    return true;
  }
  return false;
}

void Session::end_key_wait() {
  waits_for_key_ = false;
  --in_flight_;
  loop_.touch(*this);
}

bool Session::run_direct(const Command& command, Arguments words, Touch touch) {
  if (command.direct == nullptr) return false;
  // A move may hold a flush back, and later writes must not overtake it.
  if (command.first_key == 0 && server().is_sharded()) return false;
  ops_.clear();
  DirectReply reply = DirectReply::kOk;
  if (!command.direct(words, ops_, reply)) return false;
  // The command's handler reports a key or value that is too large.
  const NodeInfo& node = server().node;
  const bool is_conditional = reply == DirectReply::kInserted || reply == DirectReply::kOkIfAbsent;
  uint64_t bytes = is_conditional ? kOwnCallBytes : kPlainWriteBytes;
  for (const kvh_op& op : ops_) {
    if (op.key.size > node.max_key_bytes || op.value.size > node.max_value_bytes) return false;
    bytes += op.key.size + op.value.size;
  }
  KVHOST_ASSERT(!conflicts_.must_wait(touch), "a blind write would overtake an earlier command");
  const uint64_t slot = open_slot(command, touch);
  replies_.slot(slot).write_bytes = bytes;
  write_bytes_ += bytes;
  loop_.write_bytes += bytes;
  try {
    if (logs_quick_commands()) keep_words(slot, words);
    loop_.writes.start(*this, slot, ops_, reply);
  } catch (const std::bad_alloc&) {
    complete(slot, {});
    abandon();
  }
  return true;
}

// ---- replies

void Session::answer(const Command& command, ReplyText reply) {
  if (reply.view().empty()) return;  // a command that is never answered
  if (reply.view().starts_with('-')) note_error(&command, reply.view());
  say(reply);
}

void Session::say(ReplyText reply) {
  gets_.read();
  replies_.say(reply);
}

uint64_t Session::open_slot(const Command& command, Touch touch) {
  gets_.read();
  ReplyQueue::Slot& slot = replies_.open();
  slot.command = &command;
  slot.started_ns = loop_.now_ns;
  slot.touch = touch;
  conflicts_.begin(touch);
  ++in_flight_;
  return replies_.last();
}

void Session::set_touch(uint64_t number, Touch touch) {
  conflicts_.end(std::exchange(replies_.slot(number).touch, touch));
  conflicts_.begin(touch);
}

void Session::complete(uint64_t number, ReplyText reply) {
  KVHOST_INVARIANT(loop_.mailbox.is_owner(), "a command is completed outside its session's loop");
  KVHOST_INVARIANT(in_flight_ != 0, "a completed command was not counted as in flight");
  ReplyQueue::Slot& slot = replies_.slot(number);
  if (slot.words) note_slow(std::move(*slot.words), steady_ns() - slot.started_ns);
  conflicts_.end(slot.touch);
  --in_flight_;
  write_bytes_ -= slot.write_bytes;
  loop_.write_bytes -= slot.write_bytes;
  slot.write_bytes = 0;
  if (reply.view().starts_with('-')) note_error(slot.command, reply.view());
  replies_.complete(number, reply);
  loop_.touch(*this);
}

void Session::append_part(uint64_t number, ReplyText part) {
  replies_.append_part(number, part);
  // A part that cannot be sent yet must count against the node's budget too.
  loop_.touch(*this);
}

bool Session::has_room_for(uint64_t slot) const {
  return slot == replies_.first() && replies_.ready_bytes() < soft_output_bytes();
}

void Session::push(std::string_view bytes) {
  replies_.push(bytes);
  loop_.touch(*this);
}

// ---- what commands change

void Session::set_protocol(int protocol) {
  protocol_ = protocol;
  client_->protocol.store(static_cast<uint32_t>(protocol), std::memory_order_relaxed);
}

void Session::select(uint32_t database) {
  database_ = database;
  client_->database.store(database, std::memory_order_relaxed);
}

void Session::reset() {
  transaction_.end();
  sentinel_.reset();
  login_.log_out();
  note_new_user();
  client_->rename([](Client::Names& names) { names.name.clear(); });
  replies_.set_mode(ReplyQueue::Mode::kOn);
  select(0);
  set_protocol(2);
}

}  // namespace kvhost::resp
