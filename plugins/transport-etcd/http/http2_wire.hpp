// HTTP/2 on libnghttp2. A stream's window reopens only while its exchange wants input, and a
// response leaves its exchange only as the client's windows allow.
//
// The connection's window always reopens, because incomplete requests could fill it and none would
// finish. Instead, a backlog narrows the window with which every stream begins.
//
// Threads, lifetime and errors: as Wire.
#pragma once

#include <unordered_map>

#include "http/exchange.hpp"

struct nghttp2_session;

namespace kvhost::etcd {

inline constexpr std::string_view kHttp2Preface = "PRI * HTTP/2.0\r\n";

class Http2Wire final : public Wire {
 public:
  Http2Wire(MakeExchange make_exchange, uint32_t max_streams);
  ~Http2Wire() override;
  Http2Wire(const Http2Wire&) = delete;
  Http2Wire& operator=(const Http2Wire&) = delete;

  std::size_t receive(std::string_view bytes) override;
  bool wants_input() const override { return true; }
  void set_backlog(uint64_t bytes) override;
  void update(Exchange& exchange) override;
  void produce(std::string& out, std::size_t limit) override;
  void drain() override;
  void probe() override;
  bool is_finished() const override;

 private:
  struct Callbacks;
  struct Stream {
    std::shared_ptr<Exchange> exchange;  // null until the head is complete
    bool has_response = false;
  };

  Stream* find(int32_t id);
  void reopen_connection_window(std::size_t bytes);
  void reopen_window(const Exchange& exchange);
  void submit_response(Exchange& exchange);

  const MakeExchange make_exchange_;
  nghttp2_session* session_ = nullptr;
  std::unordered_map<int32_t, Stream> streams_;
  // The heads of different streams cannot interleave.
  RequestHead head_;
  std::size_t head_bytes_ = 0;
  int drain_calls_ = 0;
  int32_t last_stream_id_ = INT32_MAX;  // of the final GOAWAY; no later stream gets an exchange
  bool is_drain_confirmed_ = false;
  std::size_t withheld_bytes_ = 0;  // of the connection's window
  int unconfirmed_settings_ = 1;
  bool is_narrow_ = false;
  bool is_broken_ = false;
};

}  // namespace kvhost::etcd
