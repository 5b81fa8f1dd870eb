#include "rpc/rpc.hpp"

#include <algorithm>

#include "api/methods.hpp"
#include "kvhost/retry_after.hpp"
#include "kvhost/size_text.hpp"
#include "rpc/framing.hpp"
#include "server/connection.hpp"

namespace kvhost::etcd {
namespace {

// As in etcd, a message that exceeds the limit by more than this is refused by gRPC itself.
constexpr std::size_t kGrpcSlackBytes = 512 << 10;
constexpr std::size_t kLargeJsonBytes = 32 << 10;
constexpr uint64_t kLongestCallNs = uint64_t{3600} * 1'000'000'000;
constexpr uint64_t kLeaderCheckNs = 1'000'000'000;
constexpr int kMostLeaderlessChecks = 3;

Status too_large(std::size_t limit) {
  return errors::kTooLarge.status("the limit for this request is " + exact_size_text(limit) +
                                  "; see the transport's option max_request_size");
}

}  // namespace

Rpc::Rpc(std::shared_ptr<Connection> connection)
    : Routine(connection->loop()),
      response_claim(environment().responses->collected, *this),
      connection_(std::move(connection)),
      started_ns_(loop().now_ns()),
      request_claim_(connection_->requests(), *this) {
  wanted_input_bytes = kFreeInputBytes;
}

Rpc::~Rpc() {
  connection_->change_held(reported_, {});
  // The session must close before the connection is released.
  session.reset();
}

Task Rpc::start() {
  connection_->add_call(*this);
  return serve(*this);
}

void Rpc::on_change() {
  if (is_closed && std::exchange(has_long_call_, false)) {
    store().cancel(session->id(), reinterpret_cast<uintptr_t>(this));
  }
  report_held();
  wake();
}

void Rpc::report_held() {
  const uint64_t replies = method != nullptr && method->is_stream() ? 0 : output.size();
  const HeldBytes held{input.size(), output.size() + buffered_bytes_, replies, request_bytes_};
  connection_->change_held(std::exchange(reported_, held), held);
}

void Rpc::on_suspend() {
  report_held();
  connection_->update(*this);
}

void Rpc::on_finish(const Status& result) {
  has_long_call_ = false;
  buffered_bytes_ = request_bytes_ = 0;
  input.consume(input.size());
  request_claim_.release();
  response_claim.release();
  connection_->remove_call(*this);
  try {
    if (!is_output_complete) end_response(result);
    if (method != nullptr) loop().count(*method, api_error_of(result).code, started_ns_);
  } catch (const std::bad_alloc&) {
    connection_->abort();
  }
  on_suspend();
}

void Rpc::end_response(const Status& result) {
  const ApiError error = api_error_of(result);
  const auto wait = retry_after_of(result);
  if (head.is_grpc) {
    send_head();
    trailers.emplace_back("grpc-status", std::to_string(static_cast<int>(error.code)));
    if (!result.is_ok()) {
      trailers.emplace_back("grpc-message", encode_grpc_message(error.text));
      trailers.emplace_back("kvhost-cause", encode_grpc_message(result.message()));
    }
    if (wait) trailers.emplace_back("grpc-retry-pushback-ms", std::to_string(wait->count()));
  } else if (status == 0) {
    if (wait) retry_after = retry_after_header(result);
    send_page(http_status_of(error.code), "application/json",
              result.is_ok() ? "" : json_error(error, result.message()));
  } else if (!result.is_ok()) {
    output.tail() += json_stream_error(error);
  }
  is_output_complete = true;
}

Result<bool> Rpc::try_receive(Message& request) {
  const std::size_t before = input.size();
  Result<bool> has_arrived = head.is_grpc ? try_receive_grpc(request) : try_receive_json(request);
  if (input.size() == before) return has_arrived;
  wanted_input_bytes = kFreeInputBytes;
  if (method->is_stream()) {
    request_claim_.release();
  } else {
    request_bytes_ = before - input.size();
  }
  return has_arrived;
}

// A call claims memory only once its client is sending, so that an idle stream holds up no other.
void Rpc::want_input(std::size_t bytes) {
  const bool is_large = input.size() >= kFreeInputBytes;
  is_held_back_ = is_large && !request_claim_.try_hold(bytes);
  wanted_input_bytes = is_large && !is_held_back_ ? bytes : kFreeInputBytes;
}

Result<bool> Rpc::try_receive_grpc(Message& request) {
  const std::string_view bytes = input.view();
  const std::size_t length = bytes.size() < kPrefixBytes ? 0 : message_length(bytes);
  if (const std::size_t most = max_request_bytes + kGrpcSlackBytes; length > most) {
    const std::string text = "grpc: received message larger than max (" + std::to_string(length) +
                             " vs. " + std::to_string(most) + ")";
    return ApiError{GrpcCode::kResourceExhausted, text}.status();
  }
  if (length > max_request_bytes) return too_large(max_request_bytes);
  if (bytes.size() < kPrefixBytes + length) {
    want_input(kPrefixBytes + length);
    if (!is_input_complete || bytes.empty()) return false;
    return Status(StatusCode::INVALID_ARGUMENT, "the request ends in the middle of a message");
  }
  if (bytes[0] != 0) {
    return ApiError{GrpcCode::kUnimplemented, "compressed messages are not supported"}.status();
  }
  KVHOST_TRY(parse_message(bytes.substr(kPrefixBytes, length), request));
  input.consume(kPrefixBytes + length);
  return true;
}

// Like etcd's gateway, it starts when the whole body has arrived. An empty body is an empty
// request.
Result<bool> Rpc::try_receive_json(Message& request) {
  const std::size_t most = 2 * max_request_bytes;
  if (input.size() >= most || head.body_bytes >= most) return too_large(max_request_bytes);
  if (!is_input_complete) {
    want_input(input.size() <= head.body_bytes ? head.body_bytes + 1 : most);
    return false;
  }
  if (std::exchange(has_json_request_, true) && input.empty()) return false;
  const std::size_t length = method->is_stream() ? json_object_length(input.view()) : input.size();
  KVHOST_TRY(
      environment().json.parse(length == 0 ? "{}" : input.view().substr(0, length), request));
  input.consume(length);
  if (request.ByteSizeLong() > max_request_bytes) return too_large(max_request_bytes);
  return true;
}

void Rpc::send_head() {
  if (!head.is_grpc) return;
  status = 200;
  content_type = "application/grpc";
}

Status Rpc::send(const Message& response) {
  std::string& out = output.tail();
  const std::size_t whole_bytes = out.size();
  Status result;
  try {
    if (head.is_grpc) {
      const std::size_t length = response.ByteSizeLong();
      if (length > INT32_MAX)
        return ApiError{GrpcCode::kResourceExhausted, "the response exceeds 2 GiB"}.status();
      out.reserve(whole_bytes + kPrefixBytes + length);
      append_prefix(out, static_cast<uint32_t>(length));
      out.resize(out.size() + length);
      response.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(out.data()) +
                                               whole_bytes + kPrefixBytes);
    } else {
      if (method->is_stream()) out += R"({"result":)";
      result = environment().json.append(response, out);
      if (method->is_stream()) out += "}\n";
      // The converter doubles the buffer and fills it with zeros, which the budget does not count.
      if (out.size() - whole_bytes > kLargeJsonBytes) out.shrink_to_fit();
    }
  } catch (const std::bad_alloc&) {
    result = {StatusCode::OUTCOME_UNKNOWN, "the node ran out of memory for the response"};
  }
  if (!result.is_ok()) {
    out.resize(whole_bytes);
    return result;
  }
  status = 200;
  content_type = head.is_grpc ? "application/grpc" : "application/json";
  return {};
}

void Rpc::send_page(int http_status, std::string_view type, std::string_view body) {
  output.tail() += body;
  status = http_status;
  content_type = type;
  is_output_complete = true;
}

void Rpc::fill_header(pb::ResponseHeader& header, uint64_t revision) const {
  const ClusterView& cluster = loop().cluster();
  header.set_cluster_id(cluster.cluster_id);
  header.set_member_id(cluster.member_id);
  header.set_raft_term(cluster.term);
  header.set_revision(static_cast<int64_t>(std::max<uint64_t>(revision, 1)));
}

Call Rpc::call() const {
  Call made;
  made.session = session->id();
  made.space = environment().options.space;
  made.deadline_ns = std::min(deadline_ns, loop().now_ns() + environment().request_timeout_ns());
  made.is_tracked = true;
  return made;
}

Call Rpc::long_call() {
  Call made = call();
  made.deadline_ns = std::min(deadline_ns, loop().now_ns() + kLongestCallNs);
  made.token = reinterpret_cast<uintptr_t>(this);
  has_long_call_ = true;
  return made;
}

Status Rpc::check_wanted() const {
  if (is_closed) return {StatusCode::CANCELLED, "the client has cancelled the call"};
  if (loop().now_ns() < deadline_ns) return {};
  return ApiError{GrpcCode::kDeadlineExceeded, "context deadline exceeded"}.status();
}

Status Rpc::check_may_wait() {
  KVHOST_TRY(check_wanted());
  if (connection_->is_draining()) return errors::kStopped.status();
  if (!head.requires_leader || !method->is_stream()) leader_check_ns_ = UINT64_MAX;
  if (loop().now_ns() < leader_check_ns_) return {};
  // All calls check in the same turn, and share one reading of the node's status.
  leader_check_ns_ = (loop().now_ns() / kLeaderCheckNs + 1) * kLeaderCheckNs;
  leaderless_checks_ = loop().cluster().follows_leader ? 0 : leaderless_checks_ + 1;
  return leaderless_checks_ < kMostLeaderlessChecks ? Status() : errors::kNoLeader.status();
}

void Rpc::end_reads() {
  collected_bytes = 0;
  response_claim.release();
  connection_->return_cursor(*this);
}

Routine::Change Rpc::idle(uint64_t until_ns) {
  return change(std::min({until_ns, deadline_ns, leader_check_ns_}));
}

}  // namespace kvhost::etcd
