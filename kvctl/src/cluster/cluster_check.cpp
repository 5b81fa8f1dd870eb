// cluster check: every replica hashes its records as of one index, and the hashes are compared.
#include <algorithm>
#include <chrono>
#include <cmath>
#include <set>
#include <thread>
#include <utility>

#include "cluster/cluster_view.hpp"
#include "cluster/commands.hpp"
#include "cluster/one_cluster.hpp"
#include "json_path.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

constexpr int kRounds = 6;
constexpr std::chrono::milliseconds kLevelPause{500};

struct Digest {
  Status failure;
  std::string text;
  uint64_t records = 0;
};

// `now_ms` lies ahead, so that no node has dropped an expired record that the others still count.
Digest ask_digest(Member& member, uint64_t index, uint64_t now_ms,
                  std::chrono::milliseconds timeout) {
  client::CallOptions options;
  options.timeout = timeout;
  Digest digest;
  const auto answer = member.client->command(
      "cluster-digest", json::serialize(json::object{{"index", index}, {"now_ms", now_ms}}),
      options);
  if (!answer) {
    digest.failure = answer.error();
    return digest;
  }
  boost::system::error_code failure;
  const json::value value = json::parse(*answer, failure);
  const json::object* const object = value.if_object();
  const json::value* const text = object == nullptr ? nullptr : object->if_contains("digest");
  const json::value* const records = object == nullptr ? nullptr : object->if_contains("records");
  if (failure || text == nullptr || !text->is_string()) {
    digest.failure = Status(StatusCode::PROTOCOL_ERROR, "the node's digest is not a JSON object");
    return digest;
  }
  // A short timeout ends a late digest by itself. After its start, a node waits for the index.
  constexpr double kIndexWaitMs = 60'000;
  const double latest_start_ms = static_cast<double>(now_ms) - kIndexWaitMs;
  if (timeout > std::chrono::days(1) && number_at(value, {"started_ms"}) > latest_start_ms) {
    digest.failure = Status(StatusCode::DEADLINE_EXCEEDED,
                            "the digest began too late; the node is busy with other long commands");
    return digest;
  }
  digest.text = std::string(text->get_string());
  if (records != nullptr) digest.records = records->to_number<uint64_t>(failure);
  return digest;
}

std::vector<Digest> ask_all(std::vector<Member>& members, uint64_t index, uint64_t now_ms,
                            std::chrono::milliseconds timeout) {
  std::vector<Digest> digests(members.size());
  std::vector<std::thread> askers;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (!members[i].reached()) {
      digests[i].failure = members[i].failure;
      continue;
    }
    askers.emplace_back([&, i] { digests[i] = ask_digest(members[i], index, now_ms, timeout); });
  }
  for (auto& asker : askers) asker.join();
  return digests;
}

bool has(const std::vector<Digest>& digests, StatusCode code) {
  return std::any_of(digests.begin(), digests.end(),
                     [&](const Digest& digest) { return digest.failure.code() == code; });
}

// Returns how far ahead the index must lie after nodes had passed it in `misses` rounds in a row.
// The last round took `elapsed`, in which the index grew by `progress`. The result is at most two
// seconds of such writes, because a node does not wait long for an index.
uint64_t lead(int misses, uint64_t progress, std::chrono::duration<double> elapsed) {
  if (misses == 0) return 0;
  const double rounds = std::min(std::pow(4.0, misses), std::chrono::seconds(2) / elapsed);
  return static_cast<uint64_t>(std::ceil(static_cast<double>(progress + 1) * rounds));
}

Status verdict(const std::vector<Digest>& digests) {
  std::size_t told = 0;
  const Digest* first = nullptr;
  for (const Digest& digest : digests) {
    if (!digest.failure.is_ok()) continue;
    ++told;
    if (first == nullptr) first = &digest;
    if (digest.text == first->text) continue;
    return {StatusCode::CORRUPTION,
            "the replicas differ. Compare each with a backup to find the faulty node. Stop that "
            "node, and replace it with `kvctl cluster replace`"};
  }
  if (told == digests.size()) return {};
  if (has(digests, StatusCode::FORBIDDEN) && told == 0) return digests.front().failure;
  return {StatusCode::NO_QUORUM,
          std::to_string(told) + " of " + std::to_string(digests.size()) +
              " members returned a digest of their data, so the check is incomplete"};
}

// The spaces that a digest covers depend on the feature level, which members learn one by one.
std::set<uint64_t> levels_of(const std::vector<Member>& members) {
  std::set<uint64_t> levels;
  for (const Member& member : members) {
    if (member.reached()) levels.insert(member.status.replication.feature_level.value_or(0));
  }
  return levels;
}

// An operator who lists several endpoints asks for a comparison of those. Other members are
// compared too, but they do not fail the check if they are down.
void excuse_unlisted_members(Invocation& call, const std::vector<Member>& members,
                             std::vector<Digest>& digests) {
  const auto is_listed = [&call](const Member& member) {
    return std::ranges::count(call.endpoints, member.endpoint) != 0;
  };
  if (std::ranges::count_if(members, is_listed) < 2) return;
  std::vector<Digest> required;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (is_listed(members[i]) || members[i].reached()) {
      required.push_back(digests[i]);
    } else {
      call.streams.err << "kvctl: " << members[i].node() << " was not compared\n";
    }
  }
  digests = std::move(required);
}

void show(Invocation& call, const std::vector<Member>& members, const std::vector<Digest>& digests,
          uint64_t index) {
  json::array list;
  std::vector<std::vector<std::string>> rows{{"ENDPOINT", "NODE", "INDEX", "RECORDS", "DIGEST"}};
  for (std::size_t i = 0; i < members.size(); ++i) {
    const Digest& digest = digests[i];
    const std::string told = digest.failure.is_ok() ? digest.text : digest.failure.message();
    rows.push_back({members[i].endpoint, members[i].node(),
                    digest.failure.is_ok() ? std::to_string(index) : "-",
                    digest.failure.is_ok() ? std::to_string(digest.records) : "-", told});
    json::object one{{"endpoint", members[i].endpoint}, {"node", members[i].node()}};
    if (digest.failure.is_ok()) {
      one["records"] = digest.records;
      one["digest"] = digest.text;
    } else {
      one["error"] = told;
    }
    list.push_back(std::move(one));
  }
  if (call.format == Format::kJson) {
    call.streams.out << json::serialize(json::object{{"index", index}, {"nodes", list}}) << '\n';
  } else {
    call.print_table(rows);
  }
}

}  // namespace

Status run_cluster_check(Invocation& call) {
  // For all rounds together.
  const auto deadline = std::chrono::steady_clock::now() + call.long_timeout();
  auto members = look_at_cluster(call, call.timeout / 2);
  if (best_member(members, {}) == nullptr) return nobody_answers(members);
  const bool is_replicated = std::any_of(members.begin(), members.end(), [](const Member& member) {
    return member.reached() && member.strategy() != "none";
  });
  if (!is_replicated) return nobody_replicates();
  // Records that expire before every node has begun count as gone on all of them; clocks differ.
  const uint64_t expiry_margin_ms =
      call.has("timeout") ? 2 * static_cast<uint64_t>(call.timeout.count()) : 600'000;
  std::vector<Digest> digests;
  uint64_t index = 0;
  uint64_t newest = 0;
  int misses = 0;
  auto round_began = std::chrono::steady_clock::now();
  // Without writes, all nodes reach the newest index. With writes, they pass one that lies ahead.
  for (int round = 0; round < kRounds; ++round) {
    const Status mixed = check_one_cluster(members);
    if (mixed.reason() == kFormedSeparately) {
      return {StatusCode::CORRUPTION, "the replicas differ, because " + mixed.message()};
    }
    KVHOST_TRY(mixed);
    uint64_t now_ms = 0;
    const uint64_t previous = newest;
    for (const Member& member : members) {
      newest = std::max(newest, member.applied_index());
      now_ms = std::max(now_ms, member.now_ms());
    }
    misses = has(digests, StatusCode::COMPACTED) ? misses + 1 : 0;
    const auto now = std::chrono::steady_clock::now();
    index = newest + lead(misses, newest - previous, now - std::exchange(round_began, now));
    digests = ask_all(members, index, now_ms + expiry_margin_ms, time_until(deadline));
    if (round + 1 == kRounds || std::chrono::steady_clock::now() >= deadline) break;
    if (verdict(digests).code() == StatusCode::CORRUPTION && levels_of(members).size() > 1) {
      pause_until(std::chrono::steady_clock::now() + kLevelPause);
    } else if (!has(digests, StatusCode::COMPACTED) &&
               !has(digests, StatusCode::DEADLINE_EXCEEDED)) {
      break;
    }
    members = look_at_cluster(call, std::min(call.timeout, time_until(deadline)) / 2);
  }
  show(call, members, digests, index);
  excuse_unlisted_members(call, members, digests);
  Status found = verdict(digests);
  if (found.is_ok() && members.size() == 1 && members[0].role() == "leader") {
    call.streams.err << "kvctl: the node names no other member, so nothing was compared\n";
    return {};
  }
  if (found.is_ok() && members.size() == 1) {
    return {StatusCode::NO_QUORUM,
            "the node is not the leader and names no other member, so nothing was compared; list "
            "all members with --endpoint"};
  }
  if (index != 0 || found.code() != StatusCode::CORRUPTION) return found;
  return {StatusCode::NO_QUORUM,
          "the cluster has not formed yet, so its nodes cannot be compared; `kvctl health` shows "
          "what each node is waiting for"};
}

}  // namespace kvhost::kvctl
