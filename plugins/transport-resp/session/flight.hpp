// What a command's coroutine waits with, and the reply that it owes. Both are its local variables.
//
// Threads:   the session's loop. While the coroutine waits, another thread may use its variables.
// Lifetime:  the coroutine always runs to its end, even if the client has gone. It must have an
//            open reply slot while it waits: the slot keeps the session alive, and `stop` waits for
//            all sessions.
// Errors:    a coroutine that ends without its reply closes the connection.
#pragma once

#include <coroutine>
#include <optional>
#include <string>
#include <utility>

#include "kvhost/task.hpp"
#include "session/session.hpp"

namespace kvhost::resp {

// Posting a flight to its loop resumes its coroutine.
class Flight final : public Task {
 public:
  // Await it immediately. It results in the status of the last store call.
  struct [[nodiscard]] Wait {
    bool await_ready() const { return !is_pending; }
    void await_suspend(std::coroutine_handle<> waiter) const { flight->waiter_ = waiter; }
    const Status& await_resume() const { return flight->status_; }

    Flight* flight;
    bool is_pending;
  };

  explicit Flight(Session& session) : session_(session) {}
  Flight(const Flight&) = delete;
  Flight& operator=(const Flight&) = delete;

  Session& session() const { return session_; }
  kvh_call call_in(uint32_t space) const;

  // Waits until the flight is posted, if `is_pending`.
  Wait wait_if(bool is_pending) {
    if (is_pending) ++session_.loop().in_flight;
    return {this, is_pending};
  }
  // Calls an asynchronous slot of the store with the arguments between its kvh_call and its
  // kvh_done. A call that completes immediately does not suspend the coroutine.
  template <typename Slot, typename... Inputs>
  Wait call(Slot kvh_store::*slot, uint32_t space, Inputs... inputs) {
    return call_with(call_in(space), slot, inputs...);
  }
  template <typename Slot, typename... Inputs>
  Wait call_with(const kvh_call& raw, Slot kvh_store::*slot, Inputs... inputs) {
    const kvh_store& store = session_.server().store;
    kvh_error error = detail::make_error();
    if (!status_.is_ok()) status_ = {};
    const int32_t code = (store.*slot)(store.self, &raw, inputs..., {&on_done, this}, &error);
    if (code != KVH_PENDING) end_call(code, &error);
    return wait_if(code == KVH_PENDING);
  }
  // Runs the body of a call's sink. An exception becomes the call's status.
  template <typename Body>
  int32_t in_sink(const Body& body) noexcept {
    return detail::kept(status_, body);
  }

  void run() override;

 private:
  void end_call(int32_t code, const kvh_error* error) noexcept;
  static void on_done(void* ctx, int32_t code, const kvh_error* error) KVH_NOEXCEPT;

  Session& session_;
  std::coroutine_handle<> waiter_;
  Status status_;
};

class OwedReply {
 public:
  OwedReply(Session& session, const Command& command, std::optional<uint64_t> slot = {})
      : session_(session), command_(command), protocol_(session.protocol()), slot_(slot) {}
  ~OwedReply();
  OwedReply(const OwedReply&) = delete;
  OwedReply& operator=(const OwedReply&) = delete;

  // By default, later commands on any key wait for the reply.
  void open_slot(Touch touch = {Touch::Kind::kAll, true, 0}) {
    slot_ = session_.open_slot(command_, touch);
  }
  std::optional<uint64_t> slot() const { return slot_; }
  std::string& text() { return text_; }
  // Discards the text so far.
  ReplyWriter rewrite() {
    text_.clear();
    return {text_, protocol_};
  }
  void send();

 private:
  Session& session_;
  const Command& command_;
  const int protocol_;
  bool is_sent_ = false;
  std::optional<uint64_t> slot_;
  std::string text_;
};

}  // namespace kvhost::resp
