#include "api/admission.hpp"

#include <algorithm>
#include <charconv>
#include <tuple>

#include "api/routes.hpp"
#include "kvhost/utf8.hpp"
#include "text/header_list.hpp"

namespace kvhost::http {
namespace {

// Of "name:8080" or "[::1]:8080".
std::string_view without_port(std::string_view host) {
  const std::size_t colon = host.rfind(':');
  if (colon == std::string_view::npos || host.find(']', colon) != std::string_view::npos) {
    return host;
  }
  return host.substr(0, colon);
}

// A page whose own name was made to lead to this node is of the node's site for the browser: it may
// write, and read the answers. Only the name under which it asks gives it away.
bool is_for_another_host(const Request& head, const std::vector<std::string>& allowed) {
  const std::string_view host = without_port(head.header("Host"));
  return !allowed.empty() && std::none_of(allowed.begin(), allowed.end(), [&](const auto& name) {
    return equals_ignoring_case(name, host);
  });
}

// A page of another site may have somebody's browser send requests to this node. It never sees the
// answers, but writes would be carried out. Browsers say where a request comes from; other clients
// say nothing.
bool is_from_another_site(const Request& head) {
  if (head.is_safe()) return false;
  const std::string_view site = head.header("Sec-Fetch-Site");
  if (!site.empty()) return site != "same-origin" && site != "none";
  std::string_view origin = head.header("Origin");
  if (origin.empty()) return false;
  const std::size_t host_at = origin.find("://");
  if (host_at == std::string_view::npos) return true;
  origin.remove_prefix(host_at + 3);
  // A proxy may ask under another name; what it was asked for stands in a header that no page sets.
  return !equals_ignoring_case(origin, head.header("Host")) &&
         !equals_ignoring_case(origin, head.header("X-Forwarded-Host"));
}

uint64_t body_limit(const Route& route, const Request& head, const Limits& limits) {
  switch (route.body) {
    case BodyKind::kValue:
      return has_content_type(head, kOctetStream) ? limits.raw_body() : limits.put_body();
    case BodyKind::kRaw:
      return limits.raw_body();
    case BodyKind::kBatch:
      return limits.batch_body();
    case BodyKind::kNone:
    case BodyKind::kSmallJson:
      break;
  }
  return Limits::small_body();
}

Response not_found(const Target& target) {
  std::string path = target.path.substr(0, 200);
  if (!is_utf8(path)) path = "the path";
  const bool root = target.path == "/";
  return problem({StatusCode::UNKNOWN_ROUTE,
                  root ? "/ is not a route; use /v1/kv/ for the empty key"
                       : path + " is not a route; use /v1/kv/… for keys that begin with v1/"});
}

// Only a browser is sent on from "/". Other clients have probably lost their key.
std::optional<Response> redirect_to_console(const Request& head, std::string_view path) {
  const bool is_browser = head.header_list("Accept").find("text/html") != std::string::npos;
  if (!head.is_safe() || (path != "/v1/console" && (path != "/" || !is_browser)))
    return std::nullopt;
  Response response;
  response.status = 302;
  response.content_type = {};
  response.add("Location", "/v1/console/");
  return response;
}

Status check_parameters(const Target& target, const Route& route) {
  for (const auto& [name, value] : target.query) {
    const bool known = std::any_of(
        route.parameters.begin(), route.parameters.end(),
        [&name = name](const Parameter& row) { return row.in == "query" && row.name == name; });
    if (known) continue;
    std::string text = "unknown parameter \"" + name + "\"; this route accepts";
    std::string_view separator = " ";
    for (const auto& row : route.parameters) {
      if (row.in != "query") continue;
      text.append(separator).append(row.name);
      separator = ", ";
    }
    return {StatusCode::INVALID_ARGUMENT, separator == " " ? text + " no parameters" : text};
  }
  return {};
}

// Refuses headers that change what a write means, where ignoring them would store something other
// than the client asked for.
std::optional<Response> refuse_ignored_headers(const Request& head, const Route& route) {
  if (head.is_safe()) return std::nullopt;
  if (head.has_header("Content-Range")) {
    return problem({StatusCode::INVALID_ARGUMENT,
                    "Content-Range is not supported, because a write replaces the whole value"});
  }
  const std::string codings = head.header_list("Content-Encoding");
  for (const std::string_view coding : list_items(codings)) {
    if (equals_ignoring_case(coding, "identity")) continue;
    ProblemExtras extras;
    extras.http_status = 415;
    Response refusal =
        problem({StatusCode::NOT_SUPPORTED,
                 "Content-Encoding is not supported; send the body without compression"},
                extras);
    refusal.add("Accept-Encoding", "identity");
    return refusal;
  }
  for (const std::string_view name : {"If-Match", "If-None-Match"}) {
    const bool is_evaluated = std::any_of(route.parameters.begin(), route.parameters.end(),
                                          [&](const Parameter& row) { return row.name == name; });
    if (is_evaluated || !head.has_header(name)) continue;
    return problem({StatusCode::INVALID_ARGUMENT,
                    "this route does not support " + std::string(name) +
                        "; for a conditional write, use POST /v1/batch with \"if\" in the body"});
  }
  return std::nullopt;
}

// How well an Accept header likes a media type (RFC 9110, 12.5.1).
struct Preference {
  double quality = 0;
  int precision = 0;  // 1 for */*, 2 for type/*, 3 for the type itself
  std::ptrdiff_t earliness = 0;
};

Preference preference_for(std::string_view type, const std::vector<std::string_view>& ranges) {
  Preference found;
  const std::string family = std::string(type.substr(0, type.find('/'))) + "/*";
  for (auto range = ranges.begin(); range != ranges.end(); ++range) {
    const auto parts = list_items(*range, ';');
    if (parts.empty()) continue;
    const int precision = equals_ignoring_case(parts[0], type)     ? 3
                          : equals_ignoring_case(parts[0], family) ? 2
                          : parts[0] == "*/*"                      ? 1
                                                                   : 0;
    if (precision <= found.precision) continue;
    found = {1, precision, ranges.end() - range};
    for (const std::string_view part : parts) {
      if (!equals_ignoring_case(part.substr(0, 2), "q=")) continue;
      std::from_chars(part.data() + 2, part.data() + part.size(), found.quality);
    }
  }
  return found;
}

}  // namespace

bool has_content_type(const Request& request, std::string_view type) {
  const std::string_view given = request.header("Content-Type");
  return equals_ignoring_case(trimmed(given.substr(0, given.find(';'))), type);
}

std::optional<std::string_view> accepted_type(const Request& request,
                                              std::initializer_list<std::string_view> offered) {
  const std::string accept = request.header_list("Accept");
  for (const std::string_view type : offered) {
    if (accept == type) return type;
  }
  const auto ranges = list_items(accept);
  std::optional<std::string_view> best;
  Preference liked;
  for (const std::string_view type : offered) {
    const Preference one = preference_for(type, ranges);
    if (one.quality > 0 && std::tie(one.quality, one.precision, one.earliness) >=
                               std::tie(liked.quality, liked.precision, liked.earliness)) {
      best = type;
      liked = one;
    }
  }
  return best;
}

Admission admit(const Request& head, const Limits& limits) {
  Admission admission;
  auto target = Target::parse(head.raw_target());
  if (!target) {
    admission.refusal = problem(target.error());
    return admission;
  }
  admission.target = std::move(*target);
  RouteMatch match = match_route(head.method(), admission.target.path);
  if (match.route == nullptr) {
    if (match.allow.empty()) {
      admission.refusal = redirect_to_console(head, admission.target.path);
      if (!admission.refusal) admission.refusal = not_found(admission.target);
    } else {
      admission.refusal = problem(
          {StatusCode::METHOD_NOT_ALLOWED, "this path supports only the methods " + match.allow});
      admission.refusal->add("Allow", match.allow);
    }
    return admission;
  }
  admission.route = match.route;
  admission.capture = std::move(match.capture);
  admission.max_body_bytes = body_limit(*match.route, head, limits);
  if (is_for_another_host(head, limits.allowed_hosts)) {
    admission.refusal = problem(
        {StatusCode::FORBIDDEN, "the request's Host header is not in this node's allowed_hosts"});
  } else if (is_from_another_site(head)) {
    admission.refusal =
        problem({StatusCode::FORBIDDEN,
                 "cross-site requests from a browser are not allowed; nothing was executed"});
  } else if (head.has_header("Expect") &&
             !equals_ignoring_case(head.header("Expect"), "100-continue")) {
    ProblemExtras extras;
    extras.http_status = 417;
    admission.refusal = problem(
        {StatusCode::NOT_SUPPORTED, "the Expect header supports only 100-continue"}, extras);
  } else if (const Status status = check_parameters(admission.target, *match.route);
             !status.is_ok()) {
    admission.refusal = problem(status);
  } else {
    admission.refusal = refuse_ignored_headers(head, *match.route);
  }
  return admission;
}

}  // namespace kvhost::http
