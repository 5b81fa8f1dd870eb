#include <charconv>
#include <limits>

#include "api/admission.hpp"
#include "api/conditional_write.hpp"
#include "api/handlers.hpp"
#include "api/preconditions.hpp"
#include "api/range_query.hpp"
#include "api/routes.hpp"
#include "document/batch.hpp"
#include "document/json_body.hpp"
#include "session/store_call.hpp"
#include "text/json_text.hpp"

namespace kvhost::http {
namespace {

std::string key_and_version(const std::string& key, uint64_t version) {
  std::string body = "{";
  append_bytes_member(body, "key", key);
  body += ",\"version\":" + std::to_string(version);
  return body;
}

Response written(std::string body, uint64_t version) {
  Response response;
  response.body = std::move(body);
  response.add("ETag", entity_tag(version));
  return response;
}

Status no_such_key() { return {StatusCode::KEY_ABSENT, "the key does not exist or has expired"}; }

Result<uint64_t> ttl_parameter(const Request& request) {
  const auto text = request.target.parameter("ttl");
  if (!text) return uint64_t{0};
  double seconds = std::numeric_limits<double>::quiet_NaN();
  const char* const end = text->data() + text->size();
  const auto parsed = std::from_chars(text->data(), end, seconds);
  if (parsed.ec != std::errc() || parsed.ptr != end) {
    seconds = std::numeric_limits<double>::quiet_NaN();
  }
  return ttl_from_seconds(seconds, "the parameter \"ttl\"");
}

struct Value {
  std::string_view bytes;
  Lifetime lifetime;
};

Result<Value> value_of(const Request& request, bool is_raw, Result<JsonBody>& json) {
  if (is_raw || has_content_type(request, kOctetStream)) {
    if (is_raw && request.has_header("Kvhost-Ttl")) {
      return Status(StatusCode::INVALID_ARGUMENT,
                    "only a response has the header Kvhost-Ttl; use the parameter \"ttl\"");
    }
    KVHOST_TRY_ASSIGN(const uint64_t ttl_ms, ttl_parameter(request));
    KVHOST_TRY_ASSIGN(const bool keeps_ttl, flag_parameter(request.target, "keep_ttl"));
    Value value{request.body(), {ttl_ms, std::nullopt, keeps_ttl}};
    if (const auto lease = request.target.parameter("lease")) {
      KVHOST_TRY_ASSIGN(value.lifetime.lease, parse_lease_id(*lease));
    }
    return value;
  }
  for (const char* const name : {"ttl", "lease", "keep_ttl"}) {
    if (!request.target.parameter(name)) continue;
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the parameter \"" + std::string(name) +
                      "\" requires Content-Type: application/octet-stream; in a JSON body, use the "
                      "member \"" +
                      name + "\"");
  }
  json = JsonBody::parse(request.body());
  if (!json) {
    return Status(
        json.error().code(),
        json.error().message() +
            "; to send the raw value as the body, use Content-Type: application/octet-stream");
  }
  KVHOST_TRY(JsonBody::check_members(json->root(), "",
                                     {"value", "value_base64", "ttl", "lease", "keep_ttl"}));
  KVHOST_TRY_ASSIGN(const auto bytes, json->required_bytes(json->root(), "", "value"));
  KVHOST_TRY_ASSIGN(const Lifetime lifetime, read_lifetime(json->root(), ""));
  return Value{bytes, lifetime};
}

Response entry_as_json(const std::string& key, const OwnedEntry& entry) {
  Response response;
  std::string& body = response.body;
  body.reserve(key.size() + entry.value.size() + 64);
  body += '{';
  append_bytes_member(body, "key", key);
  body += ',';
  append_bytes_member(body, "value", entry.value);
  body += ",\"version\":" + std::to_string(entry.version);
  if (entry.ttl_ms != 0) {
    body += ",\"ttl\":";
    append_seconds(body, entry.ttl_ms);
  }
  body += '}';
  return response;
}

Response entry_as_bytes(OwnedEntry& entry) {
  Response response;
  response.content_type = kOctetStream;
  response.body = std::move(entry.value);
  // A value that a browser rendered or ran would have the console's origin and its login.
  response.add("X-Content-Type-Options", "nosniff");
  response.add("Content-Security-Policy", "sandbox");
  response.add("Content-Disposition", "attachment");
  if (entry.ttl_ms != 0) {
    std::string seconds;
    append_seconds(seconds, entry.ttl_ms);
    response.add("Kvhost-Ttl", std::move(seconds));
  }
  return response;
}

}  // namespace

void put_key(const ExchangePtr& exchange) {
  Result<JsonBody> json(Status(StatusCode::INVALID_ARGUMENT, "not parsed"));
  const auto value = value_of(exchange->request(), exchange->route()->is_raw(), json);
  if (!value) return exchange->fail(value.error());
  WriteRequest write;
  const Status added = add_put(write, exchange->key(), value->bytes, value->lifetime);
  if (!added.is_ok()) return exchange->fail(added);
  write_conditionally(
      exchange, std::move(write), [](const ExchangePtr& done, const WriteReply& reply) {
        done->respond(written(key_and_version(done->key(), reply.version) + '}', reply.version));
      });
}

void get_key(const ExchangePtr& exchange) {
  if (exchange->request().target.parameter("wait")) {
    if (!exchange->call().at) return wait_for_key(exchange);
    return exchange->fail({StatusCode::INVALID_ARGUMENT,
                           R"(the parameters "wait" and "at" cannot be used together)"});
  }
  store_read(exchange, exchange->key(),
             [](const ExchangePtr& done, Status status, OwnedEntry entry) {
               status.is_ok() ? respond_with_entry(*done, std::move(entry)) : done->fail(status);
             });
}

void respond_with_entry(Exchange& exchange, OwnedEntry entry) {
  if (!entry.found) return exchange.fail(no_such_key());
  const uint64_t version = entry.version;
  if (!is_required_version(exchange.request(), version)) {
    return exchange.fail(
        {StatusCode::CONDITION_FAILED,
         "the key's version does not match If-Match" + weak_tag_advice(exchange.request())},
        {0, boost::json::object{{"version", version}}});
  }
  const bool is_raw = exchange.route()->is_raw();
  Response response;
  if (is_known_version(exchange.request(), version)) {
    response.status = 304;
  } else if (is_raw || accepted_type(exchange.request(), {kOctetStream, kJson}) == kOctetStream) {
    response = entry_as_bytes(entry);
  } else {
    response = entry_as_json(exchange.key(), entry);
  }
  response.add("ETag", entity_tag(version));
  if (!is_raw) response.add("Vary", "Accept");
  exchange.respond(std::move(response));
}

void delete_key(const ExchangePtr& exchange) {
  WriteRequest write;
  write.erase(exchange->key(), KVH_OP_WANT_EXISTED);
  write_conditionally(
      exchange, std::move(write), [](const ExchangePtr& done, const WriteReply& reply) {
        if (reply.items.empty() || reply.items[0].existed == 0) return done->fail(no_such_key());
        std::string body = "{";
        append_bytes_member(body, "key", done->key());
        body += ",\"deleted\":true,\"version\":" + std::to_string(reply.version) + '}';
        done->respond(written(std::move(body), reply.version));
      });
}

void increment_key(const ExchangePtr& exchange) {
  int64_t by = 1;
  if (!exchange->request().body().empty()) {
    const auto json = JsonBody::parse(exchange->request().body());
    if (!json) return exchange->fail(json.error());
    const Status known = JsonBody::check_members(json->root(), "", {"by"});
    if (!known.is_ok()) return exchange->fail(known);
    const auto given = JsonBody::integer(json->root(), "", "by");
    if (!given) return exchange->fail(given.error());
    by = given->value_or(1);
  }
  WriteRequest write;
  write.increment(exchange->key(), by);
  write_conditionally(exchange, std::move(write),
                      [](const ExchangePtr& done, const WriteReply& reply) {
                        const int64_t sum = reply.items.empty() ? 0 : reply.items[0].number;
                        std::string body = "{";
                        append_bytes_member(body, "key", done->key());
                        body += ",\"value\":" + std::to_string(sum);
                        body += ",\"version\":" + std::to_string(reply.version) + '}';
                        done->respond(written(std::move(body), reply.version));
                      });
}

}  // namespace kvhost::http
