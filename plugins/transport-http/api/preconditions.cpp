#include "api/preconditions.hpp"

#include "text/header_list.hpp"

namespace kvhost::http {

bool is_known_version(const Request& request, uint64_t version) {
  const std::string tags = request.header_list("If-None-Match");
  for (std::string_view tag : list_items(tags)) {
    if (tag.starts_with("W/")) tag.remove_prefix(2);
    if (tag == "*" || tag == entity_tag(version)) return true;
  }
  return false;
}

bool is_required_version(const Request& request, uint64_t version) {
  if (!request.has_header("If-Match")) return true;
  const std::string tags = request.header_list("If-Match");
  for (const std::string_view tag : list_items(tags)) {
    if (tag == "*" || tag == entity_tag(version) || tag == std::to_string(version)) return true;
  }
  return false;
}

std::string weak_tag_advice(const Request& request) {
  if (request.header_list("If-Match").find("W/") == std::string::npos) return {};
  return "; If-Match never matches a weak ETag (W/), which a proxy such as nginx makes when it "
         "compresses a response. Send the tag without W/, or turn the proxy's compression off";
}

std::string entity_tag(uint64_t version) { return '"' + std::to_string(version) + '"'; }

ProblemExtras write_problem_extras(const Status& status, const WriteReply& reply) {
  ProblemExtras extras;
  if (status.code() == StatusCode::CONDITION_FAILED && !reply.failed.empty()) {
    extras.members["version"] = reply.failed.front().current_version;
  }
  return extras;
}

}  // namespace kvhost::http
