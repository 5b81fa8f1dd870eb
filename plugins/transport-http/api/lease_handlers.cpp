// The routes under /v1/leases, and /v1/lease-of.
#include <charconv>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/handlers.hpp"
#include "api/range_query.hpp"
#include "document/json_body.hpp"
#include "document/replies.hpp"
#include "kvhost/key_lease.hpp"
#include "kvhost/lease.hpp"
#include "session/store_call.hpp"

namespace kvhost::http {
namespace {

using Leases = std::vector<LeaseInfo>;

void answer_lease_call(const ExchangePtr& exchange, const LeaseRequest& request) {
  const auto then = [action = request.action](const ExchangePtr& done, const Status& status,
                                              const Leases& leases) {
    if (!status.is_ok()) return done->fail(status);
    Response response;
    if (action == LeaseAction::kList) {
      response.body = plain_json(lease_list_json(leases));
    } else if (!leases.empty()) {
      response.body = plain_json(lease_json(leases.front(), action == LeaseAction::kDescribeKeys));
    }
    done->respond(std::move(response));
  };
  const auto start = [&](Leases& leases, auto done) {
    call_lease(exchange->service().store, exchange->call(), request,
               [&leases, done](Status status, Leases answer) {
                 leases = std::move(answer);
                 done(std::move(status));
               });
  };
  StoreCall<Leases, decltype(then)>::begin(exchange, start, then);
}

void answer_for_path(const ExchangePtr& exchange, LeaseAction action) {
  const Result<int64_t> id = parse_lease_id(exchange->key());
  if (!id) return exchange->fail(id.error());
  answer_lease_call(exchange, {action, *id});
}

Result<LeaseRequest> read_grant(std::string_view body) {
  KVHOST_TRY_ASSIGN(const JsonBody json, JsonBody::parse(body.empty() ? "{}" : body));
  KVHOST_TRY(JsonBody::check_members(json.root(), "", {"ttl", "id"}));
  const uint64_t ttl_ms = JsonBody::ttl_ms(json.root(), "").value_or(0);
  KVHOST_TRY_ASSIGN(const auto id, JsonBody::integer(json.root(), "", "id"));
  if (ttl_ms != 0) return LeaseRequest{LeaseAction::kGrant, id.value_or(0), ttl_ms};
  return Status(StatusCode::INVALID_ARGUMENT,
                R"(a lease needs a TTL in seconds, as in {"ttl":10})");
}

}  // namespace

Result<int64_t> parse_lease_id(std::string_view text) {
  int64_t id = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id);
  if (error == std::errc() && end == text.data() + text.size()) return id;
  return Status(StatusCode::INVALID_ARGUMENT, "the id of a lease must be a decimal integer");
}

void grant_lease(const ExchangePtr& exchange) {
  const Result<LeaseRequest> request = read_grant(exchange->request().body());
  if (!request) return exchange->fail(request.error());
  answer_lease_call(exchange, *request);
}

void list_leases(const ExchangePtr& exchange) { answer_lease_call(exchange, {LeaseAction::kList}); }

void describe_lease(const ExchangePtr& exchange) {
  const Result<bool> with_keys = flag_parameter(exchange->request().target, "keys");
  if (!with_keys) return exchange->fail(with_keys.error());
  answer_for_path(exchange, *with_keys ? LeaseAction::kDescribeKeys : LeaseAction::kDescribe);
}

void renew_lease(const ExchangePtr& exchange) { answer_for_path(exchange, LeaseAction::kRenew); }

void revoke_lease(const ExchangePtr& exchange) { answer_for_path(exchange, LeaseAction::kRevoke); }

void find_lease_of_key(const ExchangePtr& exchange) {
  const auto key = exchange->request().target.parameter("key");
  if (!key) {
    return exchange->fail({StatusCode::INVALID_ARGUMENT, R"(the parameter "key" is missing)"});
  }
  store_command(exchange, kLeaseOfCommand, *key,
                [](const ExchangePtr& done, const Status& status, std::string answer) {
                  if (!status.is_ok()) return done->fail(status);
                  Response response;
                  response.body = std::move(answer);
                  done->respond(std::move(response));
                });
}

}  // namespace kvhost::http
