// HTTP/1.1, for the JSON gateway and the health checks. It serves one request at a time. It refuses
// every request whose length a proxy might read differently. Each line of a streamed response is
// one chunk, because some clients parse chunks instead of lines.
//
// Threads, lifetime and errors: as Wire.
#pragma once

#include <memory>

#include "http/exchange.hpp"

namespace kvhost::etcd {

class Http1Wire final : public Wire {
 public:
  explicit Http1Wire(MakeExchange make_exchange);
  ~Http1Wire() override;
  Http1Wire(const Http1Wire&) = delete;
  Http1Wire& operator=(const Http1Wire&) = delete;

  std::size_t receive(std::string_view bytes) override;
  bool wants_input() const override;
  void update(Exchange& /*exchange*/) override {}
  void produce(std::string& out, std::size_t limit) override;
  void drain() override;
  bool is_finished() const override { return is_finished_ && notice_.empty(); }

 private:
  // Beast's parser of one request. Only the source file includes Beast, which is slow to compile.
  class Request;

  // Both return how many bytes they have consumed. The lines are a head, a chunk's size or
  // trailers.
  std::size_t parse_lines(std::string_view bytes);
  std::size_t parse(std::string_view bytes);
  void begin_exchange();
  void refuse(int status, std::string_view why);
  void write_head(std::string& out);
  void write_body(std::string& out, std::size_t limit);
  void close_exchange();

  const MakeExchange make_exchange_;
  std::unique_ptr<Request> request_;
  std::shared_ptr<Exchange> exchange_;
  std::string notice_;  // output that belongs to no exchange
  bool is_last_request_ = false;
  bool is_draining_ = false;
  bool is_finished_ = false;
};

}  // namespace kvhost::etcd
