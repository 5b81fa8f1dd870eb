#include "api/conditional_write.hpp"

#include <algorithm>
#include <charconv>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "api/preconditions.hpp"
#include "session/store_call.hpp"
#include "text/header_list.hpp"

namespace kvhost::http {
namespace {

constexpr std::size_t kMaxTags = 100;
// Versions only grow, so a list in If-Match never needs more attempts than it has tags.
constexpr std::size_t kMaxAttempts = 2 * kMaxTags;

// One of the two headers. The version 0 means that the key is absent.
struct Tags {
  bool is_given = false;
  bool is_star = false;
  std::vector<uint64_t> versions;

  bool matches(uint64_t version) const {
    return is_star ? version != 0 : std::ranges::count(versions, version) != 0;
  }
};

std::optional<uint64_t> version_of(std::string_view tag) {
  if (tag.size() >= 2 && tag.front() == '"' && tag.back() == '"') {
    tag = tag.substr(1, tag.size() - 2);
  }
  uint64_t version = 0;
  const auto parsed = std::from_chars(tag.data(), tag.data() + tag.size(), version);
  if (parsed.ec != std::errc() || parsed.ptr != tag.data() + tag.size()) return std::nullopt;
  return version;
}

// RFC 9110, 13.1: If-Match never matches a weak tag, and If-None-Match ignores the difference.
Result<Tags> read_tags(const Request& request, const std::string& name, bool ignores_weakness) {
  Tags tags;
  tags.is_given = request.has_header(name);
  if (!tags.is_given) return tags;
  const std::string list = request.header_list(name);
  tags.is_star = list == "*";
  for (std::string_view tag : list_items(list)) {
    if (ignores_weakness && tag.starts_with("W/")) tag.remove_prefix(2);
    if (const auto version = version_of(tag)) tags.versions.push_back(*version);
  }
  if (tags.is_star || (!tags.versions.empty() && tags.versions.size() <= kMaxTags)) return tags;
  return Status(StatusCode::INVALID_ARGUMENT,
                "the header " + name + " must be * or a list of at most " +
                    std::to_string(kMaxTags) + " quoted versions, as returned in an ETag" +
                    (ignores_weakness ? "" : weak_tag_advice(request)));
}

struct ConditionalWrite {
  WriteRequest write;
  RespondToWrite respond = nullptr;
  Tags match;
  Tags none_match;
  std::shared_ptr<const std::string> value;  // of a put that may be repeated
  std::size_t attempts = 0;

  bool allows(uint64_t version) const {
    return (!match.is_given || match.matches(version)) && !none_match.matches(version);
  }
  bool has_choice() const { return match.versions.size() > 1 || !none_match.versions.empty(); }
};

Status mismatch() {
  return {StatusCode::CONDITION_FAILED,
          "the key's version does not satisfy If-Match and If-None-Match"};
}

void attempt(const ExchangePtr& exchange, ConditionalWrite state, uint64_t version);

void finish(const ExchangePtr& exchange, ConditionalWrite state, uint64_t tried,
            const Status& status, const WriteReply& reply) {
  if (status.is_ok()) return state.respond(exchange, reply);
  if (status.code() == StatusCode::CONDITION_FAILED && !reply.failed.empty()) {
    const uint64_t current = reply.failed.front().current_version;
    if (!state.allows(current)) {
      return exchange->fail(mismatch(), write_problem_extras(status, reply));
    }
    if (++state.attempts < kMaxAttempts) return attempt(exchange, std::move(state), current);
    return exchange->fail({StatusCode::OVERLOADED, "the key changes too often for If-None-Match"});
  }
  // The first request with this Idempotency-Key may have matched a later tag.
  const std::vector<uint64_t>& listed = state.match.versions;
  if (const auto next = std::ranges::upper_bound(listed, tried);
      status.code() == StatusCode::CONFLICT && next != listed.end()) {
    const uint64_t version = *next;
    return attempt(exchange, std::move(state), version);
  }
  exchange->fail(status);
}

void attempt(const ExchangePtr& exchange, ConditionalWrite state, uint64_t version) {
  WriteRequest write = state.write;
  version == 0 ? write.require_absent(exchange->key())
               : write.require_version(exchange->key(), version);
  // If the headers forbid the guess, this makes the write fail, which reveals the current version.
  if (!state.allows(version)) {
    version == 0 ? write.require_present(exchange->key()) : write.require_absent(exchange->key());
  }
  store_write(exchange, write,
              [state = std::move(state), version](const ExchangePtr& done, const Status& status,
                                                  const WriteReply& reply) mutable {
                finish(done, std::move(state), version, status, reply);
              });
}

}  // namespace

void write_conditionally(const ExchangePtr& exchange, WriteRequest write, RespondToWrite respond) {
  Result<Tags> match = read_tags(exchange->request(), "If-Match", false);
  Result<Tags> none_match = read_tags(exchange->request(), "If-None-Match", true);
  if (!match || !none_match) return exchange->fail(match ? none_match.error() : match.error());
  ConditionalWrite state{std::move(write), respond, std::move(*match), std::move(*none_match),
                         nullptr};
  std::ranges::sort(state.match.versions);
  const bool is_listed = !state.match.versions.empty();
  if (state.has_choice()) {
    if (!is_listed && !exchange->call().request_id.empty()) {
      return exchange->fail({StatusCode::INVALID_ARGUMENT,
                             "Idempotency-Key cannot be combined with ETags in If-None-Match; "
                             "name the allowed versions in If-Match"});
    }
    if (const kvh_op op = state.write.ops().front(); op.type == KVH_OP_PUT) {
      state.value = std::make_shared<const std::string>(detail::to_view(op.value));
      state.write = {};
      (op.flags & KVH_OP_LEASED) != 0
          ? state.write.put_leased(exchange->key(), *state.value, op.by)
          : state.write.put(exchange->key(), *state.value, op.ttl_ms, op.flags);
    }
    const uint64_t guess = is_listed ? state.match.versions.front() : 0;
    return attempt(exchange, std::move(state), guess);
  }
  if (state.none_match.is_star) state.write.require_absent(exchange->key());
  if (state.match.is_star) state.write.require_present(exchange->key());
  if (is_listed) state.write.require_version(exchange->key(), state.match.versions.front());
  store_write(exchange, state.write,
              [respond](const ExchangePtr& done, const Status& status, const WriteReply& reply) {
                status.is_ok() ? respond(done, reply)
                               : done->fail(status, write_problem_extras(status, reply));
              });
}

}  // namespace kvhost::http
