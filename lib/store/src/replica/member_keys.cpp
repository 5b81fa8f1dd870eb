#include "replica/member_keys.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "diagnosis/json_path.hpp"
#include "kvhost/assert.hpp"
#include "replica/feature_level.hpp"
#include "replica/guarded_clock.hpp"

namespace kvhost::host {
namespace {

// A report has at most 1 KiB. Each node also checks its own files before it gives up a key.
constexpr std::size_t kMostReportedKeys = 12;

// A field that is absent means kPlaintext.
std::optional<engine::KeyId> reported_key(const boost::json::value* text) {
  if (text == nullptr) return engine::kPlaintext;
  if (!text->is_string()) return std::nullopt;
  return engine::parse_key_id({text->get_string().data(), text->get_string().size()});
}

std::string preference_text(engine::KeyId key) {
  return key == engine::kPlaintext ? "no encryption" : "the key " + engine::key_id_text(key);
}

}  // namespace

Status with_key_remedy(const Status& status) {
  if (status.code() != StatusCode::ENCRYPTION_KEY_MISSING) return status;
  return status.with_message(status.message() +
                             "; the data is intact. Add that key to the provider in [encryption], "
                             "and start the node again");
}

void MemberKeys::configure(engine::KeyId preferred, KeyIds configured) {
  KVHOST_ASSERT(preferred == engine::kPlaintext || configured.contains(preferred),
                "the preferred key is not configured");
  const detail::MutexLock lock(mutex_);
  preferred_ = preferred;
  once_preferred_.insert(preferred);
  configured_ = std::move(configured);
}

engine::KeyId MemberKeys::preferred() const {
  const detail::MutexLock lock(mutex_);
  return preferred_;
}

void MemberKeys::set_stored(const engine::EncryptionState& stored) {
  const detail::MutexLock lock(mutex_);
  was_ever_used_ = stored.was_ever_used();
  needed_.insert(stored.write_key);
  write_key_.store(stored.write_key, std::memory_order_release);
}

void MemberKeys::set_needed(KeyIds needed) {
  const detail::MutexLock lock(mutex_);
  needed_ = std::move(needed);
}

void MemberKeys::add_to_report(boost::json::object& report) const {
  const detail::MutexLock lock(mutex_);
  if (preferred_ != engine::kPlaintext) report["preferred_key"] = engine::key_id_text(preferred_);
  const engine::KeyId current = write_key();
  if (current != engine::kPlaintext) report["write_key"] = engine::key_id_text(current);
  boost::json::array older;
  for (const engine::KeyId key : needed_) {
    if (key == engine::kPlaintext || key == current || older.size() == kMostReportedKeys) continue;
    older.emplace_back(engine::key_id_text(key));
  }
  if (!older.empty()) report["older_keys"] = std::move(older);
}

std::optional<MemberKeys::Report> MemberKeys::parse(const boost::json::value& fields) {
  const auto preferred = reported_key(support::member_of(fields, {"preferred_key"}));
  const auto current = reported_key(support::member_of(fields, {"write_key"}));
  if (!preferred || !current) return std::nullopt;
  Report report{boot_ms(), 0, *preferred, *current, {*current}};
  const boost::json::value* const older = support::member_of(fields, {"older_keys"});
  if (older == nullptr) return report;
  if (!older->is_array()) return std::nullopt;
  for (const boost::json::value& text : older->get_array()) {
    const auto key = reported_key(&text);
    if (!key) return std::nullopt;
    report.needed.insert(*key);
  }
  return report;
}

Status MemberKeys::take_report(std::string_view id, uint64_t level,
                               const boost::json::value& report) {
  std::optional<Report> parsed = parse(report);
  if (!parsed) {
    return {StatusCode::PROTOCOL_ERROR,
            "the key ids reported by " + std::string(id) + " cannot be decoded"};
  }
  parsed->level = level;
  const engine::KeyId key = parsed->write_key;
  const detail::MutexLock lock(mutex_);
  if (const auto member = others_.find(id); member != others_.end()) member->second = parsed;
  if (key == engine::kPlaintext || configured_.contains(key) || once_preferred_.contains(key)) {
    return {};
  }
  const std::string text = engine::key_id_text(key);
  return Status(StatusCode::ENCRYPTION_KEY_MISSING,
                std::string(id) + " encrypts its data with the key " + text +
                    ", which its peer lacks; give all members the same keys in [encryption], and "
                    "send them SIGHUP")
      .with(KVH_DETAIL_KEY_ID, text);
}

void MemberKeys::set_others(const std::vector<std::string>& ids) {
  const detail::MutexLock lock(mutex_);
  std::erase_if(others_, [&](const auto& one) { return std::ranges::count(ids, one.first) == 0; });
  for (const std::string& id : ids) others_.try_emplace(id);
}

std::string MemberKeys::disagreement() const {
  const detail::MutexLock lock(mutex_);
  const int64_t now_ms = boot_ms();
  for (const auto& [id, report] : others_) {
    if (!report || now_ms - report->heard_ms >= kReportLifetimeMs) {
      return id + " has not reported its keys; start that member, or remove it from the cluster";
    }
    if (report->level < kEncryptionLevel) {
      return id + " does not support encryption; upgrade kvhost on that member";
    }
    if (report->preferred != preferred_) {
      return id + " prefers " + preference_text(report->preferred) + ", and this node " +
             preference_text(preferred_) +
             "; give all members the same first key in [encryption], and send them SIGHUP";
    }
  }
  return {};
}

bool MemberKeys::is_contradicted() const {
  const detail::MutexLock lock(mutex_);
  const int64_t now_ms = boot_ms();
  return std::ranges::any_of(others_, [now_ms, own = preferred_](const auto& one) {
    const std::optional<Report>& report = one.second;
    return report && now_ms - report->heard_ms < kReportLifetimeMs && report->preferred != own;
  });
}

bool MemberKeys::wants_level() const {
  {
    const detail::MutexLock lock(mutex_);
    if (preferred_ == engine::kPlaintext && !was_ever_used_) return false;
  }
  return disagreement().empty();
}

std::string MemberKeys::other_need_of(engine::KeyId key) const {
  const detail::MutexLock lock(mutex_);
  for (const auto& [id, report] : others_) {
    if (!report) return id + " may need it, and has not reported since this node started";
    if (report->needed.contains(key)) return id + " needs it";
  }
  return {};
}

bool MemberKeys::is_next(engine::KeyId key) const {
  const detail::MutexLock lock(mutex_);
  return key == preferred_ && std::ranges::all_of(others_, [key](const auto& one) {
           return one.second && one.second->preferred == key;
         });
}

}  // namespace kvhost::host
