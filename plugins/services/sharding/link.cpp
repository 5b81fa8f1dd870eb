#include "link.hpp"

#include <algorithm>
#include <boost/json.hpp>

#include "kvhost/base64.hpp"

namespace kvhost::sharding {
namespace {

// The other node did not execute the command, and another node of its group may.
bool is_local_to_node(StatusCode code) {
  return code == StatusCode::CONNECTION_FAILED || code == StatusCode::NOT_LEADER ||
         code == StatusCode::NO_QUORUM || code == StatusCode::STARTING ||
         code == StatusCode::DRAINING || code == StatusCode::UNKNOWN_ROUTE;
}

// These messages only ask a group for its state, so a lost answer leaves no outcome in doubt.
bool is_question(std::string_view op) {
  return op == "describe" || op == "inquire" || op == "kept-users";
}

Status without_command_name(const Status& failure) {
  return failure.with_message(std::string(failure.cause()));
}

}  // namespace

Result<std::string> Link::call_any(std::vector<std::string> endpoints, std::string_view op,
                                   std::string_view body, std::chrono::milliseconds timeout) {
  const std::string arguments =
      boost::json::serialize(boost::json::object{{"op", op}, {"body", encode_base64(body)}});
  const auto known = std::ranges::find(endpoints, current_);
  if (known == endpoints.end()) client_.reset();
  std::rotate(endpoints.begin(), known, endpoints.end());
  Status failure(StatusCode::CONNECTION_FAILED, "no node has reported a tcp transport");
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    current_ = endpoints[i];
    Result<std::string> reply =
        wire_ ? wire_(current_, op, body) : call_current(arguments, timeout);
    if (reply) return reply;
    const StatusCode code = reply.error().code();
    // A follower's refusal says less than the leader's failure.
    if (i == 0 || code != StatusCode::NOT_LEADER) failure = without_command_name(reply.error());
    if (code == StatusCode::UNKNOWN_ROUTE) failure = failure.with_context(current_);
    if (code == StatusCode::OUTCOME_UNKNOWN && is_question(op)) {
      failure = {StatusCode::CONNECTION_FAILED, current_ + " did not answer"};
    }
    const bool may_continue = (!client_ && !wire_) || is_local_to_node(code);
    if (may_continue || code == StatusCode::OUTCOME_UNKNOWN ||
        code == StatusCode::DEADLINE_EXCEEDED) {
      client_.reset();
      current_ = endpoints[(i + 1) % endpoints.size()];
    }
    if (!may_continue) break;
  }
  return failure;
}

Result<std::string> Link::call_current(const std::string& arguments,
                                       std::chrono::milliseconds timeout) {
  if (!client_) {
    options_.endpoints = {current_};
    KVHOST_TRY_ASSIGN(client_, client::Client::connect(options_));
  }
  client::CallOptions limited;
  limited.timeout = timeout;
  KVHOST_TRY_ASSIGN(const std::string reply,
                    client_->command("service/sharding/peer", arguments, limited));
  boost::system::error_code failure;
  const boost::json::value answer = boost::json::parse(reply, failure);
  const boost::json::value* const body = answer.find_pointer("/body", failure);
  if (body != nullptr && body->is_string()) {
    if (auto bytes = decode_base64(body->get_string())) return std::move(*bytes);
  }
  return Status(StatusCode::PROTOCOL_ERROR, current_ + " sent a reply without a valid body");
}

}  // namespace kvhost::sharding
