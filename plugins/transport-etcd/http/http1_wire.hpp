// HTTP/1.1, for the JSON gateway and the health checks. It serves one request at a time. It refuses
// every request whose length a proxy might read differently. Each line of a streamed response is
// one chunk, because some clients parse chunks instead of lines.
//
// Threads, lifetime and errors: as Wire.
#pragma once

#include <optional>

#include "http/exchange.hpp"

namespace kvhost::etcd {

class Http1Wire final : public Wire {
 public:
  explicit Http1Wire(MakeExchange make_exchange) : make_exchange_(std::move(make_exchange)) {}
  ~Http1Wire() override { close_exchange(); }
  Http1Wire(const Http1Wire&) = delete;
  Http1Wire& operator=(const Http1Wire&) = delete;

  std::size_t receive(std::string_view bytes) override;
  bool wants_input() const override;
  void update(Exchange& /*exchange*/) override {}
  void produce(std::string& out, std::size_t limit) override;
  void drain() override;
  bool is_finished() const override { return stage_ == Stage::kFinished && notice_.empty(); }

 private:
  enum class Stage : uint8_t {
    kRequestLine,
    kHeader,
    kBody,
    kChunkSize,
    kChunkEnd,
    kTrailer,
    kAnswering,
    kFinished,
  };
  struct Request {
    RequestHead head;
    std::size_t line_bytes = 0;  // of the head and the trailers
    std::optional<uint64_t> length;
    uint64_t remaining_bytes = 0;  // of the body or the chunk
    bool is_chunked = false;
    bool is_version_1_0 = false;
    bool expects_continue = false;
    bool has_response = false;
    bool is_response_chunked = false;
  };

  // These return how many bytes they have consumed.
  std::size_t read_body(std::string_view bytes);
  std::size_t read_line(std::string_view bytes);

  void read_request_line(std::string_view line);
  void read_header(std::string_view line);
  void read_chunk_size(std::string_view line);
  void end_head();
  void end_request();
  void refuse(int status, std::string_view why);
  void write_head(std::string& out);
  void write_body(std::string& out, std::size_t limit);
  void close_exchange();

  const MakeExchange make_exchange_;
  Stage stage_ = Stage::kRequestLine;
  Request request_;
  std::shared_ptr<Exchange> exchange_;
  std::string notice_;  // output that belongs to no exchange
  bool is_last_request_ = false;
  bool is_draining_ = false;
};

}  // namespace kvhost::etcd
