// The method Range. A large range in key order is never held whole. A gRPC message begins with its
// length, so one pass over the pinned state measures the rows, and a second one sends them.
#include <algorithm>
#include <string>

#include "api/handlers.hpp"
#include "api/range_read.hpp"
#include "api/request_checks.hpp"
#include "rpc/framing.hpp"

namespace kvhost::etcd {
namespace {

constexpr std::size_t kMostUnsentRowBytes = 256 << 10;

class RangeCall {
 public:
  RangeCall(Rpc& rpc, const pb::RangeRequest& request, pb::RangeResponse& response)
      : rpc_(rpc), request_(request), response_(response), state_(rpc) {
    state_.select(request.revision(), request.serializable());
  }

  // Fills the response. If there is no memory for the rows, it only measures them.
  Task read() {
    return read_with(request_.sort_target() == pb::RangeRequest::KEY ? &measure_ : nullptr);
  }
  uint64_t revision() const { return state_.revision(); }
  bool has_dropped_rows() const { return row_bytes_ != 0; }

  // Sends the response's other fields, and then the rows.
  Task stream() {
    KVHOST_CO_TRY(write_opening());
    response_.Clear();
    const AfterPage send = [this] { return send_page(); };
    KVHOST_CO_TRY(co_await read_with(&send));
    if (sent_bytes_ != row_bytes_) co_return changed();
    if (!rpc_.head.is_grpc) rpc_.output.tail() += "]}";
    co_return {};
  }

 private:
  static Status changed() {
    return ApiError{GrpcCode::kUnavailable, "keys expired while the range was sent"}.status();
  }

  Task read_with(const AfterPage* after_page) {
    budget_bytes_ = rpc_.environment().options.max_response_bytes;
    return read_range(state_, no_overlay_, request_, response_, budget_bytes_, after_page);
  }

  pb::RangeResponse take_rows() {
    pb::RangeResponse page;
    page.mutable_kvs()->Swap(response_.mutable_kvs());
    rpc_.collected_bytes = 0;
    rpc_.response_claim.release();
    return page;
  }

  bool may_keep_rows() {
    const uint64_t bytes = rpc_.collected_bytes;
    return bytes < kFreeRowBytes || (bytes <= rpc_.environment().responses->streamed_above_bytes &&
                                     rpc_.response_claim.try_hold(bytes + kPageBytes));
  }

  Task measure_page() {
    if (has_dropped_rows() || !may_keep_rows()) row_bytes_ += take_rows().ByteSizeLong();
    co_return {};
  }

  Status write_opening() {
    KVHOST_INVARIANT(response_.kvs().empty(), "some rows of a streamed range were not measured");
    KVHOST_TRY(rpc_.send(response_));
    std::string& out = rpc_.output.tail();
    if (rpc_.head.is_grpc) {
      std::string prefix;
      append_prefix(prefix, static_cast<uint32_t>(response_.ByteSizeLong() + row_bytes_));
      out.replace(0, kPrefixBytes, prefix);
    } else {
      out.replace(out.size() - 1, 1, R"(,"kvs":[)");
    }
    return {};
  }

  Status write_rows() {
    const pb::RangeResponse page = take_rows();
    const bool is_first = sent_bytes_ == 0;
    sent_bytes_ += page.ByteSizeLong();
    if (sent_bytes_ > row_bytes_) return changed();
    std::string& out = rpc_.output.tail();
    if (rpc_.head.is_grpc) {
      // Protocol Buffers reads concatenated messages as one.
      page.AppendToString(&out);
    } else if (!page.kvs().empty()) {
      std::string json;
      KVHOST_TRY(rpc_.environment().json.append(page, json));
      if (!is_first) out += ',';
      const std::size_t start = json.find('[') + 1;
      out.append(json, start, json.rfind(']') - start);
    }
    return {};
  }

  Task send_page() {
    KVHOST_CO_TRY(write_rows());
    const auto timeout_ns = static_cast<uint64_t>(rpc_.environment().options.send_timeout.count());
    // A client that stops reading must not keep the state pinned.
    for (std::size_t unsent = 0; (unsent = rpc_.output.size()) > kMostUnsentRowBytes;) {
      KVHOST_CO_TRY(rpc_.check_wanted());
      const uint64_t until_ns = rpc_.loop().now_ns() + timeout_ns;
      co_await rpc_.change(std::min(until_ns, rpc_.deadline_ns));
      if (rpc_.output.size() == unsent && rpc_.loop().now_ns() >= until_ns) {
        co_return Status(StatusCode::REQUEST_TIMEOUT,
                         "the client left the response unread for send_timeout");
      }
    }
    co_return {};
  }

  Rpc& rpc_;
  const pb::RangeRequest& request_;
  pb::RangeResponse& response_;
  State state_;
  const Overlay no_overlay_{};
  const AfterPage measure_ = [this] { return measure_page(); };
  uint64_t budget_bytes_ = 0;
  uint64_t row_bytes_ = 0;
  uint64_t sent_bytes_ = 0;
};

}  // namespace

Task serve_range(Rpc& rpc, const pb::RangeRequest& request, pb::RangeResponse& response) {
  KVHOST_CO_TRY(check_request(request));
  RangeCall call(rpc, request, response);
  KVHOST_CO_TRY(co_await call.read());
  rpc.fill_header(*response.mutable_header(),
                  request.revision() > 0 ? rpc.tracking().last_revision() : call.revision());
  if (call.has_dropped_rows()) KVHOST_CO_TRY(co_await call.stream());
  co_return {};
}

}  // namespace kvhost::etcd
