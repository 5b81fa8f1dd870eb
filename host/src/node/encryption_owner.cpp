#include "node/encryption_owner.hpp"

#include <algorithm>
#include <utility>

#include "metrics/owner_metrics.hpp"
#include "node/key_loader.hpp"
#include "support/periodic_thread.hpp"

namespace kvhost::host {
namespace {

using Steady = std::chrono::steady_clock;
constexpr std::chrono::milliseconds kKeyStepInterval{200};

// Reading the headers of many files takes at most a hundredth of the time.
Steady::time_point next_scan(Steady::time_point began, Steady::duration least_pause) {
  const Steady::time_point now = Steady::now();
  return now + std::max(least_pause, (now - began) * 100);
}

std::vector<std::string> plaintext_outputs_of(const NodeSettings& settings) {
  std::vector<std::string> outputs;
  if (std::ranges::count(settings.services, "changelog", &ComponentSettings::plugin) != 0) {
    outputs.emplace_back("the changelog");
  }
  if (!settings.security.audit_file.empty()) outputs.emplace_back("the audit log");
  return outputs;
}

}  // namespace

Result<NodeKeys> EncryptionOwner::load_keys(const NodeSettings& settings) {
  NodeKeys keys;
  KVHOST_TRY_ASSIGN(const ConfiguredKeys loaded, load_node_keys(settings, context_.services));
  for (const std::string& key : loaded.keys) {
    KVHOST_TRY_ASSIGN(const engine::KeyId id, engine::add_key(key));
    if (std::ranges::count(keys.ids, id) == 0) keys.ids.push_back(id);
  }
  if (loaded.is_enabled && !keys.ids.empty()) keys.preferred = keys.ids.front();
  return keys;
}

void EncryptionOwner::adopt(NodeKeys keys) {
  const NodeSettings& settings = context_.settings;
  membership_.members().keys().configure(keys.preferred, {keys.ids.begin(), keys.ids.end()});
  const detail::MutexLock lock(mutex_);
  keys_ = std::move(keys);
  summary_.provider = settings.key_provider ? settings.key_provider->plugin : "";
  summary_.plaintext_outputs = plaintext_outputs_of(settings);
}

Status EncryptionOwner::load() {
  KVHOST_TRY_ASSIGN(NodeKeys keys, load_keys(context_.settings));
  adopt(std::move(keys));
  return {};
}

Status EncryptionOwner::open() {
  engine::Engine& database = storage_.engine();
  change_.emplace(database, membership_.members(), membership_.strategy() == nullptr,
                  context_.node_log);
  const Status followed = change_->follow();
  // A node on a full disk must still serve reads. It refuses writes until step() has succeeded.
  const bool would_write_plaintext =
      database.encryption().write_key == engine::kPlaintext && database.background_error().is_ok();
  return would_write_plaintext ? followed : Status();
}

void EncryptionOwner::start() {
  context_.services.metrics().add_source(this);
  start_thread_if_used();
}

void EncryptionOwner::start_thread_if_used() {
  if (thread_.joinable()) return;
  if (!context_.settings.key_provider && !storage_.engine().encryption().was_ever_used()) return;
  count_keys();
  is_in_use_ = true;
  thread_ = support::repeat_on_thread("kvhost-keys", {}, [this] {
    step();
    return kKeyStepInterval;
  });
}

void EncryptionOwner::stop() {
  context_.services.metrics().remove_source(this);
  thread_ = {};
}

Status EncryptionOwner::check_is_not_needed(engine::KeyId key, const KeyIds& needed) const {
  const MemberKeys& members = membership_.members().keys();
  const std::string need = needed.contains(key) || members.is_next(key)
                               ? "this node needs it"
                               : members.other_need_of(key);
  if (need.empty()) return {};
  return {StatusCode::CONFIG_ERROR,
          "[encryption]: the key " + engine::key_id_text(key) + " is missing, but " + need +
              ". Keep the section and this key until `kvctl encryption status` reports that no "
              "member needs it. To stop using it, put a new key first, or set enabled = false"};
}

Result<NodeKeys> EncryptionOwner::prepare(const NodeSettings& next) {
  KVHOST_TRY_ASSIGN(NodeKeys keys, load_keys(next));
  std::vector<engine::KeyId> omitted;
  {
    const detail::MutexLock lock(mutex_);
    omitted = keys_.ids;
  }
  for (const engine::KeyId key : keys.ids) std::erase(omitted, key);
  // A new member that was started with a wrong key has nothing to lose.
  if (omitted.empty() || change_->is_unused()) return keys;
  KVHOST_TRY_ASSIGN(const KeyCensus census, take_census(storage_.engine(), erased_through()));
  for (const engine::KeyId key : omitted) KVHOST_TRY(check_is_not_needed(key, census.needed));
  return keys;
}

void EncryptionOwner::apply(NodeKeys keys) {
  adopt(std::move(keys));
  start_thread_if_used();
}

uint64_t EncryptionOwner::erased_through() const {
  const ReplicationAdapter* const ordering = membership_.ordering();
  const bool has_log = ordering != nullptr && (ordering->traits() & KVH_TRAIT_OWN_LOG) != 0;
  if (!has_log) return UINT64_MAX;
  return last_old_entry(storage_.engine().encryption()) == 0 ? 0 : ordering->view().erased_through;
}

void EncryptionOwner::step() {
  const engine::KeyId old_key = membership_.members().keys().write_key();
  // A failure becomes the obstacle.
  static_cast<void>(change_->follow());
  const Steady::time_point now = Steady::now();
  if (ReplicationAdapter* const ordering = membership_.ordering()) {
    change_->erase_log(ordering->state_machine(), erased_through(), now);
  }
  if (now >= next_census_ || old_key != membership_.members().keys().write_key()) count_keys();
  look_at_kept_directories(now);
  const std::string obstacle = change_->obstacle();
  const detail::MutexLock lock(mutex_);
  summary_.obstacle = obstacle.empty() ? census_failure_ : obstacle;
  // A peer or a compaction can begin to use a key while a reload removes it.
  for (const engine::KeyId key : needed_) {
    if (key == engine::kPlaintext || std::ranges::count(keys_.ids, key) != 0) continue;
    if (!engine::check_key(key, {}) || change_->is_unused()) continue;
    summary_.obstacle = "this node's data has the key " + engine::key_id_text(key) +
                        ", which was removed; add it to [encryption] again and send SIGHUP, "
                        "because the next start needs it";
  }
}

void EncryptionOwner::count_keys() {
  const uint64_t erased = erased_through();
  const Steady::time_point began = Steady::now();
  auto census = take_census(storage_.engine(), erased);
  next_census_ = next_scan(began, std::chrono::seconds(1));
  census_failure_ = census ? "" : "fix the cause of this error: " + census.error().message();
  const detail::MutexLock lock(mutex_);
  if (census) {
    needed_ = std::move(census->needed);
    summary_.usage = std::move(census->usage);
  } else {
    needed_.insert(keys_.ids.begin(), keys_.ids.end());
  }
  membership_.members().keys().set_needed(needed_);
}

// backup_dir may be on a network, and must not hold up a change of the key.
void EncryptionOwner::look_at_kept_directories(Steady::time_point now) {
  const detail::MutexLock lock(mutex_);
  if (now < next_kept_look_) return;
  const Status posted = context_.services.executor().post(KVH_LANE_BACKGROUND, [this] {
    const Steady::time_point began = Steady::now();
    auto kept =
        find_kept_directories(data_dir_, backup_dir_, membership_.members().keys().write_key());
    const detail::MutexLock inner(mutex_);
    summary_.kept_directories = std::move(kept);
    next_kept_look_ = next_scan(began, std::chrono::seconds(2));
  });
  if (posted) next_kept_look_ = Steady::time_point::max();
}

std::optional<support::EncryptionSummary> EncryptionOwner::summary() const {
  if (!is_in_use_) return std::nullopt;
  const engine::KeyId write_key = membership_.members().keys().write_key();
  const detail::MutexLock lock(mutex_);
  support::EncryptionSummary summary = summary_;
  summary.preferred_key = engine::key_id_text(keys_.preferred);
  summary.write_key = engine::key_id_text(write_key);
  for (const engine::KeyId key : keys_.ids) {
    summary.configured_keys.push_back(engine::key_id_text(key));
  }
  KeyIds needed = needed_;
  needed.insert(write_key);
  for (const engine::KeyId key : needed) summary.needed_keys.push_back(engine::key_id_text(key));
  return summary;
}

void EncryptionOwner::collect(std::vector<MetricFamily>& out) {
  collect_encryption_metrics(summary().value_or(support::EncryptionSummary()), out);
}

}  // namespace kvhost::host
