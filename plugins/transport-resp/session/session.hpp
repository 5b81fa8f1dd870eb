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
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "command/command.hpp"
#include "session/conflicts.hpp"
#include "session/login.hpp"
#include "session/loop_services.hpp"
#include "session/script_batch.hpp"
#include "session/slot_ring.hpp"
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
  std::string& output() { return output_; }
  // Bytes that were taken from output() and are not sent.
  void set_unsent(std::size_t bytes) { unsent_bytes_ = bytes; }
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
  uint64_t held_input_bytes() const { return counted_input_; }
  uint64_t held_output_bytes() const { return waiting_bytes_; }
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
  enum class ReplyMode : uint8_t { kOn, kOff, kSkip };
  void set_reply_mode(ReplyMode mode);
  Login& login() { return login_; }
  // Call this after the client's user has changed.
  void note_new_user();
  // Turns the connection into a listener to every command.
  void start_monitor();
  void stop_monitor();
  // Text that is no reply to a command.
  void push(std::string_view bytes);

  // ---- for commands under way
  uint64_t open_slot(const Command& command, Touch touch);
  void complete(uint64_t slot, std::string_view reply);
  // The beginning of a reply that complete() ends.
  void append_part(uint64_t slot, std::string_view part);
  // A read of the store that was not answered at once; the next ones are expected to bring about as
  // many bytes.
  void read_began() { ++reads_; }
  void read_ended(std::size_t bytes);
  // `told` of the GETs that were asked for together made so many bytes of replies.
  void gets_were_read(std::size_t asked, std::size_t told, std::size_t bytes);
  // More of a reply that comes in parts may be made: it is its turn, and the client takes it.
  bool has_room_for(uint64_t slot) const;
  // go_on() is called when there may be room.
  void stall(GetFlight& flight) { stalled_.push_back(&flight); }
  // Of the command that is carried out.
  std::size_t command_bytes() const { return parser_.command_bytes(); }
  // Writes a reply whose errors are counted already.
  void say(std::string_view reply);
  // For INFO: `reply` begins with an error, of `command` where there is one.
  void note_error(const Command* command, std::string_view reply);
  // For SLOWLOG: words of a command under way, which is told when it is done and was slow.
  bool is_slow(uint64_t duration_ns) const;
  void keep_words(uint64_t slot, Arguments words);
  // The reply of a command that never was under way.
  void answer(const Command& command, std::string_view reply);
  Conflicts& conflicts() { return conflicts_; }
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

  struct Watched {
    uint64_t version = 0;          // 0: absent
    KeyArrivals::Watch arrival{};  // of a key that was absent
  };
  using WatchedKeys = std::map<std::pair<uint32_t, std::string>, Watched>;  // by database and key
  void watch(uint32_t space, std::string key, Watched watched);

 private:
  static constexpr std::size_t kFirstGets = 4;
  // What a read is expected to bring before one has told.
  static constexpr std::size_t kFirstReadBytes = 64 << 10;

  struct Slot {
    std::string reply;
    const Command* command = nullptr;
    uint64_t started_ns = 0;
    uint64_t write_bytes = 0;                         // of a blind write under way
    std::unique_ptr<std::vector<std::string>> words;  // for SLOWLOG
    Touch touch;
    bool is_ready = false;
    bool is_silent = false;

    void recycle();
  };
  struct Queued {
    const Command* command = nullptr;
    std::vector<std::string> words;
  };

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
  bool may_join(const Command& command, Arguments words) const;
  void read_gets();
  void go_on_with_stalled();
  bool must_wait_to_write(const Command& command, Arguments words);
  void end_key_wait();
  bool run_direct(const Command& command, Arguments words, Touch touch);
  bool run_transaction(const Command& command, Arguments words);
  void queue(const Command& command, Arguments words);
  void end_transaction();
  void exec(const Command& command);
  const Command* look_up(Arguments words);
  bool needs_memory(const Command& command) const;
  void protocol_error();
  bool refuses_http(std::string_view word);
  // Not carried out; `command` is null where there is none of that name.
  void refuse_command(std::string_view error, const Command* command);
  bool next_is_silent();
  void put(std::string& out, std::string_view reply);
  void put_in_order(std::string_view reply);
  void drain_slots();
  void tell_monitors(const Command& command, Arguments words);
  void note_duration(const Command& command, Arguments words, uint64_t duration_ns);
  void note_slow(std::vector<std::string> words, uint64_t duration_ns);
  Touch touch_of(const Command& command, Arguments words) const;

  LoopServices& loop_;
  const std::shared_ptr<Client> client_;
  const uint64_t store_session_;
  Login login_;
  RequestParser parser_;
  std::string output_;
  std::string scratch_;

  SlotRing<Slot> slots_;
  uint64_t first_slot_ = 0;
  std::size_t in_flight_ = 0;
  std::size_t unsent_bytes_ = 0;
  std::size_t waiting_bytes_ = 0;             // of replies that wait for earlier ones
  uint64_t write_bytes_ = 0;                  // of blind writes under way
  std::size_t reads_ = 0;                     // under way
  std::size_t read_bytes_ = kFirstReadBytes;  // that each is expected to bring
  Conflicts conflicts_;
  KeyWait key_wait_{*this};
  ScriptBatch scripts_{*this};
  std::vector<kvh_op> ops_;
  // GETs that were taken and not read yet, borrowed from the input: never from one work() to the
  // next, and never past a command that is none.
  std::vector<std::string_view> gets_;
  std::vector<std::string_view> reading_;
  std::size_t max_gets_ = kFirstGets;
  std::vector<GetFlight*> stalled_;

  uint64_t turn_ns_ = 0;        // the loop's time in the turn of the last work()
  std::size_t turn_bytes_ = 0;  // of commands taken in that turn

  int protocol_ = 2;
  uint32_t database_ = 0;
  ReplyMode reply_mode_ = ReplyMode::kOn;
  bool skips_next_ = false;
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

  bool in_multi_ = false;
  bool is_multi_broken_ = false;
  std::size_t queued_bytes_ = 0;  // of watched keys, too
  std::size_t queued_keys_ = 0;   // each as often as it is named
  std::vector<Queued> queued_;
  WatchedKeys watched_;
  uint64_t counted_input_ = 0;
  std::function<void()> abandon_;
};

}  // namespace kvhost::resp
