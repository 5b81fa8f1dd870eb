// encryption status: the keys of all members, and of their backups.
#include <algorithm>
#include <boost/algorithm/string/join.hpp>
#include <filesystem>
#include <set>

#include "backup/place.hpp"
#include "cluster/all_nodes.hpp"
#include "cluster/one_cluster.hpp"
#include "command_table.hpp"
#include "diagnosis/encryption_findings.hpp"
#include "encryption/key_report.hpp"
#include "json_path.hpp"
#include "kvhost/engine/encryption.hpp"
#include "kvhost/size_text.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

using Texts = std::vector<std::string>;

std::string listed(const Texts& texts) { return printable(boost::algorithm::join(texts, ", ")); }

// ---- Backups

Texts keys_or_plaintext(const Texts& keys) {
  return keys.empty() ? Texts{support::kPlaintextName} : keys;
}

void ask_backup_service(const Invocation& call, const Member& member, BackupKeys& found) {
  client::CallOptions options;
  // The service may have to list a remote.
  options.timeout = call.has("timeout") ? call.timeout : std::chrono::minutes(1);
  const auto text = member.client->command("service/backup/keys", "{}", options);
  if (text.status().code() == StatusCode::UNKNOWN_ROUTE) return;
  const std::string source = "the backup service of " + name_with_shard(member) + ": ";
  if (!text) return found.problems.push_back(source + text.error().message());
  boost::system::error_code ignored;  // the members are then missing
  const json::value answer = json::parse(*text, ignored);
  for (const json::value& one : array_at(answer, {"backups"})) {
    Texts keys;
    for (const json::value& key : array_at(one, {"keys"})) keys.push_back(prose_of(key));
    found.places[text_at(one, {"place"})].backups[text_at(one, {"name"})] = keys_or_plaintext(keys);
  }
  for (const json::value& problem : array_at(answer, {"problems"})) {
    found.problems.push_back(source + prose_of(problem));
  }
}

// Requires a local place.
Result<Texts> keys_of_history(BackupPlace& place) {
  KVHOST_TRY_ASSIGN(const backup::FileSizes files, place.history_files());
  std::set<std::string> keys;
  for (const auto& [name, bytes] : files) {
    if (bytes == 0) continue;
    const std::string path = place.path_of(std::string(backup::kHistoryFolder) + "/" + name);
    const auto header = engine::read_file_header(engine::posix_file_system(), path);
    // A service may have pruned the file meanwhile.
    if (!header && !engine::posix_file_system().exists(path).value_or(true)) continue;
    KVHOST_TRY(header.status());
    if (const auto& intact = *header) keys.insert(engine::key_id_text(intact->key));
  }
  return Texts(keys.begin(), keys.end());
}

Status read_backup_keys(const Invocation& call, const std::string& path, BackupKeys& found) {
  KVHOST_TRY_ASSIGN(const auto place, open_place(call, path));
  KVHOST_TRY_ASSIGN(const Listings listings, place->list());
  PlaceKeys& keys = found.places[path];
  for (const auto& [name, listing] : listings) {
    if (!listing) {
      found.problems.push_back(listing.error().message());
    } else if (listing->shards.empty()) {
      keys.backups[name] = keys_or_plaintext(listing->keys);
    }
  }
  if (std::error_code is_remote; std::filesystem::is_directory(path, is_remote)) {
    KVHOST_TRY_ASSIGN(keys.history, keys_of_history(*place));
  }
  return {};
}

// ---- Output

json::object member_json(const Member& member) {
  json::object one{{"endpoint", member.endpoint}, {"node", member.node()}};
  if (member.status.shard) one["shard"] = *member.status.shard;
  if (!member.reached()) {
    one["error"] = member.failure.message();
  } else if (const auto* const own = support::member_of(member.status_json, {"encryption"})) {
    one["encryption"] = *own;
  }
  return one;
}

json::object report_json(const std::vector<Member>& members, const BackupKeys& backups,
                         const KeyReport& report) {
  json::array nodes;
  for (const Member& member : members) nodes.push_back(member_json(member));
  json::array keys;
  for (const auto& [key, needs] : report.keys) {
    const char* const state = needs.is_current         ? "current"
                              : !needs.members.empty() ? "needed"
                              : report.doubts.empty()  ? "unused"
                                                       : "unknown";
    keys.push_back(json::object{{"key", key},
                                {"state", state},
                                {"members", json::value_from(needs.members)},
                                {"backups", json::value_from(needs.backups)},
                                {"histories", json::value_from(needs.histories)}});
  }
  return {{"members", std::move(nodes)},
          {"keys", std::move(keys)},
          {"doubts", json::value_from(report.doubts)},
          {"backup_problems", json::value_from(backups.problems)}};
}

void show_member_keys(Invocation& call, const std::vector<Member>& members) {
  std::vector<Texts> keys{{"NODE", "PROVIDER", "WRITE KEY", "CONFIGURED KEYS"}};
  std::vector<Texts> usage{{"NODE", "PLACE", "KEY", "SIZE"}};
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : printable(text); };
  for (const Member& member : members) {
    const std::string name = name_with_shard(member);
    const auto& summary = member.status.encryption;
    if (!member.reached()) {
      keys.push_back({name, "-", "-", member.failure.message()});
    } else if (!summary) {
      keys.push_back({name, "-", member.status.engine ? support::kPlaintextName : "-", "-"});
    } else {
      keys.push_back({name, or_dash(summary->provider), or_dash(summary->write_key),
                      or_dash(boost::algorithm::join(summary->configured_keys, ", "))});
      for (const support::KeyBytes& used : summary->usage) {
        usage.push_back({name, printable(used.place), printable(used.key),
                         used.place == support::kLogPlace ? "-" : rounded_size_text(used.bytes)});
      }
    }
  }
  call.print_table(keys);
  if (usage.size() == 1) return;
  call.streams.out << '\n';
  call.print_table(usage);
}

std::string verdict_on(const std::string& key, const KeyNeeds& needs, const KeyReport& report) {
  const bool is_plain = key == support::kPlaintextName;
  if (!needs.waiting.empty()) {
    return "chosen on " + listed(needs.waiting) + ", but the change has not begun there";
  }
  if (needs.is_current) {
    return (is_plain ? "not encrypted on " : "in use on ") + listed(needs.members);
  }
  if (!needs.members.empty()) {
    return (is_plain ? "remains on " : "still needed by ") + listed(needs.members);
  }
  if (!report.doubts.empty()) {
    return (is_plain ? "may remain, because " : "may still be needed, because ") +
           listed(report.doubts);
  }
  return is_plain ? "none remains in any member's database" : "no member needs it any more";
}

void show_key_needs(std::ostream& out, const KeyReport& report) {
  out << '\n';
  for (const auto& [key, needs] : report.keys) {
    const bool is_plain = key == support::kPlaintextName;
    out << (is_plain ? "" : "key ") << printable(key) << ": " << verdict_on(key, needs, report)
        << '\n';
    const char* const relation = is_plain ? "  remains in " : "  needed for ";
    for (const auto& [place, names] : needs.backups) {
      out << relation << "these backups in " << printable(place) << ": " << listed(names) << '\n';
    }
    for (const std::string& place : needs.histories) {
      out << relation << "history files in " << printable(place) << '\n';
    }
  }
}

Texts member_warnings(const std::vector<Member>& members) {
  Texts warnings;
  for (const Member& member : members) {
    if (!member.status.encryption) continue;
    const support::EncryptionSummary& summary = *member.status.encryption;
    const std::string name = name_with_shard(member);
    if (!summary.obstacle.empty()) warnings.push_back(name + ": " + summary.obstacle);
    if (summary.obstacle.empty() && summary.needed_keys.size() > 1) {
      warnings.push_back(name + ": " + support::key_change_advice(summary));
    }
    for (const support::KeptDirectory& kept : summary.kept_directories) {
      warnings.push_back(name + " keeps " + kept.path +
                         (kept.keys.empty() ? ", which may hold plain text or any earlier key"
                                            : ", with these keys: " + listed(kept.keys)));
    }
    if (summary.plaintext_outputs.empty()) continue;
    warnings.push_back(name + " writes plain text to " + listed(summary.plaintext_outputs));
  }
  return warnings;
}

void show_key_report(Invocation& call, const std::vector<Member>& members,
                     const BackupKeys& backups, const KeyReport& report) {
  std::ostream& out = call.streams.out;
  show_member_keys(call, members);
  show_key_needs(out, report);
  const auto is_old_key = [](const auto& entry) {
    return !entry.second.is_current && entry.first != support::kPlaintextName;
  };
  if (std::ranges::any_of(report.keys, is_old_key)) {
    out << '\n'
        << (backups.places.empty() ? "No backups were examined; --backups DIR shows their keys.\n"
                                   : "")
        << "Only the first configured key encrypts new data.\n"
        << "Keep each backup's keys, and all later keys for the history that follows it.\n";
  }
  Texts warnings = member_warnings(members);
  for (const std::string& problem : backups.problems) {
    warnings.push_back("the keys of some backups are unknown: " + problem);
  }
  if (!warnings.empty()) out << '\n';
  for (const std::string& warning : warnings) out << "warning: " << one_line(warning) << '\n';
}

Status run_encryption_status(Invocation& call) {
  std::vector<Member> members = look_at_cluster(call, call.timeout);
  const auto first = std::ranges::find_if(members, &Member::reached);
  if (first == members.end()) return nobody_answers(members);
  KVHOST_TRY(check_one_cluster(members));
  auto others = look_at_other_shards(call, *first);
  if (others) std::ranges::move(*others, std::back_inserter(members));

  BackupKeys backups;
  for (const Member& member : members) {
    if (member.reached() && member.status.encryption) ask_backup_service(call, member, backups);
  }
  if (const auto path = call.option("backups")) KVHOST_TRY(read_backup_keys(call, *path, backups));

  KeyReport report = report_keys(members, backups);
  if (!others) report.doubts.push_back("the other shards are unknown: " + others.error().message());
  if (call.format == Format::kJson) {
    call.show(report_json(members, backups, report));
  } else {
    show_key_report(call, members, backups, report);
  }
  return {};
}

}  // namespace

std::vector<CommandSpec> encryption_commands() {
  return {{"security",
           "encryption status",
           "",
           "show which members and backups need each encryption key",
           0,
           0,
           {{"backups", "BACKUP", "also examine the backups in this directory or remote"}},
           &run_encryption_status,
           "Asks every member of every shard, and the service backup where it runs. The configured "
           "keys are in the provider's order. It reports "
           "that no member needs a key only if all members have answered. In JSON, the state of a "
           "key is current, needed, unused or unknown. The state refers to the members: backups "
           "and kept directories may still need an unused key."}};
}

}  // namespace kvhost::kvctl
