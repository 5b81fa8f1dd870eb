// One HTTP request with its response, and the interface of the two protocols that carry it. A wire
// is a state machine without a socket: it fills an exchange's request and takes its response.
//
// Threads:   one.
// Lifetime:  a wire shares an exchange until it has closed it. Its destructor closes them all.
// Errors:    a wire answers a protocol error itself, and then finishes. It may throw bad_alloc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kvhost::etcd {

// It leaves space for a JSON Web Token of the largest size.
inline constexpr std::size_t kMaxHeadBytes = 32 << 10;
// A client can always send this much of a request.
inline constexpr std::size_t kFreeInputBytes = 2 << 10;

class ByteQueue {
 public:
  std::string_view view() const { return std::string_view(bytes_).substr(begin_); }
  std::size_t size() const { return bytes_.size() - begin_; }
  bool empty() const { return size() == 0; }
  // The caller may only append to it, and change what it has just appended.
  std::string& tail() { return bytes_; }
  void consume(std::size_t count);

 private:
  std::string bytes_;
  std::size_t begin_ = 0;
};

// The parts of a request's head that the transport uses.
struct RequestHead {
  // `name` is in lower case.
  void add(std::string_view name, std::string_view value);

  std::string method;
  std::string path;  // without the query
  std::string query;
  std::string host;
  std::string token;
  std::string timeout;
  uint64_t body_bytes = 0;  // as announced; 0 if unknown
  bool is_grpc = false;
  bool requires_leader = false;
  bool is_from_web_page = false;
};

class Exchange {
 public:
  virtual ~Exchange() = default;
  // Input has arrived, output has left, or the exchange was closed. It must not call the wire.
  virtual void on_change() = 0;

  // The wire writes these.
  RequestHead head;
  ByteQueue input;
  bool is_input_complete = false;
  bool is_closed = false;  // the response was sent, or the client is gone
  int32_t stream_id = 0;

  // The application writes these, and then calls Wire::update(). The client is slowed down while
  // `input` has `wanted_input_bytes` or more. Input is dropped once the output is complete.
  std::size_t wanted_input_bytes = 0;
  int status = 0;  // 0 until the response begins
  std::string_view content_type;
  std::string retry_after;  // in seconds; may be empty
  ByteQueue output;
  bool is_output_complete = false;
  std::vector<std::pair<std::string_view, std::string>> trailers;  // only in HTTP/2
};

class Wire {
 public:
  // Its result has no head yet.
  using MakeExchange = std::function<std::shared_ptr<Exchange>()>;

  virtual ~Wire() = default;
  // Returns how many bytes it has consumed.
  virtual std::size_t receive(std::string_view bytes) = 0;
  virtual bool wants_input() const = 0;
  // Reports the size of all requests that are being received or executed.
  virtual void set_backlog(uint64_t /*bytes*/) {}
  // Requires that the exchange is not closed.
  virtual void update(Exchange& exchange) = 0;
  // Appends output until `out` has about `limit` bytes.
  virtual void produce(std::string& out, std::size_t limit) = 0;
  // Asks the client to send no more requests. The second call stops waiting for its consent.
  virtual void drain() = 0;
  // Sends something harmless if the protocol can, so that TCP notices a client that has vanished.
  virtual void probe() {}
  // Whether the connection must close after the output that was produced.
  virtual bool is_finished() const = 0;
};

std::string_view reason_phrase(int status);

}  // namespace kvhost::etcd
