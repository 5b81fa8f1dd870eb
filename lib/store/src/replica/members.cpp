#include "replica/members.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <functional>

#include "diagnosis/json_path.hpp"
#include "kvhost/engine/write_batch.hpp"
#include "kvhost/size_text.hpp"
#include "kvhost/transport_address.hpp"
#include "kvhost/utf8.hpp"
#include "request/request_checks.hpp"

namespace kvhost::host {
namespace {

// Nodes that are not members report too, for example before they are added.
constexpr std::size_t kMostStrangers = 256;
constexpr std::size_t kMostReportBytes = 1024;
constexpr std::size_t kMostEndpointBytes = 600;

// A batch version that is not listed here needs the newest level. Batches are encrypted later.
uint64_t level_of_batch(std::string_view batch) {
  if (batch.empty() || batch[0] == 1 || batch[0] == 2) return 1;
  return batch[0] >= 3 && batch[0] <= 6 ? static_cast<uint64_t>(batch[0]) : kFeatureLevel;
}

Status check_member_limit(const std::string& id, const char* what, uint64_t size, uint64_t limit) {
  if (size <= limit) return {};
  return {StatusCode::TOO_LARGE, std::string("a ") + what + " of " + std::to_string(size) +
                                     " bytes exceeds the limit of " + exact_size_text(limit) +
                                     " on member " + id +
                                     "; give all members the same [engine] size limits"};
}

Status check_member_limits(const std::string& id, const MemberLimits& limits,
                           std::string_view batch) {
  KVHOST_TRY(check_member_limit(id, "batch", batch.size(), limits.batch));
  engine::WriteBatch::Reader reader(batch);
  for (auto more = reader.next(); more && *more; more = reader.next()) {
    const auto& op = reader.op();
    // The records of request ids are not the client's data.
    if (!op || op->space >= kClientSpaces) continue;
    KVHOST_TRY(check_member_limit(id, "key", op->key.size(), limits.key));
    if (op->type != engine::OpType::kPut) continue;
    KVHOST_TRY(check_member_limit(id, "value", op->value.size(), limits.value));
  }
  return {};
}

}  // namespace

void Members::set_transports(const std::vector<TransportFacts>& transports) {
  const std::lock_guard lock(mutex_);
  own_endpoints_.clear();
  std::size_t bytes = 0;
  for (const TransportFacts& transport : transports) {
    if (transport.addresses.empty() || !is_utf8(transport.addresses[0])) continue;
    const auto first = std::ranges::find(transports, transport.name, &TransportFacts::name);
    const std::string name = first->uses_tls == transport.uses_tls
                                 ? transport.name
                                 : alternate_name(transport.name, transport.uses_tls);
    boost::system::error_code ignored;
    std::string address =
        support::text_at(boost::json::parse(transport.info_json, ignored), {"advertise"});
    if (address.empty()) address = transport.addresses[0];
    bytes += boost::json::serialize(boost::json::array{name, address}).size();
    if (bytes <= kMostEndpointBytes) own_endpoints_.try_emplace(name, address);
  }
}

std::map<std::string, std::string> Members::endpoints() const {
  const std::lock_guard lock(mutex_);
  std::map<std::string, std::string> all;
  for (const std::string& id : others_.value_or(std::vector<std::string>())) {
    const auto peer = peers_.find(id);
    if (peer != peers_.end() && !peer->second.endpoints.empty()) all[id] = peer->second.endpoints;
  }
  return all;
}

std::string Members::report() const {
  boost::json::object endpoints;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [transport, address] : own_endpoints_) endpoints[transport] = address;
  }
  boost::json::object fields{{"level", levels_.supported},
                             {"cluster_level", level()},
                             {"wall_ms", engine::system_clock().wall_ms()},
                             {"max_key", limits_.key},
                             {"max_value", limits_.value},
                             {"max_batch", limits_.batch},
                             {"access", access_digest_.load()},
                             {"full", is_full_ ? 1 : 0},
                             {"forwards", forwards_ ? 1 : 0},
                             {"reads", boot_ms() < ready_until_ms_ ? 1 : 0}};
  if (levels_.wanted > kLastAutomaticLevel) fields["wanted_level"] = levels_.wanted;
  keys_.add_to_report(fields);
  if (const ReplicaMonitor* const own = monitor()) fields["disk"] = own->report();
  // Only kvctl needs the endpoints, so they give way.
  for (;; endpoints.erase(std::prev(endpoints.end()))) {
    fields["endpoints"] = endpoints;
    std::string text = boost::json::serialize(fields);
    if (text.size() <= kMostReportBytes || endpoints.empty()) return text;
  }
}

Status Members::take_report(std::string_view id, std::string_view report, bool has_answered) {
  Peer peer;
  peer.heard_ms = boot_ms();
  boost::json::value fields;
  if (!report.empty()) {
    boost::system::error_code failure;
    fields = boost::json::parse({report.data(), report.size()}, failure);
    bool is_valid = fields.is_object();
    const auto number = [&](const char* name) -> uint64_t {
      const auto* const found = is_valid ? fields.get_object().if_contains(name) : nullptr;
      is_valid = found != nullptr && found->is_int64() && found->get_int64() >= 0;
      return is_valid ? static_cast<uint64_t>(found->get_int64()) : 0;
    };
    peer.level = number("level");
    peer.cluster_level = number("cluster_level");
    peer.offset_ms = static_cast<int64_t>(number("wall_ms")) - peer.heard_ms;
    peer.limits = {number("max_key"), number("max_value"), number("max_batch")};
    if (is_valid && fields.get_object().contains("access")) peer.access_digest = number("access");
    if (is_valid && fields.get_object().contains("full")) peer.is_full = number("full") != 0;
    if (is_valid && fields.get_object().contains("forwards")) {
      peer.forwards = number("forwards") != 0;
    }
    if (is_valid && fields.get_object().contains("reads")) {
      peer.is_ready_for_reads = number("reads") != 0;
    }
    if (is_valid && fields.get_object().contains("wanted_level")) {
      peer.wanted_level = number("wanted_level");
    }
    if (!is_valid) {
      return {StatusCode::PROTOCOL_ERROR,
              "the version and limits reported by " + std::string(id) + " cannot be decoded"};
    }
    if (const auto* const endpoints = fields.get_object().if_contains("endpoints")) {
      peer.endpoints = boost::json::serialize(*endpoints);
    }
  }
  if (peer.level < level()) {
    return {StatusCode::FORMAT_UNSUPPORTED,
            std::string(id) + " has feature level " + std::to_string(peer.level) +
                ", but this cluster requires level " + std::to_string(level()) +
                "; upgrade kvhost on that node"};
  }
  // The monitor must not see such a peer, because its refusals cause replacements.
  KVHOST_TRY(keys_.take_report(id, peer.level, fields));
  std::unique_lock lock(mutex_);
  if (peers_.size() > kMostStrangers + (others_ ? others_->size() : 0)) {
    std::erase_if(peers_, [&](const auto& one) {
      return !others_ || std::find(others_->begin(), others_->end(), one.first) == others_->end();
    });
  }
  peers_.insert_or_assign(std::string(id), peer);
  compare_limits();
  const bool is_member = others_ && std::ranges::count(*others_, id) != 0;
  lock.unlock();
  ReplicaMonitor* const own = monitor();
  if (own == nullptr) return {};
  return own->take_report(id, support::member_of(fields, {"disk"}), {is_member, has_answered});
}

void Members::set_others(std::vector<std::string> ids) {
  const std::lock_guard lock(mutex_);
  keys_.set_others(ids);
  others_ = std::move(ids);
  compare_limits();
}

void Members::compare_limits() {
  have_other_limits_ =
      others_ && std::any_of(others_->begin(), others_->end(), [&](const auto& id) {
        const auto peer = peers_.find(id);
        return peer != peers_.end() && peer->second.limits.value_or(limits_) != limits_;
      });
}

bool Members::are_known() const {
  const std::lock_guard lock(mutex_);
  return others_.has_value();
}

bool Members::has_others() const {
  const std::lock_guard lock(mutex_);
  return others_ && !others_->empty();
}

const Members::Peer* Members::recent(const std::string& id, int64_t now_ms) const {
  const auto peer = peers_.find(id);
  const bool is_recent = peer != peers_.end() && now_ms - peer->second.heard_ms < kReportLifetimeMs;
  return is_recent ? &peer->second : nullptr;
}

// The result is the latest time that a majority of the clocks have reached, so no minority can move
// it forwards.
uint64_t Members::agreed_time_ms(bool is_leader) {
  const uint64_t own = clock_.wall_ms();
  const std::lock_guard lock(mutex_);
  if (!others_ || others_->empty()) return is_leader ? own : 0;
  const int64_t now = boot_ms();
  std::vector<uint64_t> clocks = {engine::system_clock().wall_ms()};
  for (const std::string& id : *others_) {
    const Peer* const peer = recent(id, now);
    if (peer == nullptr) continue;
    if (peer->offset_ms) {
      // The sum is at least the reported time, which may be the largest int64_t.
      clocks.push_back(static_cast<uint64_t>(now) + static_cast<uint64_t>(*peer->offset_ms));
    } else if (is_leader) {
      clocks.push_back(own);
    }
  }
  const std::size_t majority = (others_->size() + 1) / 2 + 1;
  std::sort(clocks.begin(), clocks.end(), std::greater<>());
  if (clocks.size() >= majority) {
    has_had_majority_ = true;
    return clocks[majority - 1];
  }
  // A strategy with small quorums can lead without a majority, and its downtime must count.
  return is_leader && !has_had_majority_ ? std::min(own, clocks.back()) : 0;
}

// A level between the wanted ones would end the way back, and turn no feature on.
uint64_t Members::wanted_level(uint64_t most) const {
  uint64_t highest = std::min(most, kLastAutomaticLevel);
  const auto consider = [&](uint64_t wanted) {
    if (wanted <= most) highest = std::max(highest, wanted);
  };
  consider(levels_.wanted);
  if (keys_.wants_level()) consider(kEncryptionLevel);
  const int64_t now = boot_ms();
  for (const std::string& id : others_.value_or(std::vector<std::string>())) {
    if (const Peer* const peer = recent(id, now)) consider(peer->wanted_level);
  }
  return highest;
}

uint64_t Members::reachable_level(bool is_leader) const {
  const std::lock_guard lock(mutex_);
  if (!others_)
    return is_assumed_alone_ ? std::max(wanted_level(levels_.supported), level()) : level();
  const int64_t now = boot_ms();
  uint64_t lowest = is_leader ? levels_.supported : 1;
  uint64_t in_force = level();
  for (const std::string& id : *others_) {
    const Peer* const peer = recent(id, now);
    lowest = std::min(lowest, peer != nullptr ? peer->level : 1);
    if (peer != nullptr) in_force = std::max(in_force, peer->cluster_level);
  }
  return std::min(levels_.supported, std::max(wanted_level(lowest), in_force));
}

bool Members::is_level_settled(int64_t since_ms) const {
  const uint64_t in_force = level();
  // A follower also hears from every member, so it knows what its leader will decide.
  if (reachable_level(/*is_leader=*/true) > in_force) return false;
  const std::lock_guard lock(mutex_);
  if (in_force >= wanted_level(levels_.supported)) return true;
  if (boot_ms() - since_ms >= kReportLifetimeMs) return true;
  return others_ && std::ranges::any_of(*others_, [&](const std::string& id) {
           const auto peer = peers_.find(id);
           return peer != peers_.end() && peer->second.heard_ms > since_ms &&
                  peer->second.level <= in_force;
         });
}

std::string Members::key_disagreement() const {
  if (are_known() || is_assumed_alone_) return keys_.disagreement();
  return "the replication strategy has not named the other members; if this lasts, use a strategy "
         "that exchanges member reports";
}

Status Members::admit_encrypted() const {
  if (keys_.write_key() == engine::kPlaintext || level() >= kEncryptionLevel) return {};
  // A rotation may begin before a follower has learned the level from its leader.
  if (reachable_level(/*is_leader=*/true) >= kEncryptionLevel) has_agreed_on_key_ = true;
  if (has_agreed_on_key_) return {};
  const std::string cause = key_disagreement();
  return {StatusCode::NOT_SUPPORTED,
          "encrypted writes require that all members have reported the same key" +
              (cause.empty() ? "; run `kvctl doctor` on each member" : ", but " + cause)};
}

Status Members::admit(std::string_view batch) const {
  KVHOST_TRY(admit_encrypted());
  // In a new cluster, a follower may learn the level only with the leader's next report.
  const uint64_t needed = level_of_batch(batch);
  if (needed > level() && needed > reachable_level(/*is_leader=*/true)) {
    return {StatusCode::NOT_SUPPORTED,
            "this write requires feature level " + std::to_string(needed) +
                (are_known() ? ", which some members have not reported; start all members, and "
                               "upgrade kvhost on them"
                             : ", but the replication strategy exchanges no member reports, so the "
                               "levels of the other members are unknown")};
  }
  if (!have_other_limits_.load(std::memory_order_relaxed)) return {};
  const std::lock_guard lock(mutex_);
  for (const std::string& id : others_.value_or(std::vector<std::string>())) {
    const auto peer = peers_.find(id);
    if (peer == peers_.end()) continue;
    KVHOST_TRY(check_member_limits(id, peer->second.limits.value_or(limits_), batch));
  }
  return {};
}

Members::ByFreeSpace Members::by_free_space() const {
  const std::lock_guard lock(mutex_);
  const int64_t now = boot_ms();
  ByFreeSpace members;
  for (const std::string& id : others_.value_or(std::vector<std::string>())) {
    const Peer* const peer = recent(id, now);
    (peer != nullptr && peer->is_full ? members.full : members.roomy).push_back(id);
  }
  return members;
}

void Members::set_ready_for_reads(bool is_ready) {
  ready_until_ms_ = is_ready ? boot_ms() + kReportLifetimeMs : 0;
}

std::vector<std::string> Members::ready_for_reads(const std::string& own_id) const {
  const std::lock_guard lock(mutex_);
  const int64_t now = boot_ms();
  std::vector<std::string> ids;
  if (now < ready_until_ms_) ids.push_back(own_id);
  for (const std::string& id : others_.value_or(std::vector<std::string>())) {
    const Peer* const peer = recent(id, now);
    if (peer != nullptr && peer->is_ready_for_reads) ids.push_back(id);
  }
  return ids;
}

std::string Members::with_other_limits() const {
  return members_where([&](const Peer& peer) { return peer.limits.value_or(limits_) != limits_; });
}

std::string Members::with_other_access() const {
  return members_where([&](const Peer& peer) { return peer.access_digest != access_digest_; });
}

std::string Members::with_other_forwarding() const {
  return members_where([&](const Peer& peer) { return peer.forwards == !forwards_; });
}

std::string Members::members_where(const std::function<bool(const Peer&)>& differs) const {
  const std::lock_guard lock(mutex_);
  std::string ids;
  for (const std::string& id : others_.value_or(std::vector<std::string>())) {
    const auto peer = peers_.find(id);
    if (peer == peers_.end() || !differs(peer->second)) continue;
    ids += (ids.empty() ? "" : ", ") + id;
  }
  return ids;
}

}  // namespace kvhost::host
