#include "message/response.hpp"

#include <boost/beast/http/status.hpp>

#include "kvhost/retry_after.hpp"
#include "kvhost/utf8.hpp"

namespace kvhost::http {
namespace {

void append_header(std::string& out, std::string_view name, std::string_view value) {
  out += name;
  out += ": ";
  out += value;
  out += "\r\n";
}

std::string_view valid_text(std::string_view text) {
  return is_utf8(text) ? text : "(invalid UTF-8)";
}

}  // namespace

std::string head_text(const Response& response, const Framing& framing) {
  const auto reason =
      boost::beast::http::obsolete_reason(static_cast<boost::beast::http::status>(response.status));
  std::string out;
  out.reserve(512);
  out += "HTTP/1.1 ";
  out += std::to_string(response.status);
  out += ' ';
  out.append(reason.data(), reason.size());
  // Not no-cache: a revalidated copy would have an outdated TTL, because the ETag is the version.
  out += "\r\nServer: kvhost\r\nCache-Control: no-store\r\n";
  if (framing.forbids_embedding) out += "Cross-Origin-Resource-Policy: same-origin\r\n";
  if (!framing.date.empty()) append_header(out, "Date", framing.date);
  // 304 is about the answer that the client has: what describes a body would describe that one.
  const bool has_body = response.status != 304;
  if (has_body && !response.content_type.empty()) {
    append_header(out, "Content-Type", response.content_type);
  }
  if (!has_body) {
    // Its head is all of it.
  } else if (!response.streamed) {
    append_header(out, "Content-Length", std::to_string(response.body.size()));
  } else if (!framing.http_1_0) {
    append_header(out, "Transfer-Encoding", "chunked");
  }
  for (const auto& [name, value] : response.headers) append_header(out, name, value);
  if (!framing.request_id.empty()) append_header(out, "X-Request-Id", framing.request_id);
  if (!framing.keep_alive) {
    append_header(out, "Connection", "close");
  } else if (framing.http_1_0) {
    append_header(out, "Connection", "keep-alive");
  }
  out += "\r\n";
  return out;
}

Response problem(const Status& status, const ProblemExtras& extras) {
  const StatusInfo& info = status.info();
  Response response;
  response.status = extras.http_status != 0 ? extras.http_status : info.http_status;
  response.content_type = kProblemJson;
  const std::string_view title =
      status.reason() == KVH_REASON_FILTERED ? "A filter has refused the write." : info.meaning;
  boost::json::object body{{"type", "about:blank"},
                           {"title", title},
                           {"status", response.status},
                           {"code", info.name},
                           {"detail", valid_text(status.message())},
                           {"remedy", valid_text(status.remedy())}};
  boost::json::object details;
  for (const auto& [name, value] : status.details()) {
    if (is_utf8(name) && is_utf8(value)) details[name] = value;
  }
  if (!details.empty()) body["details"] = std::move(details);
  body.insert(extras.members.begin(), extras.members.end());
  response.body = boost::json::serialize(body);
  if (response.status == 503 || response.status == 429) {
    response.add("Retry-After", retry_after_header(status));
  }
  if (response.status == 401) {
    response.add("WWW-Authenticate", "Bearer realm=\"kvhost\"");
    response.add("WWW-Authenticate", "Basic realm=\"kvhost\", charset=\"UTF-8\"");
  }
  return response;
}

}  // namespace kvhost::http
