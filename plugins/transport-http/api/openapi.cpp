#include "api/openapi.hpp"

#include <boost/json.hpp>
#include <cctype>
#include <string_view>

#include "api/routes.hpp"

namespace kvhost::http {
namespace {

namespace json = boost::json;

// What the bodies look like. In every object a member NAME that holds bytes may instead be
// NAME_base64.
constexpr std::string_view kSchemas = R"({
"Value":{"type":"object","additionalProperties":false,"properties":{
  "value":{"type":"string"},"value_base64":{"type":"string","contentEncoding":"base64"},
  "ttl":{"type":"number","exclusiveMinimum":0,"maximum":10000000000},"lease":{"type":"integer"},
  "keep_ttl":{"type":"boolean"}}},
"LeaseOf":{"type":"object","required":["lease"],"properties":{"lease":{"type":["integer","null"]}}},
"Grant":{"type":"object","additionalProperties":false,"required":["ttl"],"properties":{
  "ttl":{"type":"number","minimum":1},"id":{"type":"integer"}}},
"Lease":{"type":"object","required":["id","ttl","remaining"],"properties":{
  "id":{"type":"integer"},"ttl":{"type":"number"},"remaining":{"type":"number"},
  "keys":{"type":"array","items":{"type":"object","properties":{
    "key":{"type":"string"},"key_base64":{"type":"string"},"space":{"type":"integer"}}}}}},
"Leases":{"type":"object","required":["leases"],"properties":{
  "leases":{"type":"array","items":{"$ref":"#/components/schemas/Lease"}}}},
"Written":{"type":"object","required":["version"],"properties":{
  "key":{"type":"string"},"key_base64":{"type":"string"},"version":{"type":"integer"}}},
"Deleted":{"type":"object","required":["deleted","version"],"properties":{
  "key":{"type":"string"},"key_base64":{"type":"string"},"deleted":{"const":true},
  "version":{"type":"integer"}}},
"Entry":{"type":"object","required":["version"],"properties":{
  "key":{"type":"string"},"key_base64":{"type":"string"},"value":{"type":"string"},
  "value_base64":{"type":"string"},"version":{"type":"integer"},
  "ttl":{"type":"number","description":"seconds left; absent when the key does not expire"}}},
"Page":{"type":"object","required":["items"],"properties":{
  "items":{"type":"array","items":{"$ref":"#/components/schemas/Entry"}},
  "version":{"type":"integer","description":"of the state that was read; watch from it"},
  "shard":{"type":"string","description":"on a sharded node: the only shard that was read"},
  "next_cursor":{"type":"string","description":"absent on the last page"}}},
"Count":{"type":"object","required":["keys","keys_with_ttl","exact"],"properties":{
  "keys":{"type":"integer"},"keys_with_ttl":{"type":"integer"},"exact":{"type":"boolean"},
  "bytes":{"type":"integer"},"shard":{"type":"string"}}},
"Event":{"type":"object","required":["type"],"properties":{
  "type":{"enum":["put","delete","delete_range","progress","error"]},
  "key":{"type":"string"},"key_base64":{"type":"string"},"value":{"type":"string"},
  "value_base64":{"type":"string"},"end":{"type":"string"},"end_base64":{"type":"string"},
  "version":{"type":"integer"},"expires_at_ms":{"type":"integer"},
  "time_ms":{"type":"integer"},"previous":{"type":"object","required":["version"],"properties":{
    "value":{"type":"string"},"value_base64":{"type":"string"},"version":{"type":"integer"},
    "expires_at_ms":{"type":"integer"}}},
  "more":{"const":true,"description":"another event of the same batch follows"},
  "error":{"$ref":"#/components/schemas/Problem"}}},
"Increment":{"type":"object","additionalProperties":false,"properties":{
  "by":{"type":"integer","default":1}}},
"Number":{"type":"object","required":["value","version"],"properties":{
  "key":{"type":"string"},"key_base64":{"type":"string"},"value":{"type":"integer"},
  "version":{"type":"integer"}}},
"Batch":{"type":"object","additionalProperties":false,"properties":{
  "if":{"type":"array","items":{"type":"object","properties":{
    "key":{"type":"string"},"key_base64":{"type":"string"},"version":{"type":"integer"},
    "absent":{"type":"boolean"},"value":{"type":"string"},"value_base64":{"type":"string"}}}},
  "ops":{"type":"array","items":{"type":"object","required":["op"],"properties":{
    "op":{"enum":["put","delete","delete_range","incr","expire"]},"key":{"type":"string"},
    "value":{"type":"string"},"ttl":{"type":"number"},"lease":{"type":"integer"},
    "keep_ttl":{"type":"boolean"},"start":{"type":"string"},
    "end":{"type":"string"},"key_base64":{"type":"string"},"value_base64":{"type":"string"},
    "start_base64":{"type":"string"},"end_base64":{"type":"string"},"by":{"type":"integer"}}}}}},
"BatchResult":{"type":"object","required":["version","results"],"properties":{
  "version":{"type":"integer"},
  "results":{"type":"array","items":{"type":"object","properties":{
    "version":{"type":"integer"},"value":{"type":"integer"},"deleted":{"type":"boolean"},
    "existed":{"type":"boolean"}}}}}},
"Health":{"type":"object"},
"Ready":{"type":"object","required":["ready"],"properties":{"ready":{"type":"boolean"}}},
"Section":{"type":"object","additionalProperties":true},
"Problem":{"type":"object","required":["title","status","code","detail","remedy"],"properties":{
  "type":{"type":"string"},"title":{"type":"string"},"status":{"type":"integer"},
  "code":{"type":"string"},"detail":{"type":"string"},"remedy":{"type":"string"},
  "details":{"type":"object","additionalProperties":{"type":"string"}},
  "version":{"type":"integer","description":"with 412: the key's version, 0 = absent"},
  "oldest_version":{"type":"integer","description":"with 410: the oldest valid value of from"},
  "failed":{"type":"array","items":{"type":"object","properties":{
    "index":{"type":"integer"},"version":{"type":"integer"}}}}}}
})";

json::string_view text(std::string_view view) { return {view.data(), view.size()}; }

json::object content_of(std::string_view type, std::string_view schema) {
  json::object media;
  media["schema"] = json::object{{"$ref", "#/components/schemas/" + std::string(schema)}};
  return {{text(type), std::move(media)}};
}

json::array parameters_of(const Route& route) {
  json::array list;
  const auto open = route.pattern.find('{');
  if (open != std::string_view::npos) {
    const auto name = route.pattern.substr(open + 1, route.pattern.find('}') - open - 1);
    list.push_back(json::object{{"name", text(name)},
                                {"in", "path"},
                                {"required", true},
                                {"schema", json::object{{"type", "string"}}}});
  }
  for (const Parameter& row : route.parameters) {
    list.push_back(json::object{{"name", text(row.name)},
                                {"in", text(row.in)},
                                {"required", false},
                                {"description", text(row.doc)},
                                {"schema", json::object{{"type", text(row.type)}}}});
  }
  return list;
}

json::object error_responses(const Route& route) {
  json::object responses;
  const auto add = [&](bool applies, const char* status, const char* description) {
    if (!applies) return;
    responses[status] =
        json::object{{"description", description},
                     {"content", content_of("application/problem+json", "Problem")}};
  };
  const bool writes = route.method != "GET";
  const bool has_key = route.pattern.find("{key}") != std::string_view::npos;
  add(true, "400", "The request is not valid.");
  add(!route.is_public(), "401", "The credentials are missing or wrong.");
  add(true, "403", "The client may not make this request.");
  add(route.pattern.ends_with('}') || route.pattern.ends_with("/renew") ||
          route.body == BodyKind::kBatch,
      "404", "The key, lease, command or file does not exist.");
  add(route.uses_store && !writes, "410",
      "The history no longer reaches back to the version or time.");
  add(has_key || route.body == BodyKind::kBatch, "412", "A condition was not met.");
  add(route.body != BodyKind::kNone, "413", "The request is too large.");
  add(route.uses_store, "429", "The node is overloaded. Nothing was executed.");
  add(route.uses_store, "503", "The node cannot serve the request now. Nothing was executed.");
  add(route.uses_store, "504", "The deadline passed. A write may have been applied.");
  add(writes, "507", "The disk is full. Nothing was executed.");
  add(true, "default", "An error. Its code is one of kvhost's status codes.");
  if (has_key && !writes)
    responses["304"] = json::object{{"description", "The ETag is still current."}};
  if (route.response_schema == "Ready") {
    responses["503"] = json::object{{"description", "The node is not ready."},
                                    {"content", content_of("application/json", "Ready")}};
  }
  return responses;
}

json::object operation_of(const Route& route) {
  json::object operation;
  operation["operationId"] = text(route.operation_id);
  operation["summary"] = text(route.summary);
  operation["parameters"] = parameters_of(route);
  if (!route.request_schema.empty()) {
    json::object content = content_of("application/json", route.request_schema);
    if (route.body == BodyKind::kValue) content["application/octet-stream"] = json::object();
    operation["requestBody"] = json::object{{"required", route.body != BodyKind::kSmallJson},
                                            {"content", std::move(content)}};
  }
  const json::object bytes{
      {"application/octet-stream",
       json::object{{"schema", json::object{{"type", "string"}, {"format", "binary"}}}}}};
  if (route.body == BodyKind::kRaw) {
    operation["requestBody"] = json::object{{"required", true}, {"content", bytes}};
  }
  if (route.is_public()) operation["security"] = json::array();
  json::object done{{"description", "Done."}};
  if (!route.response_schema.empty()) {
    json::object content = content_of("application/json", route.response_schema);
    if (route.response_schema == "Entry") content["application/octet-stream"] = json::object();
    if (route.response_schema == "Page") content["application/x-ndjson"] = json::object();
    if (route.response_schema == "Event") {
      content = content_of("application/x-ndjson", "Event");
      content["text/event-stream"] = json::object();
    }
    done["content"] = std::move(content);
  }
  if (route.is_raw() && route.method == "GET") done["content"] = bytes;
  if (route.pattern == "/v1/openapi.json")
    done["content"] = content_of("application/json", "Section");
  json::object responses = error_responses(route);
  responses["200"] = std::move(done);
  operation["responses"] = std::move(responses);
  return operation;
}

std::string build() {
  json::object paths;
  for (const Route& route : routes()) {
    std::string method(route.method);
    for (char& c : method) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    auto& path = paths[text(route.pattern)];
    if (!path.is_object()) path = json::object();
    path.get_object()[method] = operation_of(route);
  }
  json::object document;
  document["openapi"] = "3.1.0";
  document["info"] = json::object{{"title", "kvhost"}, {"version", "1"}};
  document["paths"] = std::move(paths);
  // The empty requirement stands for a node without authentication.
  document["security"] = json::parse(R"([{}, {"bearer": []}, {"basic": []}])");
  document["components"] = json::object{
      {"schemas", json::parse(text(kSchemas))},
      {"securitySchemes", json::parse(R"({"bearer": {"type": "http", "scheme": "bearer"},
                                          "basic": {"type": "http", "scheme": "basic"}})")}};
  return json::serialize(document);
}

}  // namespace

const std::string& openapi_json() {
  static const std::string document = build();
  return document;
}

}  // namespace kvhost::http
