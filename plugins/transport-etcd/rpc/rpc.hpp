// One call of a client, as the coroutine that serves it sees it: its messages in either encoding,
// and the store calls that it makes.
//
//   Status status;
//   rpc.store().read(rpc.call(), keys, on_entry, rpc.completion(status));
//   co_await rpc.join();
//
// Threads:   its connection's loop, except where noted.
// Lifetime:  it keeps itself and its connection alive until its coroutine is done, even if the
//            client has gone.
// Errors:    the coroutine's result ends the response. See errors.hpp.
#pragma once

#include <memory>
#include <optional>

#include "http/exchange.hpp"
#include "kvhost/task.hpp"
#include "kvhost/tracking.hpp"
#include "rpc/errors.hpp"
#include "rpc/messages.hpp"
#include "server/loop.hpp"

namespace kvhost::etcd {

class Connection;
class StoreSession;
struct Method;

class Rpc final : public Exchange, public Routine {
 public:
  explicit Rpc(std::shared_ptr<Connection> connection);
  ~Rpc() override;

  Connection& connection() const { return *connection_; }
  const Environment& environment() const { return loop().environment(); }
  const Store& store() const { return environment().store; }
  const Tracking& tracking() const { return environment().tracking; }

  // Takes the next request if it has arrived completely.
  Result<bool> try_receive(Message& request);
  // The request cannot arrive yet, because the connection's earlier ones take its memory.
  bool is_held_back() const { return is_held_back_; }
  bool has_received_all() const { return is_input_complete && input.empty(); }
  Status send(const Message& response);
  // Begins a gRPC response without a message.
  void send_head();
  // Answers a request that is not a call of the API.
  void send_page(int http_status, std::string_view type, std::string_view body);
  void fill_header(pb::ResponseHeader& header, uint64_t revision) const;
  // Counts buffers outside the exchange against the node's memory budget.
  void set_buffered(uint64_t bytes) { buffered_bytes_ = bytes; }

  // A tracked call with the client's session. It ends at the client's deadline, or after the node's
  // request_timeout if that is sooner.
  Call call() const;
  // For work that grows with the data. Only the client's deadline or departure ends it.
  Call long_call();
  // Fails if the client has gone or its deadline has passed.
  Status check_wanted() const;
  // For a call that can wait for ever. It also fails when the connection drains, and if a stream
  // requires a leader that has been missing for longer than an election takes.
  Status check_may_wait();
  // Gives the cursor and the memory of its reads to other calls, before a long wait.
  void end_reads();
  // Like change(), but it returns in time for the next check_may_wait().
  Change idle(uint64_t until_ns = UINT64_MAX);

  // These are set before the method's handler runs.
  const Method* method = nullptr;
  std::shared_ptr<StoreSession> session;
  uint64_t deadline_ns = UINT64_MAX;
  std::size_t max_request_bytes = 0;
  // See Connection::wait_for_cursor().
  bool may_open_cursor = false;
  // The rows in the response that is being built, and their claim on ResponseLimits::collected.
  uint64_t collected_bytes = 0;
  Allowance::Claim response_claim;

 private:
  void on_change() override;
  Task start() override;
  void on_suspend() override;
  void on_finish(const Status& result) override;

  Result<bool> try_receive_grpc(Message& request);
  Result<bool> try_receive_json(Message& request);
  void want_input(std::size_t bytes);
  void end_response(const Status& result);
  void report_held();

  const std::shared_ptr<Connection> connection_;
  const uint64_t started_ns_;
  Allowance::Claim request_claim_;
  uint64_t buffered_bytes_ = 0;
  uint64_t request_bytes_ = 0;
  uint64_t leader_check_ns_ = 0;
  int leaderless_checks_ = 0;
  HeldBytes reported_;
  bool is_held_back_ = false;
  bool has_long_call_ = false;
  bool has_json_request_ = false;
};

}  // namespace kvhost::etcd
