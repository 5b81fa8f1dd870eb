#include "users_copy.hpp"

#include <boost/json.hpp>
#include <chrono>
#include <cstdint>
#include <utility>

namespace kvhost::sharding {
namespace {

constexpr std::chrono::milliseconds kUsersTimeout{3'000};

// A reply of the store's command "users-copy". It is empty for a group that stores no users.
using UsersReply = boost::json::object;

Result<UsersReply> users_reply(const Result<std::string>& text) {
  if (text.status().code() == StatusCode::NOT_SUPPORTED) return UsersReply();
  KVHOST_TRY(text.status());
  return UsersReply(boost::json::parse(*text).as_object());
}

// No record has the empty fingerprint, so the reply includes the record.
Result<UsersReply> own_users(const Group& group) {
  return users_reply(group.copy_users(R"({"unless":""})"));
}

Result<UsersReply> ask_for_users(Link& link, const Names& nodes, std::string_view op,
                                 const UsersReply& own) {
  const std::string fingerprint(own.at("fingerprint").as_string());
  return users_reply(link.call<std::string>(nodes, op, fingerprint, kUsersTimeout));
}

// It is 0 if the reply has no record, or the users have never been changed.
uint64_t users_revision(const UsersReply& reply) {
  const boost::json::value* const record = reply.if_contains("record");
  if (record == nullptr || record->as_string().empty()) return 0;
  return boost::json::parse(record->as_string()).at("revision").to_number<uint64_t>();
}

Status replace_users(const Group& group, const UsersReply& own, const UsersReply& theirs) {
  boost::json::object arguments{{"record", theirs.at("record")}};
  // A host of release 0.3.0 neither reports nor accepts a version.
  if (own.contains("version")) arguments["version"] = own.at("version");
  return group.copy_users(boost::json::serialize(arguments))
      .status()
      .with_context("cannot store the users of another shard");
}

}  // namespace

Status UsersCopy::check_has_none() const {
  KVHOST_TRY_ASSIGN(const UsersReply own, own_users(group_));
  if (users_revision(own) == 0) return {};
  const boost::json::value record = boost::json::parse(own.at("record").as_string());
  if (record.at("users").as_array().empty() && record.at("roles").as_array().empty()) return {};
  return {StatusCode::CONFLICT,
          "this group has stored users or roles, which those of the first shard would replace; "
          "remove the service sharding to keep them, or start it with empty data directories"};
}

Status UsersCopy::follow(const Names& first_shard, const Ownership& own) {
  return copy_from_first(link_, first_shard, own, /*is_joining=*/false);
}

Status UsersCopy::join(const Names& first_shard, const Ownership& own) const {
  Link link(settings_);
  KVHOST_TRY(copy_from_first(link, first_shard, own, /*is_joining=*/true));
  return check_in_force();
}

Status UsersCopy::copy_from_first(Link& link, const Names& first_shard, const Ownership& own,
                                  bool is_joining) const {
  KVHOST_TRY_ASSIGN(const UsersReply known, users_reply(group_.copy_users("{}")));
  if (known.empty()) return {};
  const Result<UsersReply> theirs = ask_for_users(link, first_shard, kOp, known);
  KVHOST_TRY(theirs.status().with_context("cannot copy the stored users from the first shard"));
  if (!theirs->contains("record")) return {};
  if (own.first_group.empty()) return replace_users(group_, known, *theirs);

  // A first shard of release 0.3.0 does not name itself, and has not gathered the users.
  const boost::json::value* const sender = theirs->if_contains("group");
  if (sender != nullptr && sender->as_string() != own.first_group) {
    link.rewind();
    return {StatusCode::CONFLICT, "the first shard of another cluster offers its stored users"};
  }
  KVHOST_TRY_ASSIGN(const UsersReply kept, own_users(group_));
  if (users_revision(*theirs) >= users_revision(kept) || (is_joining && sender != nullptr)) {
    return replace_users(group_, known, *theirs);
  }
  if (is_joining) return {};
  link.rewind();
  return {StatusCode::CONFLICT,
          std::string("the first shard's stored users are older than this shard's") +
              (sender == nullptr ? "; upgrade the first shard, which then takes these" : "")};
}

Result<std::string> UsersCopy::answer_kept(const std::string& fingerprint) const {
  return group_.copy_users(boost::json::serialize(boost::json::object{{"unless", fingerprint}}));
}

Result<std::string> UsersCopy::answer(const std::string& fingerprint, const Ownership& own) {
  KVHOST_TRY_ASSIGN(UsersReply reply, users_reply(answer_kept(fingerprint)));
  if (reply.contains("record")) {
    has_difference_ = true;
    if (own.group.empty() || own.is_suspended) {
      return Status(StatusCode::STARTING, "it does not serve yet");
    }
    // A shard of release 0.3.0 would delete its users.
    if (users_revision(reply) == 0) reply.erase("record");
  }
  reply["group"] = own.group;
  return boost::json::serialize(reply);
}

Status UsersCopy::gather(const std::vector<Attendance>& groups) const {
  KVHOST_TRY(copy_newest(groups, /*ignores_own=*/false));
  return check_in_force();
}

Status UsersCopy::inherit(const std::vector<Attendance>& groups) const {
  return copy_newest(groups, /*ignores_own=*/true);
}

Status UsersCopy::copy_newest(const std::vector<Attendance>& groups, bool ignores_own) const {
  KVHOST_TRY_ASSIGN(const UsersReply own, own_users(group_));
  if (own.empty()) return {};
  uint64_t highest = ignores_own ? 0 : users_revision(own);
  UsersReply newest;
  for (const Attendance& group : groups) {
    if (group.is_empty() || group.shard() == settings_.shard) continue;
    Link link(settings_);
    Result<UsersReply> theirs =
        ask_for_users(link, tcp_addresses(group.report.nodes), kKeptOp, own);
    KVHOST_TRY(theirs.status().with_context("cannot read the stored users of " + group.shard()));
    if (const uint64_t revision = users_revision(*theirs); revision > highest) {
      highest = revision;
      newest = std::move(*theirs);
    }
  }
  return newest.empty() ? Status() : replace_users(group_, own, newest);
}

// A node loads its users shortly after they are written.
Status UsersCopy::check_in_force() const {
  KVHOST_TRY_ASSIGN(const UsersReply own, own_users(group_));
  const boost::json::value* const loaded = own.if_contains("in_force");
  if (loaded == nullptr || loaded->to_number<uint64_t>() == users_revision(own)) return {};
  return {StatusCode::STARTING, "this node has not loaded the stored users yet"};
}

}  // namespace kvhost::sharding
