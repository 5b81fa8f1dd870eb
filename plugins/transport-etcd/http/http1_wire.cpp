#include "http/http1_wire.hpp"

#include <algorithm>
#include <array>
#include <charconv>

namespace kvhost::etcd {
namespace {

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

std::optional<uint64_t> parse_length(std::string_view text, int base) {
  uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number, base);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

void append_status_line(std::string& out, int status, std::string_view content_type) {
  out.append("HTTP/1.1 ").append(std::to_string(status)).append(" ").append(reason_phrase(status));
  out.append("\r\nContent-Type: ").append(content_type).append("\r\n");
}

}  // namespace

bool Http1Wire::wants_input() const {
  if (stage_ != Stage::kBody) return stage_ != Stage::kAnswering && stage_ != Stage::kFinished;
  return exchange_->is_output_complete || exchange_->input.size() < exchange_->wanted_input_bytes;
}

std::size_t Http1Wire::receive(std::string_view bytes) {
  std::size_t consumed = 0;
  while (consumed < bytes.size() && wants_input()) {
    const std::string_view rest = bytes.substr(consumed);
    const std::size_t count = stage_ == Stage::kBody ? read_body(rest) : read_line(rest);
    if (count == 0) break;
    consumed += count;
  }
  return consumed;
}

std::size_t Http1Wire::read_body(std::string_view bytes) {
  const std::string_view piece = bytes.substr(0, request_.remaining_bytes);
  if (!exchange_->is_output_complete) exchange_->input.tail() += piece;
  exchange_->on_change();
  request_.remaining_bytes -= piece.size();
  if (request_.remaining_bytes != 0) return piece.size();
  if (request_.is_chunked) {
    stage_ = Stage::kChunkEnd;
  } else {
    end_request();
  }
  return piece.size();
}

std::size_t Http1Wire::read_line(std::string_view bytes) {
  const std::size_t allowed = kMaxHeadBytes - request_.line_bytes;
  const std::size_t end = bytes.substr(0, allowed).find('\n');
  if (end == std::string_view::npos) {
    if (bytes.size() >= allowed) refuse(431, "the request's headers exceed 32 KiB");
    return 0;
  }
  const std::string_view line = bytes.substr(0, end == 0 ? 0 : end - 1);
  if (stage_ != Stage::kChunkSize && stage_ != Stage::kChunkEnd) request_.line_bytes += end + 1;
  if (end == 0 || bytes.find('\r') != end - 1) {
    refuse(400, "a line of the request does not end with CR LF");
  } else if (stage_ == Stage::kRequestLine) {
    if (!line.empty()) read_request_line(line);
  } else if (stage_ == Stage::kHeader) {
    line.empty() ? end_head() : read_header(line);
  } else if (stage_ == Stage::kChunkSize) {
    read_chunk_size(line);
  } else if (stage_ == Stage::kChunkEnd) {
    stage_ = Stage::kChunkSize;
    if (!line.empty()) refuse(400, "a chunk is longer than its size says");
  } else if (line.empty()) {
    end_request();
  }
  return end + 1;
}

void Http1Wire::read_request_line(std::string_view line) {
  const std::size_t first = line.find(' ');
  const std::size_t last = line.rfind(' ');
  request_.is_version_1_0 = line.ends_with(" HTTP/1.0");
  if (first == last || (!request_.is_version_1_0 && !line.ends_with(" HTTP/1.1"))) {
    return refuse(400, "this port serves etcd's v3 API over HTTP/1.1 and HTTP/2");
  }
  request_.head.add(":method", line.substr(0, first));
  request_.head.add(":path", line.substr(first + 1, last - first - 1));
  is_last_request_ = is_last_request_ || request_.is_version_1_0;
  stage_ = Stage::kHeader;
}

void Http1Wire::read_header(std::string_view line) {
  const std::size_t colon = line.find_first_of(": \t");
  if (colon == 0 || colon == std::string_view::npos || line[colon] != ':') {
    return refuse(400, "a header is not of the form NAME: VALUE");
  }
  const std::string name = lower_case(line.substr(0, colon));
  const std::string_view value = trimmed(line.substr(colon + 1));
  if (name == "content-length" || name == "transfer-encoding") {
    if (request_.length || request_.is_chunked) {
      return refuse(400, "the request gives its length twice");
    }
    if (name == "content-length") {
      request_.length = parse_length(value, 10);
      if (!request_.length) refuse(400, "Content-Length is not a number");
    } else {
      request_.is_chunked = lower_case(value) == "chunked";
      if (!request_.is_chunked) refuse(501, "the only supported Transfer-Encoding is chunked");
    }
  } else if (name == "connection") {
    is_last_request_ = is_last_request_ || lower_case(value).find("close") != std::string::npos;
  } else if (name == "expect") {
    request_.expects_continue = lower_case(value) == "100-continue";
  } else {
    request_.head.add(name, value);
  }
}

void Http1Wire::read_chunk_size(std::string_view line) {
  const std::optional<uint64_t> size = parse_length(line.substr(0, line.find(';')), 16);
  if (!size) return refuse(400, "the size of a chunk is not a hexadecimal number");
  request_.remaining_bytes = *size;
  stage_ = *size == 0 ? Stage::kTrailer : Stage::kBody;
}

void Http1Wire::end_head() {
  if (request_.head.is_grpc) return refuse(400, "gRPC needs HTTP/2");
  exchange_ = make_exchange_();
  exchange_->head = std::move(request_.head);
  exchange_->head.body_bytes = request_.remaining_bytes = request_.length.value_or(0);
  if (!request_.is_chunked && request_.remaining_bytes == 0) return end_request();
  if (request_.expects_continue) notice_ += "HTTP/1.1 100 Continue\r\n\r\n";
  stage_ = request_.is_chunked ? Stage::kChunkSize : Stage::kBody;
  exchange_->on_change();
}

void Http1Wire::end_request() {
  stage_ = Stage::kAnswering;
  exchange_->is_input_complete = true;
  exchange_->on_change();
}

void Http1Wire::refuse(int status, std::string_view why) {
  if (!request_.has_response) {
    append_status_line(notice_, status, "text/plain");
    notice_.append("Content-Length: ").append(std::to_string(why.size() + 1));
    notice_.append("\r\nConnection: close\r\n\r\n").append(why).append("\n");
  }
  stage_ = Stage::kFinished;
  close_exchange();
}

void Http1Wire::write_head(std::string& out) {
  append_status_line(out, exchange_->status, exchange_->content_type);
  if (exchange_->is_output_complete) {
    out.append("Content-Length: ").append(std::to_string(exchange_->output.size())).append("\r\n");
  } else if (!request_.is_version_1_0) {
    out += "Transfer-Encoding: chunked\r\n";
    request_.is_response_chunked = true;
  }
  out += is_last_request_ ? "Connection: close\r\n\r\n" : "\r\n";
  if (exchange_->head.method == "HEAD") exchange_->output = {};
}

void Http1Wire::write_body(std::string& out, std::size_t limit) {
  ByteQueue& body = exchange_->output;
  while (!body.empty() && out.size() < limit) {
    std::string_view piece = body.view();
    if (request_.is_response_chunked) {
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
  if (!std::exchange(request_.has_response, true)) write_head(out);
  write_body(out, limit);
  // After an early response, the rest of the request is read and dropped.
  if (!exchange_->is_output_complete || !exchange_->output.empty() || stage_ != Stage::kAnswering) {
    return;
  }
  if (request_.is_response_chunked) out += "0\r\n\r\n";
  close_exchange();
  request_ = {};
  stage_ = is_last_request_ ? Stage::kFinished : Stage::kRequestLine;
}

// An idle connection gets until the second call, because a request may be on its way.
void Http1Wire::drain() {
  is_last_request_ = true;
  if (std::exchange(is_draining_, true) && exchange_ == nullptr) stage_ = Stage::kFinished;
}

void Http1Wire::close_exchange() {
  if (const auto closed = std::exchange(exchange_, nullptr)) {
    closed->is_closed = true;
    closed->on_change();
  }
}

}  // namespace kvhost::etcd
