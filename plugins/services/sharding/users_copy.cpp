#include "users_copy.hpp"

#include <boost/json.hpp>
#include <chrono>

namespace kvhost::sharding {
namespace {

constexpr std::chrono::milliseconds kUsersTimeout{3'000};

Status unless_unused(const Status& failure) {
  return failure.code() == StatusCode::NOT_SUPPORTED
             ? Status()
             : failure.with_context("cannot copy the stored users from the first shard");
}

}  // namespace

Status UsersCopy::step(const std::vector<std::string>& first_shard) {
  const Result<std::string> own = group_.copy_users("{}");
  if (!own) return unless_unused(own.error());
  const std::string fingerprint(boost::json::parse(*own).at("fingerprint").as_string());
  const Result<std::string> reply =
      link_.call<std::string>(first_shard, kOp, fingerprint, kUsersTimeout);
  if (!reply) return unless_unused(reply.error());
  const boost::json::object theirs = boost::json::parse(*reply).as_object();
  if (!theirs.contains("record")) return {};
  const boost::json::object arguments{{"record", theirs.at("record")}};
  return group_.copy_users(boost::json::serialize(arguments))
      .status()
      .with_context("cannot store the users of the first shard");
}

Result<std::string> UsersCopy::answer(const std::string& fingerprint) const {
  return group_.copy_users(boost::json::serialize(boost::json::object{{"unless", fingerprint}}));
}

}  // namespace kvhost::sharding
