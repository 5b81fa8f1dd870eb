// One client's side of the protocol, without a socket: bytes go in, replies come out in order.
//
// Threads:   one, its loop's.
// Lifetime:  must live while in_flight() is not 0: commands under way come back to it.
// Errors:    replies have them; a protocol error is the last reply.
// Limits:    no command is taken while too many are under way, or too many bytes of replies wait;
//            then the caller stops reading and TCP slows the client down. A client that does not
//            take its replies is read on, up to a bound: it may want to send all before it reads.
// Format:    docs/protocols/resp.md
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "command/command.hpp"
#include "session/command_batch.hpp"
#include "session/get_queue.hpp"
#include "session/login.hpp"
#include "session/loop_services.hpp"
#include "session/reply_queue.hpp"
#include "session/sentinel.hpp"
#include "session/transaction.hpp"
#include "wire/request_parser.hpp"

namespace kvhost::resp {

class Session {
 public:
  // `store_session` is open in the store, and stays the caller's.
  Session(LoopServices& loop, std::shared_ptr<Client> client, uint64_t store_session);
  virtual ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // ---- input
  std::span<char> input_room() { return parser_.input_room(has_command_); }
  void received(std::size_t bytes);
  bool wants_input() const;
  // No byte will come any more.
  void input_ended();
  // Carries out what has arrived, as far as it may now.
  void work();
  // Something has arrived that was not carried out, and may be in the next turn.
  bool has_work() const;

  // ---- output
  std::string& output() { return replies_.output(); }
  ReplyQueue& replies() { return replies_; }
  // The client took so many bytes.
  void sent(std::size_t bytes);
  // Since the last byte came from the client or went to it.
  uint64_t silent_ns() const;
  // Says what is wrong before anything was asked, and ends.
  void refuse(std::string_view error);
  void drain();

  // ---- ends
  std::size_t in_flight() const { return in_flight_; }
  // It will be looked at in this turn of its loop; true when it was not listed for that.
  bool list() { return !std::exchange(is_listed_, true); }
  void unlist() { is_listed_ = false; }
  // Nothing more will be said but what is in output().
  bool is_over() const;
  // Replies that cannot be sent: the client is too slow.
  bool is_over_output_limit() const;
  // What counts against the node's memory budget.
  uint64_t held_input_bytes() const { return counted_input_ + waiting_input_; }
  uint64_t held_output_bytes() const { return replies_.waiting_bytes(); }
  // Gives memory back while the client is quiet.
  void trim();
  // What CLIENT LIST shows of the input; the command at work counts while it is.
  void tell_buffers(bool is_at_work);

  // ---- for commands
  LoopServices& loop() { return loop_; }
  Server& server() { return loop_.server; }
  Client& client() { return *client_; }
  const std::shared_ptr<Client>& client_ref() const { return client_; }
  uint64_t store_session() const { return store_session_; }
  int protocol() const { return protocol_; }
  void set_protocol(int protocol);
  uint32_t database() const { return database_; }
  void select(uint32_t database);
  void close_after_reply() { is_closing_ = true; }
  void reset();
  Transaction& transaction() { return transaction_; }
  GetQueue& gets() { return gets_; }
  Login& login() { return login_; }
  // Call this after the client's user has changed.
  void note_new_user();
  // Turns the connection into a listener to every command.
  void start_monitor();
  void stop_monitor();
  // Null unless the client has used the node as a sentinel, or may need another one.
  Sentinel* sentinel() { return sentinel_.get(); }
  // Text that is no reply to a command.
  void push(std::string_view bytes);

  // The current command waits without a reply slot, and is taken again after resume().
  void suspend() { ++in_flight_; }
  void resume() {
    --in_flight_;
    loop_.touch(*this);
  }

  // ---- for commands under way
  uint64_t open_slot(const Command& command, Touch touch);
  void set_touch(uint64_t slot, Touch touch);
  void complete(uint64_t slot, ReplyText reply);
  // The beginning of a reply that complete() ends.
  void append_part(uint64_t slot, ReplyText part);
  // More of a reply that comes in parts may be made: it is its turn, and the client takes it.
  bool has_room_for(uint64_t slot) const;
  // Returns true if it will post `task`, which it does when the node has memory for a large reply,
  // when the client has gone, or soon after the deadline.
  virtual bool wait_for_memory(Task& /*task*/, uint64_t /*deadline_ns*/) noexcept { return false; }
  // Counts the arguments of a waiting script against the node's budget.
  void set_waiting_input(uint64_t bytes) noexcept {
    waiting_input_ = bytes;
    detail::swallowed([this] { loop_.touch(*this); });
  }
  // Of the command that is carried out.
  std::size_t command_bytes() const { return parser_.command_bytes(); }
  // Writes a reply whose errors are counted already.
  void say(ReplyText reply);
  // For INFO: `reply` begins with an error, of `command` where there is one.
  void note_error(const Command* command, std::string_view reply);
  // For SLOWLOG: words of a command under way, which is told when it is done and was slow.
  bool is_slow(uint64_t duration_ns) const;
  void keep_words(uint64_t slot, Arguments words);
  // The reply of a command that never was under way.
  void answer(const Command& command, ReplyText reply);
  // The command is not executed. `command` is null if its name is unknown.
  void refuse_command(std::string_view error, const Command* command);
  void tell_monitors(const Command& command, Arguments words);
  // What ends a command that nobody but a timer would; empty for none.
  void on_abandon(std::function<void()> abandon) { abandon_ = std::move(abandon); }
  void end_wait() {
    if (abandon_) std::exchange(abandon_, nullptr)();
  }
  // Nobody is there to wait with, or nobody has the time.
  bool may_wait() const { return !is_input_over_ && !is_draining_; }
  // The client is gone, or has lost a reply.
  bool is_abandoned() const { return is_abandoned_; }
  void abandon() {
    is_closing_ = is_abandoned_ = true;
    gets_.clear();
    end_wait();
  }

 private:
  // Posted when a key that a blind write waits for is held no more.
  class KeyWait final : public Task {
   public:
    explicit KeyWait(Session& session) : session_(session) {}
    void run() override { session_.end_key_wait(); }

   private:
    Session& session_;
  };

  bool may_take() const;
  bool may_read_ahead() const;
  bool count_input();
  uint64_t soft_output_bytes() const;
  // False: it has to wait.
  bool take(Arguments words);
  // Returns false after it has refused the command.
  bool authorize(const Command& command, Arguments words);
  // Starts the login that the command asks for. Returns true until the store has answered.
  bool waits_for_login(const Command& command, Arguments words);
  bool carry_out(const Command& command, Arguments words);
  bool logs_quick_commands() const;
  bool may_join(const Command& command, Arguments words) const;
  bool reads_before_writing(const Command& command, Arguments words);
  bool must_wait_to_write(const Command& command, Arguments words);
  void end_key_wait();
  bool run_direct(const Command& command, Arguments words, Touch touch);
  // `command` is null if the table does not have it.
  bool is_for_sentinel(const Command* command, Arguments words) const;
  Sentinel& as_sentinel();
  const Command* look_up(Arguments words);
  void protocol_error();
  bool refuses_http(std::string_view word);
  void note_duration(const Command& command, Arguments words, uint64_t duration_ns);
  void note_slow(std::vector<std::string> words, uint64_t duration_ns);
  Touch touch_of(const Command& command, Arguments words) const;

  LoopServices& loop_;
  const std::shared_ptr<Client> client_;
  const uint64_t store_session_;
  Login login_;
  RequestParser parser_;
  ReplyQueue replies_{*this};
  GetQueue gets_{*this};
  Transaction transaction_{*this};
  std::unique_ptr<Sentinel> sentinel_;
  std::string scratch_;

  std::size_t in_flight_ = 0;
  uint64_t write_bytes_ = 0;  // of blind writes in flight
  detail::Conflicts conflicts_;
  KeyWait key_wait_{*this};
  CommandBatch batch_{*this};
  std::vector<kvh_op> ops_;

  uint64_t turn_ns_ = 0;        // the loop's time in the turn of the last work()
  std::size_t turn_bytes_ = 0;  // of commands taken in that turn

  int protocol_ = 2;
  uint32_t database_ = 0;
  bool has_command_ = false;   // one that has to wait is in the parser
  bool is_authorized_ = false;  // that command has passed authorize()
  bool is_held_back_ = false;  // input waits for room, or for the next turn
  bool waits_for_key_ = false;
  bool has_received_ = false;  // since the last work()
  bool is_input_over_ = false;
  bool is_draining_ = false;
  bool is_closing_ = false;
  bool is_abandoned_ = false;
  bool is_monitor_ = false;
  bool is_listed_ = false;

  uint64_t waiting_input_ = 0;
  uint64_t counted_input_ = 0;
  std::function<void()> abandon_;
};

}  // namespace kvhost::resp
