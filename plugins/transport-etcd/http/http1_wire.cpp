#include "http/http1_wire.hpp"

#include <algorithm>
#include <array>
#include <boost/beast/core/string.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/version.hpp>
#include <charconv>

namespace kvhost::etcd {
namespace {

namespace beast = boost::beast;

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

void append_status_line(std::string& out, int status, std::string_view content_type) {
  out.append("HTTP/1.1 ").append(std::to_string(status)).append(" ").append(reason_phrase(status));
  out.append("\r\nContent-Type: ").append(content_type).append("\r\nCache-Control: no-store\r\n");
}

}  // namespace

// Beast accepts some forms that a proxy might read differently, so the callbacks refuse those.
class Http1Wire::Request final : public beast::http::basic_parser<true> {
 public:
  explicit Request(Http1Wire& wire) : wire_(wire) {
    // The wire limits the head as a whole, and the exchange limits the body.
    header_limit(UINT32_MAX);
    body_limit(boost::none);
  }

  bool is_in_body() const {
    return is_header_done() && (!chunked() || (has_chunk && !is_between_chunks));
  }

  RequestHead head;
  std::size_t head_bytes = 0;
  std::size_t offered_bytes = 0;  // whole lines that Beast has seen but not consumed
  bool is_version_1_0 = false;
  bool expects_continue = false;
  bool has_chunk = false;
  bool is_between_chunks = false;
  bool has_response = false;
  bool is_response_chunked = false;

 private:
  using Text = beast::string_view;
  using Error = beast::error_code;
  using Field = beast::http::field;

  void on_request_impl(beast::http::verb, Text method, Text target, int version, Error&) override {
    head.add(":method", method);
    head.add(":path", target);
    is_version_1_0 = version == 10;
  }
  void on_field_impl(Field field, Text name, Text value, Error&) override {
    if (is_header_done()) return;  // a trailer
    if (field == Field::content_length &&
        (std::exchange(has_length_, true) || value.find(',') != Text::npos)) {
      wire_.refuse(400, "the request gives its length twice");
    } else if (field == Field::transfer_encoding && !beast::iequals(value, "chunked")) {
      wire_.refuse(501, "the only supported Transfer-Encoding is chunked");
    } else if (field == Field::expect) {
      expects_continue = beast::iequals(value, "100-continue");
    } else {
      head.add(lower_case(name), value);
    }
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(Field, Text, Text, Error&) override {}
#endif
  void on_chunk_header_impl(uint64_t, Text, Error&) override {
    has_chunk = true;
    is_between_chunks = false;
  }
  std::size_t on_body_impl(Text piece, Error&) override {
    Exchange& exchange = *wire_.exchange_;
    if (!exchange.is_output_complete) exchange.input.tail().append(piece.data(), piece.size());
    return piece.size();
  }
  std::size_t on_chunk_body_impl(uint64_t remaining, Text piece, Error& error) override {
    is_between_chunks = piece.size() == remaining;
    return on_body_impl(piece, error);
  }
  void on_response_impl(int, Text, int, Error&) override {}
  void on_header_impl(Error&) override {}
  void on_body_init_impl(const boost::optional<uint64_t>&, Error&) override {}
  void on_finish_impl(Error&) override {}

  Http1Wire& wire_;
  bool has_length_ = false;
};

Http1Wire::Http1Wire(MakeExchange make_exchange)
    : make_exchange_(std::move(make_exchange)), request_(std::make_unique<Request>(*this)) {}

Http1Wire::~Http1Wire() { close_exchange(); }

bool Http1Wire::wants_input() const {
  if (is_finished_ || request_->is_done()) return false;
  return exchange_ == nullptr || request_->is_between_chunks || exchange_->is_output_complete ||
         exchange_->input.size() < exchange_->wanted_input_bytes;
}

std::size_t Http1Wire::receive(std::string_view bytes) {
  std::size_t consumed = 0;
  while (consumed < bytes.size() && wants_input()) {
    const std::string_view rest = bytes.substr(consumed);
    const std::size_t count = request_->is_in_body() ? parse(rest) : parse_lines(rest);
    if (count == 0) break;
    consumed += count;
    if (exchange_ == nullptr) request_->head_bytes += count;
    if (exchange_ == nullptr && request_->is_header_done() && !is_finished_) begin_exchange();
    if (exchange_ == nullptr) continue;
    exchange_->is_input_complete = request_->is_done();
    exchange_->on_change();
  }
  return consumed;
}

// When Beast notices an error depends on where its input ends. It therefore gets one more line at a
// time, so that the reply does not depend on how the request was split into packets.
std::size_t Http1Wire::parse_lines(std::string_view bytes) {
  const bool is_head = !request_->is_header_done();
  // Beast would wait without a limit for the end of a chunk's size or of the trailers.
  const std::size_t allowed = kMaxHeadBytes - (is_head ? request_->head_bytes : 0);
  bytes = bytes.substr(0, allowed);
  std::size_t& offered = request_->offered_bytes;
  std::size_t count = 0;
  while (count == 0 && !is_finished_) {
    const std::size_t end = bytes.find('\n', offered);
    if (end == std::string_view::npos) {
      if (bytes.size() == allowed) refuse(431, "the request's headers exceed 32 KiB");
      break;
    }
    const std::string_view line = bytes.substr(offered, end + 1 - offered);
    offered = end + 1;
    if (!line.ends_with("\r\n")) {
      refuse(400, "a line of the request does not end with CR LF");
    } else if (line.starts_with(' ') || line.starts_with('\t')) {
      refuse(400, "a header is not of the form NAME: VALUE");
    } else if (request_->is_between_chunks && !bytes.starts_with("\r\n")) {
      refuse(400, "a chunk is longer than its size says");
    } else if (!request_->got_some() && line == "\r\n") {
      count = line.size();  // Some clients send an empty line between requests (RFC 9112, 2.2).
    } else {
      count = parse(bytes.substr(0, offered));
    }
  }
  offered -= count;
  return count;
}

std::size_t Http1Wire::parse(std::string_view bytes) {
  beast::error_code error;
  const std::size_t count = request_->put({bytes.data(), bytes.size()}, error);
  if (!request_->is_header_done() && request_->head.method.empty()) {
    refuse(400, "this port serves etcd's v3 API over HTTP/1.1 and HTTP/2");
  } else if (error && error != beast::http::error::need_more) {
    refuse(400, "the request is malformed: " + error.message());
  }
  return count;
}

void Http1Wire::begin_exchange() {
  if (request_->head.is_grpc) return refuse(400, "gRPC needs HTTP/2");
  if (request_->is_version_1_0 || !request_->keep_alive()) is_last_request_ = true;
  exchange_ = make_exchange_();
  exchange_->head = std::move(request_->head);
  if (request_->expects_continue && !request_->is_done())
    notice_ += "HTTP/1.1 100 Continue\r\n\r\n";
}

void Http1Wire::refuse(int status, std::string_view why) {
  if (!std::exchange(request_->has_response, true)) {
    append_status_line(notice_, status, "text/plain");
    notice_.append("Content-Length: ").append(std::to_string(why.size() + 1));
    notice_.append("\r\nConnection: close\r\n\r\n").append(why).append("\n");
  }
  is_finished_ = true;
  close_exchange();
}

void Http1Wire::write_head(std::string& out) {
  append_status_line(out, exchange_->status, exchange_->content_type);
  if (!exchange_->retry_after.empty()) out += "Retry-After: " + exchange_->retry_after + "\r\n";
  if (exchange_->is_output_complete) {
    out.append("Content-Length: ").append(std::to_string(exchange_->output.size())).append("\r\n");
  } else if (!request_->is_version_1_0) {
    out += "Transfer-Encoding: chunked\r\n";
    request_->is_response_chunked = true;
  }
  out += is_last_request_ ? "Connection: close\r\n\r\n" : "\r\n";
  if (exchange_->head.method == "HEAD") exchange_->output = {};
}

void Http1Wire::write_body(std::string& out, std::size_t limit) {
  ByteQueue& body = exchange_->output;
  while (!body.empty() && out.size() < limit) {
    std::string_view piece = body.view();
    if (request_->is_response_chunked) {
      piece = piece.substr(0, std::min(piece.find('\n'), piece.size()) + 1);
      std::array<char, 16> digits{};
      char* const end = std::to_chars(digits.begin(), digits.end(), piece.size(), 16).ptr;
      out.append(digits.begin(), end).append("\r\n").append(piece).append("\r\n");
    } else {
      piece = piece.substr(0, limit);
      out += piece;
    }
    body.consume(piece.size());
    exchange_->on_change();
  }
}

void Http1Wire::produce(std::string& out, std::size_t limit) {
  out += std::exchange(notice_, {});
  if (exchange_ == nullptr || exchange_->status == 0) return;
  if (!std::exchange(request_->has_response, true)) write_head(out);
  write_body(out, limit);
  // After an early response, the rest of the request is read and dropped.
  if (!exchange_->is_output_complete || !exchange_->output.empty() || !request_->is_done()) {
    return;
  }
  if (request_->is_response_chunked) out += "0\r\n\r\n";
  close_exchange();
  request_ = std::make_unique<Request>(*this);
  is_finished_ = is_last_request_;
}

// An idle connection gets until the second call, because a request may be on its way.
void Http1Wire::drain() {
  is_last_request_ = true;
  if (std::exchange(is_draining_, true) && exchange_ == nullptr) is_finished_ = true;
}

void Http1Wire::close_exchange() {
  if (const auto closed = std::exchange(exchange_, nullptr)) {
    closed->is_closed = true;
    closed->on_change();
  }
}

}  // namespace kvhost::etcd
