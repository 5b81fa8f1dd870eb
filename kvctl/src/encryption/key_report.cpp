#include "encryption/key_report.hpp"

#include <algorithm>
#include <set>

#include "cluster/all_nodes.hpp"

namespace kvhost::kvctl {
namespace {

void add_member_needs(const Member& member, KeyReport& report) {
  // A node without a summary has never used encryption.
  const auto summary = member.status.encryption.value_or(support::EncryptionSummary());
  const auto or_plaintext = [](const std::string& key) {
    return key.empty() ? std::string(support::kPlaintextName) : key;
  };
  report.keys[or_plaintext(summary.preferred_key)].is_current = true;
  if (summary.preferred_key != summary.write_key) {
    report.keys[summary.preferred_key].waiting.push_back(name_with_shard(member));
  }
  std::set<std::string> needed(summary.needed_keys.begin(), summary.needed_keys.end());
  needed.insert({or_plaintext(summary.preferred_key), or_plaintext(summary.write_key)});
  for (const support::KeyBytes& used : summary.usage) needed.insert(used.key);
  for (const std::string& key : needed) report.keys[key].members.push_back(name_with_shard(member));
  for (const std::string& key : summary.configured_keys) report.keys.try_emplace(key);
  for (const support::KeptDirectory& kept : summary.kept_directories) {
    for (const std::string& key : kept.keys) report.keys.try_emplace(key);
  }
}

std::vector<std::string> doubts_about(const std::vector<Member>& members) {
  std::vector<std::string> doubts;
  std::map<std::string, bool> has_leader;  // by shard
  for (const Member& member : members) {
    if (!member.reached()) {
      doubts.push_back(name_with_shard(member) + " has not answered");
    } else if (!member.status.engine) {
      doubts.push_back(name_with_shard(member) + " has not opened its database");
    } else if (member.strategy() != "none") {
      has_leader[member.status.shard.value_or("")] |= member.role() == "leader";
    }
  }
  // A follower may not have learned of the newest member.
  for (const auto& [shard, is_led] : has_leader) {
    if (is_led) continue;
    doubts.push_back("no leader" + (shard.empty() ? "" : " of " + shard) +
                     " has confirmed the list of members");
  }
  return doubts;
}

}  // namespace

KeyReport report_keys(const std::vector<Member>& members, const BackupKeys& backups) {
  KeyReport report;
  report.doubts = doubts_about(members);
  for (const Member& member : members) {
    if (member.reached()) add_member_needs(member, report);
  }
  for (const auto& [place, found] : backups.places) {
    for (const auto& [name, keys] : found.backups) {
      for (const std::string& key : keys) report.keys[key].backups[place].push_back(name);
    }
    for (const std::string& key : found.history) report.keys[key].histories.push_back(place);
  }
  return report;
}

}  // namespace kvhost::kvctl
