// One request and the answer that grows for it. A handler answers by respond(), or streams; it may
// do so at once or after calls to the store (store_call.hpp).
//
// Threads:   the session's loop.
// Lifetime:  shared by the session, until the answer is written, and by pending store calls. Keeps
// the
//            session alive.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/store.hpp"
#include "message/request.hpp"
#include "message/response.hpp"
#include "session/login.hpp"
#include "session/loop.hpp"

namespace kvhost::http {

class HttpSession;
class Service;
struct Route;
class Exchange;

// The state of a response that waits for changes. The exchange owns it until the response is
// complete or the client has gone.
class Waiter {
 public:
  virtual ~Waiter() = default;
  // Follows a call of the exchange's waker, or the time that was given to wake_at().
  virtual void on_wake(const std::shared_ptr<Exchange>& exchange) = 0;
  // The connection is ending, so the response must complete soon. It may be called repeatedly.
  virtual void on_drain() = 0;
};

class Exchange : public std::enable_shared_from_this<Exchange> {
 public:
  Exchange(std::shared_ptr<HttpSession> session, Request&& request, const Route* route,
           std::string&& capture);

  HttpSession& session() const { return *session_; }
  Service& service() const;
  const Request& request() const { return request_; }
  Request& request() { return request_; }
  const Route* route() const { return route_; }
  // What stood in the braces of the route's pattern.
  const std::string& key() const { return capture_; }
  const Call& call() const { return call_; }

  // Null for a route that needs none.
  const StoreSession* store_session() const { return store_session_.get(); }

  // Reads the headers and the parameter that go with every
  // call: Request-Timeout, Idempotency-Key, traceparent, consistency, at.
  Status prepare_call();

  void respond(Response response);
  // On a sharded node, marks a response as covering only this shard.
  void name_shard(Response& response) const;
  void fail(const Status& status, ProblemExtras extras = {});

  // An answer in pieces: begin, send…, then finish. break_off() tells the client by closing the
  // connection before the end.
  void begin_stream(Response head);
  void send(std::string_view piece);
  void finish_stream();
  void break_off();
  // Calls `more` once when the client has taken most of what was sent.
  void when_writable(std::function<void()> more) { more_ = std::move(more); }

  void wait(std::shared_ptr<Waiter> waiter) { waiter_ = std::move(waiter); }
  void wake_at(TimePoint time) { wakes_at_ = time; }
  // Any thread may call the result. Only the waiter may keep it.
  std::function<void()> waker();

 private:
  friend class HttpSession;
  class Wake;

  void wake();
  void set_complete();

  const std::shared_ptr<HttpSession> session_;
  std::shared_ptr<StoreSession> store_session_;  // closes before `session_` releases the connection
  Request request_;
  const Route* const route_;
  const std::string capture_;
  std::string request_id_;
  Call call_;
  TimePoint arrived_{};
  bool started_ = false;
  bool answered_ = false;  // there is a head
  bool head_sent_ = false;
  bool complete_ = false;
  bool broken_ = false;
  Response response_;
  std::vector<std::string> pieces_;
  std::function<void()> more_;
  std::shared_ptr<Waiter> waiter_;
  std::optional<TimePoint> wakes_at_;
};

using ExchangePtr = std::shared_ptr<Exchange>;

}  // namespace kvhost::http
