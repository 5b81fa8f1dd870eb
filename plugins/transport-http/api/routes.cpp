#include "api/routes.hpp"

#include <algorithm>
#include <array>
#include <vector>

#include "api/handlers.hpp"

namespace kvhost::http {
namespace {

constexpr Parameter kConsistency{
    "consistency", "query", "string",
    "local, leader or linearizable (default: the strongest level available)"};
constexpr Parameter kAt{
    "at", "query", "string",
    "read the past state at this version, or at this RFC 3339 time with a zone"};
constexpr Parameter kTimeout{"Request-Timeout", "header", "number",
                             "the request's timeout in seconds"};
constexpr Parameter kIdempotency{
    "Idempotency-Key", "header", "string",
    "retries with the same idempotency key are applied only once; at most 128 bytes"};
constexpr Parameter kIfMatch{
    "If-Match", "header", "string",
    "quoted versions, one of which the key must have, or * for any version"};
constexpr Parameter kIfNoneMatch{
    "If-None-Match", "header", "string",
    "* requires that the key does not exist, and quoted versions that it has none of them"};
constexpr Parameter kTtl{"ttl", "query", "number",
                         "the TTL in seconds, for an application/octet-stream body"};

constexpr Parameter kLease{"lease", "query", "integer",
                           "the lease of the key, for an application/octet-stream body"};
constexpr Parameter kKeepTtl{"keep_ttl", "query", "boolean",
                             "keep the key's expiry time, for an application/octet-stream body"};

constexpr std::array kLeaseOfParameters = {Parameter{"key", "query", "string", "the key"},
                                           kConsistency, kTimeout};
constexpr std::array kLeaseParameters = {
    Parameter{"keys", "query", "boolean", "also list the lease's keys"}, kConsistency, kTimeout};
constexpr std::array kPutParameters = {kTtl,     kLease,       kIfMatch, kIfNoneMatch,
                                       kTimeout, kIdempotency, kKeepTtl};
constexpr std::array kGetParameters = {
    Parameter{"If-None-Match", "header", "string",
              "a previously returned ETag; the response is 304 if it is still current"},
    Parameter{"wait", "query", "string",
              "how long to wait for the key to differ from If-None-Match, such as 30s"},
    kAt, kConsistency, kTimeout};
constexpr std::array kWriteParameters = {kIfMatch, kIfNoneMatch, kTimeout, kIdempotency};
constexpr std::array kBatchParameters = {kTimeout, kIdempotency};
constexpr Parameter kPrefix{"prefix", "query", "string", "only keys with this prefix"};
constexpr Parameter kStart{"start", "query", "string", "the start of the range (inclusive)"};
constexpr Parameter kEnd{"end", "query", "string", "the end of the range (exclusive)"};
constexpr std::array kCountParameters = {
    kPrefix, kStart, kEnd, kAt, kTimeout,
    Parameter{"bytes", "query", "boolean", "add the size of the keys and values; not with at"}};
constexpr std::array kWatchParameters = {
    kPrefix,
    kStart,
    kEnd,
    Parameter{"from", "query", "integer",
              "send the changes after this version (default: the newest)"},
    Parameter{"previous", "query", "boolean", "add the entry that each change replaced"},
    Parameter{"Last-Event-ID", "header", "integer", "overrides from"}};
constexpr std::array kRangeParameters = {
    kPrefix,
    kStart,
    kEnd,
    Parameter{"limit", "query", "integer",
              "the number of rows per page, 1 to 10000 (default: 100)"},
    Parameter{"cursor", "query", "string", "the next_cursor value from the previous page"},
    Parameter{"reverse", "query", "boolean", "list in descending order"},
    Parameter{"keys_only", "query", "boolean", "omit the values"},
    kAt,
    kConsistency,
    kTimeout};
constexpr std::array kReadyParameters = {
    Parameter{"verbose", "query", "boolean", "list the reasons why the node is not ready"},
    Parameter{"for", "query", "string",
              "writes (the default), or reads, which a full disk allows"}};
constexpr std::array kCommandParameters = {kTimeout};

constexpr auto kRoutes = std::to_array<Route>({
    {"GET",
     "/v1/health",
     "getHealth",
     "Whether the process is alive; 503 if a plugin hangs and the node should be restarted",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Health"},
    {"GET", "/v1/ready", "getReadiness", "Whether the node can serve requests; 503 if it cannot",
     show_ready, BodyKind::kNone, false, kReadyParameters, "", "Ready"},
    {"GET",
     "/v1/status",
     "getStatus",
     "The status of the engine, LSM tree, plugins and replication",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/stats",
     "getStats",
     "The engine's statistics",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/activity",
     "getActivity",
     "The busiest clients, keys and prefixes of the last minute",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/slow",
     "getSlow",
     "The latest slow requests",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/lsm",
     "getLsm",
     "The LSM tree, level by level",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/plugins",
     "getPlugins",
     "The loaded plugins",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/shards",
     "getShards",
     "The shards of the cluster, with their slots and nodes",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/findings",
     "getFindings",
     "The node's problems and their remedies",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/rates",
     "getRates",
     "The rates and latencies of the last five minutes",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/whoami",
     "getWhoami",
     "The user who is logged in, with rights and grants",
     show_section,
     BodyKind::kNone,
     false,
     {},
     "",
     "Section"},
    {"GET",
     "/v1/openapi.json",
     "getOpenApi",
     "This OpenAPI description",
     show_openapi,
     BodyKind::kNone,
     false,
     {},
     "",
     ""},
    {"GET",
     "/v1/console/{file}",
     "getConsoleFile",
     "A file of the web console",
     show_console_file,
     BodyKind::kNone,
     false,
     {},
     "",
     ""},
    {"POST", "/v1/admin/{command}", "runCommand",
     "Runs an admin command such as flush, compact, resume or sync", run_command,
     BodyKind::kSmallJson, true, kCommandParameters, "Section", "Section"},
    {"POST", "/v1/batch", "applyBatch", "Checks conditions and applies operations atomically",
     apply_batch, BodyKind::kBatch, true, kBatchParameters, "Batch", "BatchResult"},
    {"GET", "/v1/kv", "listKeys",
     "Lists a range in key order; with application/x-ndjson, streams the whole range", read_range,
     BodyKind::kNone, true, kRangeParameters, "", "Page"},
    {"GET", "/v1/count", "countKeys", "Counts the keys of a range; a large range is estimated",
     count_range, BodyKind::kNone, true, kCountParameters, "", "Count"},
    {"GET", "/v1/watch", "watchKeys", "Streams the changes of a range", watch_range,
     BodyKind::kNone, true, kWatchParameters, "", "Event"},
    {"POST", "/v1/leases", "grantLease", "Creates a lease", grant_lease, BodyKind::kSmallJson, true,
     kCommandParameters, "Grant", "Lease"},
    {"GET", "/v1/leases", "listLeases", "Lists the leases", list_leases, BodyKind::kNone, true,
     kCommandParameters, "", "Leases"},
    {"POST", "/v1/leases/{id}/renew", "renewLease", "Gives a lease its whole TTL again",
     renew_lease, BodyKind::kNone, true, kCommandParameters, "", "Lease"},
    {"GET", "/v1/leases/{id}", "getLease", "Describes a lease", describe_lease, BodyKind::kNone,
     true, kLeaseParameters, "", "Lease"},
    {"DELETE", "/v1/leases/{id}", "revokeLease", "Ends a lease and deletes its keys", revoke_lease,
     BodyKind::kNone, true, kCommandParameters, "", "Lease"},
    {"GET", "/v1/lease-of", "getLeaseOfKey", "Finds the lease of a key", find_lease_of_key,
     BodyKind::kNone, true, kLeaseOfParameters, "", "LeaseOf"},
    {"POST", "/v1/kv/{key}/incr", "incrementKey", "Increments a decimal integer", increment_key,
     BodyKind::kSmallJson, true, kWriteParameters, "Increment", "Number"},
    {"GET", "/v1/kv/{key}", "getKey",
     "Reads any key, including the empty key and keys that begin with v1/", get_key,
     BodyKind::kNone, true, kGetParameters, "", "Entry"},
    {"PUT", "/v1/kv/{key}", "putKey", "Writes any key", put_key, BodyKind::kValue, true,
     kPutParameters, "Value", "Written"},
    {"DELETE", "/v1/kv/{key}", "deleteKey", "Deletes any key", delete_key, BodyKind::kNone, true,
     kWriteParameters, "", "Deleted"},
    {"GET", "/v1/raw/{key}", "getRawKey", "Reads a value as plain bytes", get_key, BodyKind::kNone,
     true, kGetParameters, "", ""},
    {"PUT", "/v1/raw/{key}", "putRawKey", "Writes the body as the value, whatever its Content-Type",
     put_key, BodyKind::kRaw, true, kPutParameters, "", "Written"},
    {"DELETE", "/v1/raw/{key}", "deleteRawKey", "Deletes a key", delete_key, BodyKind::kNone, true,
     kWriteParameters, "", "Deleted"},
    {"GET", "/{key}", "getKeyByShortPath", "Reads a key", get_key, BodyKind::kNone, true,
     kGetParameters, "", "Entry"},
    {"PUT", "/{key}", "putKeyByShortPath",
     "Writes a key, which does not expire unless ttl is given", put_key, BodyKind::kValue, true,
     kPutParameters, "Value", "Written"},
    {"DELETE", "/{key}", "deleteKeyByShortPath", "Deletes a key", delete_key, BodyKind::kNone, true,
     kWriteParameters, "", "Deleted"},
});

constexpr std::string_view kReserved = "/v1/";

struct Captured {
  bool matches = false;
  std::string_view text;
};

Captured match_pattern(std::string_view pattern, std::string_view path) {
  const auto open = pattern.find('{');
  if (open == std::string_view::npos) return {pattern == path, {}};
  const std::string_view before = pattern.substr(0, open);
  const std::string_view after = pattern.substr(pattern.find('}') + 1);
  if (path.size() < before.size() + after.size() || path.substr(0, before.size()) != before ||
      path.substr(path.size() - after.size()) != after) {
    return {};
  }
  const bool top = before == "/";
  // The empty key and keys that begin with "v1/" are reached through /v1/kv/ alone.
  if (top && (path == "/" || path.substr(0, kReserved.size()) == kReserved)) return {};
  return {true, path.substr(before.size(), path.size() - before.size() - after.size())};
}

void allow(std::vector<std::string_view>& methods, std::string_view method) {
  if (std::find(methods.begin(), methods.end(), method) == methods.end()) methods.push_back(method);
  if (method == "GET") allow(methods, "HEAD");
}

}  // namespace

std::span<const Route> routes() { return kRoutes; }

RouteMatch match_route(std::string_view method, std::string_view path) {
  if (method == "HEAD") method = "GET";
  RouteMatch match;
  for (const Route& route : kRoutes) {
    if (route.method != method) continue;
    const Captured captured = match_pattern(route.pattern, path);
    if (!captured.matches) continue;
    match.route = &route;
    match.capture = captured.text;
    return match;
  }
  std::vector<std::string_view> allowed;
  for (const Route& route : kRoutes) {
    if (match_pattern(route.pattern, path).matches) allow(allowed, route.method);
  }
  for (const auto name : allowed)
    match.allow += (match.allow.empty() ? "" : ", ") + std::string(name);
  return match;
}

}  // namespace kvhost::http
