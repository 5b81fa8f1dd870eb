// The binary protocol's reads and writes, with a client that is as small as that of RESP.
#include <algorithm>
#include <deque>
#include <stdexcept>
#include <utility>

#include "codec.hpp"
#include "wire/handshake.hpp"
#include "wire/reply.hpp"
#include "wire/request.hpp"

namespace kvbench {
namespace {

namespace tcp = kvhost::tcp;

template <typename Value>
Value value_of(kvhost::Result<Value> result) {
  if (!result) throw std::runtime_error(result.error().to_string());
  return std::move(*result);
}

class FrameCodec final : public Codec {
 public:
  void encode_get(std::string_view key, std::string& out) override {
    tcp::RequestEncoder(out).read(begin_request(out), {}, {&key, 1});
  }
  void encode_put(std::string_view key, std::string_view value, std::string& out) override {
    kvh_op op{};
    op.type = KVH_OP_PUT;
    op.key = kvhost::detail::to_bytes(key);
    op.value = kvhost::detail::to_bytes(value);
    tcp::RequestEncoder(out).write(begin_request(out), {}, {&op, 1}, {});
  }
  bool decode(std::string_view& in, Answer& answer) override {
    if (!is_greeted_ && !read_greeting(in)) return false;
    if (in.size() < tcp::kHeaderBytes) return false;
    const tcp::FrameHeader header = value_of(tcp::decode_header(in, UINT64_MAX));
    if (in.size() < header.frame_bytes()) return false;
    const tcp::Frame frame{header.opcode, header.flags, header.request_id,
                           in.substr(tcp::kHeaderBytes, header.payload_bytes())};
    in.remove_prefix(header.frame_bytes());
    const auto request = std::ranges::find(unanswered_, frame.request_id);
    if (request == unanswered_.end()) {
      throw std::runtime_error("received a frame without a matching request");
    }
    answered_ = static_cast<std::size_t>(request - unanswered_.begin());
    unanswered_.erase(request);
    read_reply(frame, answer);
    return true;
  }
  std::size_t answered_request() const override { return answered_; }

 private:
  uint64_t begin_request(std::string& out) {
    if (last_id_ == 0) out += tcp::encode_client_hello({.name = "kvbench"});
    return unanswered_.emplace_back(++last_id_);
  }
  bool read_greeting(std::string_view& in) {
    const auto greeting = value_of(tcp::decode_server_hello(in));
    if (!greeting) return false;
    if (greeting->hello.version == 0) {
      throw std::runtime_error("the node refused the connection: " + greeting->hello.text);
    }
    in.remove_prefix(greeting->bytes);
    is_greeted_ = true;
    return true;
  }
  static void read_reply(const tcp::Frame& frame, Answer& answer) {
    answer.kind = Answer::Kind::kDone;
    if (frame.is_error()) {
      answer.kind = Answer::Kind::kRefused;
      answer.text = tcp::decode_error(frame).status.to_string();
    } else if (frame.opcode == (static_cast<uint16_t>(tcp::Opcode::kRead) | tcp::kReplyBit)) {
      const kvhost::EntryView row = value_of(tcp::decode_rows_reply(frame)).rows.at(0);
      if (!row.found) answer.kind = Answer::Kind::kAbsent;
      answer.text = row.value;
    }
  }

  std::deque<uint64_t> unanswered_;
  std::size_t answered_ = 0;
  uint64_t last_id_ = 0;
  bool is_greeted_ = false;
};

}  // namespace

std::unique_ptr<Codec> make_frame_codec() { return std::make_unique<FrameCodec>(); }

}  // namespace kvbench
