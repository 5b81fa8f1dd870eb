#include "kvhost/healing/report_board.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/shell_text.hpp"
#include "kvhost/version.h"

namespace kvhost::host {
namespace {

constexpr int64_t kHealthLifetimeMs = 5'000;
constexpr int64_t kLatestReportMs = 15'000;
constexpr int64_t kReportIntervalMs = 2'500;
constexpr std::size_t kMostSenders = 256;
// A report has 1 KiB.
constexpr std::size_t kMostRefusals = 3;
constexpr std::size_t kMostEvidence = 2;

}  // namespace

ReportBoard::ReportBoard(std::string node_id, uint64_t process) : node_id_(std::move(node_id)) {
  own_.process = process;
  own_.release = KVHOST_VERSION;
  own_.place = health_hash("");
}

HealthReport ReportBoard::own() const {
  const detail::MutexLock lock(mutex_);
  HealthReport report = own_;
  report.cluster = memory_.cluster;
  report.is_withdrawn = memory_.is_withdrawn;
  report.may_be_lossy = memory_.may_be_lossy;
  report.has_stopped = notes_.has_stopped;
  report.differs = !notes_.differing.empty();
  for (const auto& [id, peer] : peers_) {
    if (peer.is_rolled_back && report.refused.size() < kMostRefusals) {
      report.refused.push_back(peer.process);
    }
  }
  // A late report also lacks what this node has seen, and must not displace a refused process.
  for (const bool is_refused : {true, false}) {
    for (const auto& [process, lack] : evidence_) {
      if (lack.is_refused != is_refused || report.evidence.size() == kMostEvidence) continue;
      report.evidence.push_back({process, lack.seen});
    }
  }
  return report;
}

void ReportBoard::update(const std::function<void(HealthReport&)>& change) {
  const detail::MutexLock lock(mutex_);
  change(own_);
}

PulseMemory ReportBoard::memory() const {
  const detail::MutexLock lock(mutex_);
  return memory_;
}

void ReportBoard::change_memory(const std::function<void(PulseMemory&)>& change) {
  const detail::MutexLock lock(mutex_);
  change(memory_);
}

HealingNotes ReportBoard::notes() const {
  const detail::MutexLock lock(mutex_);
  return notes_;
}

void ReportBoard::change_notes(const std::function<void(HealingNotes&)>& change) {
  const detail::MutexLock lock(mutex_);
  change(notes_);
}

bool ReportBoard::rejects_all() const {
  const detail::MutexLock lock(mutex_);
  return is_out();
}

void ReportBoard::distrust_own_data() {
  const detail::MutexLock lock(mutex_);
  distrusts_own_data_ = true;
}

Status ReportBoard::take(const Sender& sender, const boost::json::value* report) {
  PeerHealth peer;
  peer.heard_ms = sender.now_ms;
  if (report != nullptr) {
    auto decoded = HealthReport::from_json(*report);
    if (!decoded) return decoded.error().with_context(sender.id);
    static_cast<HealthReport&>(peer) = std::move(*decoded);
  }
  const detail::MutexLock lock(mutex_);
  if (is_late(sender, peer)) return {StatusCode::CONFLICT, sender.id + " has been replaced"};
  peers_.erase(sender.id);
  // An older release may replace its data directory without this node noticing.
  if (report == nullptr && !sender.may_be_refused) memory_.peers.erase(sender.id);
  const uint64_t cluster = peer.cluster == 0 && peer.rejoin ? peer.rejoin->cluster : peer.cluster;
  const bool is_foreign = cluster != 0 && memory_.cluster != 0 && cluster != memory_.cluster;
  if (report != nullptr && !is_foreign) {
    peer.is_rolled_back = is_rolled_back(sender, peer) || peer.has_stopped;
    note_evidence(sender.id, peer);
    if (sender.may_be_refused && proves_own_rollback(peer)) notes_.has_stopped = true;
    if (sender.is_member && sender.has_answered) answered_[sender.id] = peer.process;
    const auto answered = answered_.find(sender.id);
    peer.has_answered = answered != answered_.end() && answered->second == peer.process;
    // A checkpoint passes on what a member lacks, and may outlive that member.
    if (sender.is_member && peer.may_be_lossy) memory_.may_be_lossy = true;
    if (sender.is_member || peers_.size() < kMostSenders) peers_.emplace(sender.id, peer);
    if (sender.is_member && !peer.is_rolled_back && !peer.rejoin) accepted_[sender.id] = peer;
  }
  return rejection(sender.id, peer);
}

// A report that a member sent just before it was replaced proves no rollback.
bool ReportBoard::is_late(const Sender& sender, const HealthReport& report) {
  const auto seen = memory_.peers.find(sender.id);
  if (!report.pulse || seen == memory_.peers.end()) return false;
  if (seen->second.mark.directory == report.pulse->directory) {
    last_heard_[report.pulse->directory] = {report.process, sender.now_ms};
    return false;
  }
  const auto last = last_heard_.find(report.pulse->directory);
  return last != last_heard_.end() && last->second.first == report.process &&
         sender.now_ms - last->second.second < kLatestReportMs;
}

bool ReportBoard::is_rolled_back(const Sender& sender, const HealthReport& report) {
  if (!report.pulse || memory_.cluster == 0) return false;
  const auto seen = memory_.peers.find(sender.id);
  const bool is_seen = seen != memory_.peers.end();
  // Whether an empty directory may take a member's place is for the strategy to decide.
  const bool is_known = is_seen && seen->second.mark.directory == report.pulse->directory;
  if (!is_known && (report.cluster == 0 || (!is_seen && !sender.is_member))) return false;
  // While either side takes no part, a stale copy's marks must not become evidence against the
  // member itself.
  if (report.has_stopped) return true;
  WitnessedPeers unrecorded;
  if (is_out()) unrecorded = memory_.peers;
  if (!witness_.has_gone_back(is_out() ? unrecorded : memory_.peers, sender.id, *report.pulse,
                              sender.now_ms))
    return false;
  if (!sender.may_be_refused) memory_.peers[sender.id] = {*report.pulse};
  return sender.may_be_refused;
}

void ReportBoard::note_evidence(const std::string& id, const PeerHealth& peer) {
  evidence_.erase(peer.process);
  const auto seen = memory_.peers.find(id);
  // Release 0.5.0 sends no place, and would ignore the evidence.
  if (!peer.pulse || peer.cluster == 0 || peer.has_stopped || peer.place == 0) return;
  if (seen == memory_.peers.end() || !lacks(*peer.pulse, seen->second.mark)) return;
  PulseMark mark = seen->second.mark;
  mark.runs = {mark.runs.back()};
  evidence_[peer.process] = {std::move(mark), peer.heard_ms, peer.is_rolled_back};
}

bool ReportBoard::proves_own_rollback(const HealthReport& report) const {
  if (!own_.pulse || memory_.cluster == 0 || report.cluster != memory_.cluster) return false;
  for (const Evidence& evidence : report.evidence) {
    if (evidence.process == own_.process && lacks(*own_.pulse, evidence.seen)) return true;
  }
  return false;
}

Status ReportBoard::rejection(const std::string& id, const PeerHealth& peer) const {
  if (is_out()) {
    return {StatusCode::CONFLICT,
            "the data of " + node_id_ + " cannot be trusted; run `kvctl doctor` on " + node_id_};
  }
  if (peer.asks_to_rejoin()) {
    return {StatusCode::CONFLICT,
            id + " cannot use its data, and waits for a leader to replace it. To add it yourself, "
                 "restart it with its data directory moved aside"};
  }
  if (peer.is_withdrawn) {
    return {StatusCode::CONFLICT, "the data of " + id +
                                      " differs from that of a majority; run `kvctl cluster "
                                      "replace " +
                                      shell_word(id) + " --address HOST:PORT`"};
  }
  if (!peer.is_rolled_back) return {};
  return {StatusCode::CONFLICT,
          "the disk of " + id + " was rolled back" +
              (peer.has_stopped ? "" : ": " + node_id_ + " has seen it in a later state") +
              "; run `kvctl doctor`"};
}

PeerReports ReportBoard::peers(int64_t now_ms) {
  const detail::MutexLock lock(mutex_);
  std::erase_if(
      peers_, [&](const auto& peer) { return now_ms - peer.second.heard_ms > kHealthLifetimeMs; });
  std::erase_if(evidence_,
                [&](const auto& one) { return now_ms - one.second.heard_ms > kHealthLifetimeMs; });
  return peers_;
}

PeerReports ReportBoard::members(int64_t now_ms) {
  PeerReports all = peers(now_ms);
  const detail::MutexLock lock(mutex_);
  std::erase_if(accepted_,
                [&](const auto& one) { return now_ms - one.second.heard_ms > kReportIntervalMs; });
  for (auto& [id, last] : all) {
    const auto accepted = accepted_.find(id);
    if (accepted != accepted_.end() && accepted->second.process != last.process) {
      last = accepted->second;
    }
  }
  return all;
}

}  // namespace kvhost::host
