#include "users_copy.hpp"

#include <boost/json.hpp>
#include <chrono>
#include <cstdint>
#include <utility>

#include "kvhost/shell_text.hpp"

namespace kvhost::sharding {
namespace {

constexpr std::chrono::milliseconds kUsersTimeout{3'000};
constexpr std::string_view kLineageKey = "sharding/users-lineage";
constexpr std::size_t kMostLineageEntries = 1'000;

// A reply of the store's command "users-copy". It is empty for a group that stores no users.
using UsersReply = boost::json::object;

Result<UsersReply> users_reply(const Result<std::string>& text) {
  if (text.status().code() == StatusCode::NOT_SUPPORTED) return UsersReply();
  KVHOST_TRY(text.status());
  return UsersReply(boost::json::parse(*text).as_object());
}

std::string users_fingerprint(const UsersReply& reply) {
  return std::string(reply.at("fingerprint").as_string());
}

// The reply includes the record and its lineage, unless the record has the given fingerprint.
Result<UsersReply> own_users(const Group& group, const std::string& unless = {}) {
  const std::string arguments = boost::json::serialize(boost::json::object{{"unless", unless}});
  KVHOST_TRY_ASSIGN(UsersReply own, users_reply(group.copy_users(arguments)));
  if (!own.contains("record")) return own;
  KVHOST_TRY_ASSIGN(const Stored<UsersLineage> lineage, group.load<UsersLineage>(kLineageKey));
  if (lineage.version == 0) return own;
  own["first_revision"] = lineage.record.first_revision;
  own["lineage"] = boost::json::value_from(lineage.record.fingerprints);
  return own;
}

Result<UsersReply> ask_for_users(Link& link, const Names& nodes, std::string_view op,
                                 const UsersReply& own) {
  return users_reply(link.call<std::string>(nodes, op, users_fingerprint(own), kUsersTimeout));
}

// It is 0 if the reply has no record, or the users have never been changed.
uint64_t users_revision(const UsersReply& reply) {
  const boost::json::value* const record = reply.if_contains("record");
  if (record == nullptr || record->as_string().empty()) return 0;
  return boost::json::parse(record->as_string()).at("revision").to_number<uint64_t>();
}

// It includes the reply's own record.
UsersLineage lineage_of(const UsersReply& reply) {
  UsersLineage lineage;
  Names& all = lineage.fingerprints;
  if (reply.contains("lineage")) {
    lineage.first_revision = reply.at("first_revision").to_number<uint64_t>();
    all = boost::json::value_to<Names>(reply.at("lineage"));
  } else {
    lineage.first_revision = users_revision(reply);
  }
  if (!contains(all, users_fingerprint(reply))) all.push_back(users_fingerprint(reply));
  if (all.size() > kMostLineageEntries) all.erase(all.begin());
  return lineage;
}

// Whether `later` includes every change that `earlier` has, and more.
bool derives_from(const UsersReply& later, const UsersReply& earlier) {
  const uint64_t revision = users_revision(earlier);
  if (users_revision(later) <= revision) return false;
  const UsersLineage lineage = lineage_of(later);
  return revision == 0 || revision < lineage.first_revision ||
         contains(lineage.fingerprints, users_fingerprint(earlier));
}

Status store_lineage(const Group& group, const UsersReply& users) {
  Batch batch;
  return group.commit(batch.put(kLineageKey, lineage_of(users)))
      .status()
      .with_context("cannot store the lineage of the stored users");
}

// Adds the group's own record to its lineage.
Status extend_lineage(const Group& group, const UsersReply& own) {
  const boost::json::value* const stored = own.if_contains("lineage");
  if (stored != nullptr &&
      contains(boost::json::value_to<Names>(*stored), users_fingerprint(own))) {
    return {};
  }
  return store_lineage(group, own);
}

Status divergence_error(const Group& group) {
  KVHOST_TRY_ASSIGN(const ShardNode node, group.own_node());
  return {StatusCode::CONFLICT,
          "the stored users of this shard and the first shard have diverged, so a user that was "
          "removed on one may still work on the other; compare `kvctl user list --stored` and "
          "`kvctl role list` on both, repeat the changes that the first shard lacks, and then "
          "discard this shard's users with `kvctl --endpoint " +
              shell_word(node.address("tcp")) + " service sharding take-users`"};
}

// The lineage is written last, so that a crash cannot make it claim changes that the record lacks.
Status replace_users(const Group& group, const UsersReply& own, const UsersReply& theirs) {
  boost::json::object arguments{{"record", theirs.at("record")}};
  // A host of release 0.3.0 neither reports nor accepts a version.
  if (own.contains("version")) arguments["version"] = own.at("version");
  KVHOST_TRY(group.copy_users(boost::json::serialize(arguments))
                 .status()
                 .with_context("cannot store the users of another shard"));
  return store_lineage(group, theirs);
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
  return copy_from_first(link_, first_shard, own, Purpose::kFollow);
}

Status UsersCopy::join(const Names& first_shard, const Ownership& own) const {
  Link link(settings_);
  KVHOST_TRY(copy_from_first(link, first_shard, own, Purpose::kJoin));
  return check_in_force();
}

Status UsersCopy::resolve(const Names& first_shard, const Ownership& own) const {
  Link link(settings_);
  return copy_from_first(link, first_shard, own, Purpose::kResolve);
}

Status UsersCopy::copy_from_first(Link& link, const Names& first_shard, const Ownership& own,
                                  Purpose purpose) const {
  KVHOST_TRY_ASSIGN(const UsersReply known, users_reply(group_.copy_users("{}")));
  if (known.empty()) return {};
  const Result<UsersReply> theirs = ask_for_users(link, first_shard, kOp, known);
  KVHOST_TRY(theirs.status().with_context("cannot copy the stored users from the first shard"));
  if (!theirs->contains("record")) return {};
  const std::lock_guard lock(mutex_);
  if (own.first_group.empty()) return replace_users(group_, known, *theirs);

  // A first shard of release 0.3.0 does not name itself, and has not gathered the users.
  const boost::json::value* const sender = theirs->if_contains("group");
  if (sender != nullptr && sender->as_string() != own.first_group) {
    link.rewind();
    return {StatusCode::CONFLICT, "the first shard of another cluster offers its stored users"};
  }
  KVHOST_TRY_ASSIGN(const UsersReply kept, own_users(group_));
  if (kept.empty() || users_fingerprint(kept) == users_fingerprint(*theirs)) return {};
  if (derives_from(*theirs, kept)) return replace_users(group_, kept, *theirs);
  if (!derives_from(kept, *theirs)) {
    if (purpose == Purpose::kResolve) return replace_users(group_, kept, *theirs);
    link.rewind();
    return divergence_error(group_);
  }
  // The first shard takes these newer users once this shard serves.
  if (purpose == Purpose::kJoin) return {};
  link.rewind();
  return {StatusCode::CONFLICT,
          std::string("the first shard's stored users are older than this shard's") +
              (sender == nullptr ? "; upgrade the first shard, which then takes these" : "")};
}

Result<std::string> UsersCopy::answer_kept(const std::string& fingerprint) const {
  const std::lock_guard lock(mutex_);
  KVHOST_TRY_ASSIGN(const UsersReply reply, own_users(group_, fingerprint));
  return boost::json::serialize(reply);
}

Result<std::string> UsersCopy::answer(const std::string& fingerprint, const Ownership& own) {
  // Most requests find no difference, and need not wait for each other.
  KVHOST_TRY_ASSIGN(UsersReply reply, own_users(group_, fingerprint));
  if (reply.contains("record")) {
    has_difference_ = true;
    if (own.group.empty() || own.is_suspended) {
      return Status(StatusCode::STARTING, "it does not serve yet");
    }
    const std::lock_guard lock(mutex_);
    KVHOST_TRY_ASSIGN(reply, own_users(group_));
    if (!reply.empty()) KVHOST_TRY(extend_lineage(group_, reply));
    // A shard of release 0.3.0 would delete its users.
    if (users_revision(reply) == 0) reply.erase("record");
  }
  reply["group"] = own.group;
  return boost::json::serialize(reply);
}

Status UsersCopy::record_change() const {
  KVHOST_TRY_ASSIGN(const UsersReply known, users_reply(group_.copy_users("{}")));
  if (known.empty()) return {};
  KVHOST_TRY_ASSIGN(const Stored<UsersLineage> lineage,
                    group_.load<UsersLineage>(kLineageKey, ReadLevel::kLocal));
  if (contains(lineage.record.fingerprints, users_fingerprint(known))) return {};
  const std::lock_guard lock(mutex_);
  KVHOST_TRY_ASSIGN(const UsersReply own, own_users(group_));
  return own.empty() ? Status() : extend_lineage(group_, own);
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
  UsersReply newest;
  for (const Attendance& group : groups) {
    if (group.is_empty() || group.shard() == settings_.shard) continue;
    Link link(settings_);
    Result<UsersReply> theirs =
        ask_for_users(link, tcp_addresses(group.report.nodes), kKeptOp, own);
    KVHOST_TRY(theirs.status().with_context("cannot read the stored users of " + group.shard()));
    // A shard whose users have diverged keeps them, and reports that itself.
    if (derives_from(*theirs, newest.empty() && !ignores_own ? own : newest)) {
      newest = std::move(*theirs);
    }
  }
  const std::lock_guard lock(mutex_);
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
