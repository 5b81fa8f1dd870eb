#include "api/preconditions.hpp"

#include <charconv>

#include "text/header_list.hpp"

namespace kvhost::http {

Status add_preconditions(const Request& request, std::string_view key, WriteRequest& write) {
  if (request.has_header("If-None-Match")) {
    if (request.header_list("If-None-Match") != "*") {
      return {StatusCode::INVALID_ARGUMENT,
              "the header If-None-Match must be *, which means that the key must not exist"};
    }
    write.require_absent(key);
  }
  if (!request.has_header("If-Match")) return {};
  const std::string tags = request.header_list("If-Match");
  std::string_view tag = tags;
  if (tag == "*") {
    write.require_present(key);
    return {};
  }
  if (tag.size() >= 2 && tag.front() == '"' && tag.back() == '"') {
    tag = tag.substr(1, tag.size() - 2);
  }
  uint64_t version = 0;
  const auto parsed = std::from_chars(tag.data(), tag.data() + tag.size(), version);
  if (parsed.ec != std::errc() || parsed.ptr != tag.data() + tag.size()) {
    return {StatusCode::INVALID_ARGUMENT,
            "the header If-Match must be * or one quoted version, as returned in an ETag"};
  }
  write.require_version(key, version);
  return {};
}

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

std::string entity_tag(uint64_t version) { return '"' + std::to_string(version) + '"'; }

ProblemExtras write_problem_extras(const Status& status, const WriteReply& reply) {
  ProblemExtras extras;
  if (status.code() == StatusCode::CONDITION_FAILED && !reply.failed.empty()) {
    extras.members = ",\"version\":" + std::to_string(reply.failed.front().current_version);
  }
  return extras;
}

}  // namespace kvhost::http
