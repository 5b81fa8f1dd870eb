#include "kvhost/health/report_board.hpp"

#include <utility>

#include "kvhost/shell_text.hpp"
#include "kvhost/version.h"

namespace kvhost::host {
namespace {

constexpr int64_t kHealthLifetimeMs = 5'000;
constexpr std::size_t kMostSenders = 256;
// A report has 1 KiB.
constexpr std::size_t kMostRefusals = 3;

}  // namespace

ReportBoard::ReportBoard(std::string node_id, uint64_t process) : node_id_(std::move(node_id)) {
  own_.process = process;
  own_.release = KVHOST_VERSION;
}

HealthReport ReportBoard::own() const {
  const support::CheckedLock lock(mutex_);
  HealthReport report = own_;
  report.cluster = memory_.cluster;
  report.is_withdrawn = memory_.is_withdrawn;
  report.may_be_lossy = memory_.may_be_lossy;
  for (const auto& [id, peer] : peers_) {
    if (!peer.is_rolled_back || report.refused.size() == kMostRefusals) continue;
    report.refused.push_back(peer.process);
  }
  return report;
}

void ReportBoard::update(const std::function<void(HealthReport&)>& change) {
  const support::CheckedLock lock(mutex_);
  change(own_);
}

PulseMemory ReportBoard::memory() const {
  const support::CheckedLock lock(mutex_);
  return memory_;
}

void ReportBoard::change_memory(const std::function<void(PulseMemory&)>& change) {
  const support::CheckedLock lock(mutex_);
  change(memory_);
}

void ReportBoard::distrust_own_data() {
  const support::CheckedLock lock(mutex_);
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
  const support::CheckedLock lock(mutex_);
  peers_.erase(sender.id);
  // An older release may replace its data directory without this node noticing.
  if (report == nullptr && !sender.may_be_refused) memory_.peers.erase(sender.id);
  const uint64_t cluster = peer.cluster == 0 && peer.rejoin ? peer.rejoin->cluster : peer.cluster;
  const bool is_foreign = cluster != 0 && memory_.cluster != 0 && cluster != memory_.cluster;
  if (report != nullptr && !is_foreign) {
    peer.is_rolled_back = is_rolled_back(sender, peer);
    // A checkpoint passes on what a member lacks, and may outlive that member.
    if (sender.is_member && peer.may_be_lossy) memory_.may_be_lossy = true;
    if (sender.is_member || peers_.size() < kMostSenders) peers_.emplace(sender.id, peer);
  }
  return rejection(sender.id, peer);
}

bool ReportBoard::is_rolled_back(const Sender& sender, const HealthReport& report) {
  if (!report.pulse || memory_.cluster == 0) return false;
  const auto seen = memory_.peers.find(sender.id);
  const bool is_seen = seen != memory_.peers.end();
  // Whether an empty directory may take a member's place is for the strategy to decide.
  const bool is_known = is_seen && seen->second.mark.directory == report.pulse->directory;
  if (!is_known && (report.cluster == 0 || (!is_seen && !sender.is_member))) return false;
  if (!witness_.has_gone_back(memory_.peers, sender.id, *report.pulse, sender.now_ms)) return false;
  if (!sender.may_be_refused) memory_.peers[sender.id] = {*report.pulse};
  return sender.may_be_refused;
}

Status ReportBoard::rejection(const std::string& id, const PeerHealth& peer) const {
  if (distrusts_own_data_ || memory_.is_withdrawn) {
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
  return {StatusCode::CONFLICT, "the disk of " + id + " was rolled back: " + node_id_ +
                                    " has seen it in a later state; run `kvctl doctor`"};
}

PeerReports ReportBoard::peers(int64_t now_ms) {
  const support::CheckedLock lock(mutex_);
  std::erase_if(
      peers_, [&](const auto& peer) { return now_ms - peer.second.heard_ms > kHealthLifetimeMs; });
  return peers_;
}

}  // namespace kvhost::host
