// kvh_store.info: what the node knows, section by section.
#include "admin/info_sections.hpp"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "access/whoami.hpp"
#include "admin/engine_json.hpp"
#include "admin/own_findings.hpp"
#include "admin/readiness.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/utf8.hpp"
#include "replica/feature_level.hpp"
#include "shard/shard_info.hpp"
#include "support/line_text.hpp"

namespace kvhost::host {
namespace {

namespace json = boost::json;
using detail::to_view;

std::string_view state_name(StoreState state) {
  switch (state) {
    case StoreState::kStarting:
      return "starting";
    case StoreState::kReady:
      return "ready";
    case StoreState::kDraining:
      return "draining";
    default:
      return "stopped";
  }
}

// Words of others: bytes that are no UTF-8 would spoil the whole answer.
std::string foreign_text(std::string_view text) {
  return std::string(json::parse(support::json_string(text)).as_string());
}

// Text of others as JSON; what does not parse comes as a string.
json::value embedded(std::string_view text) {
  boost::system::error_code failure;
  json::value value = json::parse({text.data(), text.size()}, failure);
  return failure ? json::value(foreign_text(text)) : value;
}

Result<json::value> health(AdminParts& admin, engine::Engine*) {
  const auto failure =
      admin.core.node == nullptr ? std::nullopt : admin.core.node->components.liveness_failure();
  json::object section{{"status", failure ? "hung" : "ok"},
                       {"state", state_name(admin.core.state.load())}};
  if (failure) section["reason"] = *failure;
  return json::value(std::move(section));
}

Result<json::value> ready(AdminParts& admin, engine::Engine*) {
  const auto [reasons, serves_reads] = readiness_of(admin);
  return support::to_json(
      support::NodeReadiness{.ready = reasons.empty(),
                             .state = std::string(state_name(admin.core.state.load())),
                             .reasons = reasons,
                             .ready_for_reads = serves_reads});
}

support::NodeSummary node_summary(StoreCore& core) {
  support::NodeSummary out;
  if (core.node != nullptr) {
    out.id = core.node->id;
    out.version = core.node->version;
    const NodeFindings found = core.node->findings();
    engine::Engine* const engine = core.engine.load();
    const bool had_key = engine != nullptr && engine->encryption().was_ever_used();
    out.oldest_release =
        oldest_release(std::max(found.feature_level, had_key ? kEncryptionLevel : 0));
    out.clock_skew_ms = found.clock_skew_ms;
    out.max_clock_leap_ms = found.max_clock_leap_ms;
    out.last_reload_failed = found.has_last_reload_failed;
    if (!found.pending_restart.empty()) out.pending_restart = found.pending_restart;
    if (found.has_config_changed) out.config_changed = true;
    out.disk_free_bytes = found.disk_free_bytes;
    out.disk_size_bytes = found.disk_size_bytes;
    out.last_backup_ms = found.last_backup_ms;
  }
  out.state = state_name(core.state.load());
  out.instance = std::to_string(core.opened_ns);
  out.uptime_seconds = (monotonic_ns() - core.opened_ns) / 1'000'000'000;
  return out;
}

support::ReplicationSummary replication_summary(StoreCore& core) {
  support::ReplicationSummary out;
  out.strategy = core.ordering == nullptr ? "none" : core.ordering->name();
  const NodeFindings found = core.node == nullptr ? NodeFindings() : core.node->findings();
  if (found.strategy_changes != 0) out.strategy_changes = found.strategy_changes;
  out.configured_strategy = found.configured_strategy;
  if (core.ordering == nullptr) return out;
  const ReplicaFacts facts = core.ordering->facts();
  constexpr std::array<std::string_view, 5> kRoles = {"none", "leader", "follower", "candidate",
                                                      "learner"};
  if (facts.role < kRoles.size()) out.role = kRoles[facts.role];
  if (const auto leader = core.ordering->leader_hint()) out.leader = foreign_text(*leader);
  out.own_log = (core.ordering->traits() & KVH_TRAIT_OWN_LOG) != 0;
  out.applied_index = facts.applied_index;
  out.durable_index = facts.durable_index;
  if (core.node != nullptr) {
    out.may_bootstrap = found.may_bootstrap;
    out.feature_level = found.feature_level;
    out.members_with_other_limits = foreign_text(found.members_with_other_limits);
    out.members_with_other_access = foreign_text(found.members_with_other_access);
    if (!found.members_with_other_forwarding.empty()) {
      out.members_with_other_forwarding = foreign_text(found.members_with_other_forwarding);
    }
    std::vector<std::string>& ready = out.members_ready_for_reads.emplace();
    for (const std::string& id : found.members_ready_for_reads) ready.push_back(foreign_text(id));
    json::object& endpoints = out.member_endpoints.emplace().emplace_object();
    for (const auto& [id, text] : core.node->membership.member_endpoints()) {
      if (is_utf8(id)) endpoints[id] = embedded(text);
    }
  }
  out.traits = support::trait_names(core.ordering->traits());
  out.view = core.ordering->view();
  json::value& status = out.status.verbatim.emplace(embedded(core.ordering->status()));
  // Raw buckets are of no use to a reader, and the metrics show them.
  if (status.is_object()) status.get_object().stable_erase("log_syncs");
  return out;
}

support::SecuritySummary security_summary(StoreCore& core) {
  const NodeFindings found = core.node == nullptr ? NodeFindings() : core.node->findings();
  const auto now_s = static_cast<int64_t>(engine::system_clock().wall_ms() / 1000);
  std::vector<support::CertificateSummary> certificates;
  for (const CertificateExpiry& certificate : found.certificates) {
    certificates.push_back({.use = certificate.use,
                            .file = foreign_text(certificate.file),
                            .flaw = foreign_text(certificate.flaw),
                            .expires_in_seconds = certificate.expires_at_s - now_s});
  }
  return {.mode = core.settings.requires_login    ? "authenticated"
                  : core.settings.allows_insecure ? "insecure"
                                                  : "protected",
          .certificates = std::move(certificates),
          .dropped_audit_events = found.dropped_audit_events,
          .stored_users_revision = found.stored_users_revision};
}

std::vector<support::TransportSummary> transport_summaries(
    const std::vector<TransportFacts>& transports) {
  std::vector<support::TransportSummary> out;
  for (const auto& transport : transports) {
    support::TransportSummary& one = out.emplace_back();
    one.name = transport.name;
    for (const auto& address : transport.addresses) one.addresses.push_back(foreign_text(address));
    one.tls = transport.uses_tls;
    if (!transport.info_json.empty()) one.info.verbatim = embedded(transport.info_json);
  }
  return out;
}

support::DatabaseSummary database_summary(const engine::DatabaseIdentity& identity) {
  std::vector<std::string> ancestors;
  for (std::size_t i = 0; i + 1 < identity.incarnations.size(); ++i) {
    ancestors.emplace_back(engine::identity_text(identity.incarnations[i]));
  }
  return {.id = engine::identity_text(identity.id),
          .incarnation = engine::identity_text(identity.incarnation()),
          .ancestors = std::move(ancestors),
          .first_version = identity.first_sequence,
          .predates_ids = identity.predates_ids};
}

Result<json::value> status(AdminParts& admin, engine::Engine* engine) {
  support::NodeStatus out;
  out.node = node_summary(admin.core);
  if (engine != nullptr) {
    out.engine.emplace(engine_summary(*engine));
    const engine::DatabaseIdentity identity = engine->identity();
    if (identity.id != 0) out.database.emplace(database_summary(identity));
  }
  if (const auto history =
          engine == nullptr ? engine::HistoryStatistics() : engine->history_statistics();
      history.is_enabled) {
    out.history = support::HistorySummary{.floor_version = history.floor_version,
                                          .floor_ms = history.floor_ms,
                                          .files = history.files,
                                          .bytes = history.bytes,
                                          .gaps = history.gaps};
  }
  out.replication = replication_summary(admin.core);
  if (admin.router.is_enabled()) out.shard = admin.router.cached()->record.shard;
  if (admin.core.node != nullptr) {
    out.transports = transport_summaries(admin.core.node->components.transports());
  } else if (admin.planned) {
    out.node.id = admin.planned->id;
    out.replication.strategy = admin.planned->strategy;
    out.replication.traits = support::trait_names(admin.planned->traits);
    out.transports = transport_summaries(admin.planned->transports);
  }
  out.security = security_summary(admin.core);
  if (admin.core.node != nullptr) {
    out.filters = admin.core.node->components.filters();
    if (admin.core.node->encryption) out.encryption = admin.core.node->encryption();
    out.disk = admin.core.node->membership.disk_health();
    if (auto troubles = admin.core.node->components.plugin_troubles(); !troubles.empty()) {
      out.plugin_troubles = std::move(troubles);
    }
  }
  out.pace = admin.pace.summary();
  out.sessions = admin.core.counters->sessions.load();
  out.pending_calls = admin.core.pending.size();
  return support::to_json(out);
}

Status no_engine(StoreCore& core) {
  const Status serving = core.check_serving();
  return serving.is_ok() ? Status(StatusCode::STARTING, "the node has not opened its data yet")
                         : serving;
}

Result<json::value> stats(AdminParts& admin, engine::Engine* engine) {
  if (engine == nullptr) return no_engine(admin.core);
  engine::Statistics statistics = engine->statistics();
  add_log_syncs(admin.core, statistics);
  return support::to_json(support::NodeStats{.engine = engine_stats(statistics),
                                             .store = store_stats(*admin.core.counters),
                                             .pending_calls = admin.core.pending.size()});
}

Result<json::value> lsm(AdminParts& admin, engine::Engine* engine) {
  if (engine == nullptr) return no_engine(admin.core);
  return support::to_json(lsm_tree(*engine));
}

Result<json::value> shards(AdminParts& admin, engine::Engine* engine) {
  if (engine == nullptr) return no_engine(admin.core);
  return shards_json(admin.router, *engine);
}

Result<json::value> plugins(AdminParts& admin, engine::Engine*) {
  return admin.core.node == nullptr ? json::value(json::array())
                                    : embedded(admin.core.node->components.plugins_json());
}

Result<json::value> config(AdminParts& admin, engine::Engine*) {
  if (admin.core.node != nullptr) return embedded(admin.core.node->components.config_json());
  return admin.planned ? embedded(admin.planned->config_json) : json::value(json::object());
}

Result<json::value> findings(AdminParts& admin, engine::Engine* engine) {
  support::NodeSections sections;
  KVHOST_TRY_ASSIGN(const json::value ready_section, ready(admin, engine));
  sections.ready = support::from_json<support::NodeReadiness>(ready_section);
  KVHOST_TRY_ASSIGN(const json::value status_section, status(admin, engine));
  sections.status = support::from_json<support::NodeStatus>(status_section);
  KVHOST_TRY_ASSIGN(const json::value stats_section, stats(admin, engine));
  sections.stats = support::from_json<support::NodeStats>(stats_section);
  KVHOST_TRY_ASSIGN(const json::value own_plugins, plugins(admin, engine));
  sections.plugins = support::from_json<support::NodePlugins>(own_plugins);
  KVHOST_TRY_ASSIGN(const json::value own_shards, shards(admin, engine));
  sections.shards = support::from_json<support::NodeShards>(own_shards);
  return json::value(own_findings(sections));
}

Result<json::value> rates(AdminParts& admin, engine::Engine*) {
  return json::value(admin.rates.to_json(monotonic_ns()));
}

Result<json::value> activity(AdminParts& admin, engine::Engine*) {
  return support::to_json(admin.core.activity.report());
}

Result<json::value> slow(AdminParts& admin, engine::Engine* engine) {
  const uint64_t now_ns = monotonic_ns();
  if (engine != nullptr) admin.pace.sample_syncs(engine->statistics(), now_ns);
  return support::to_json(admin.core.activity.slow_log.report());
}

// For a caller without a session. tell_whoami() answers a session.
Result<json::value> whoami(AdminParts&, engine::Engine*) {
  return json::value(whoami_json(nullptr));
}

struct Section {
  std::string_view name;
  Result<json::value> (*tell)(AdminParts& admin, engine::Engine* engine);
  uint32_t rights;
};
// "activity", "lsm" and "slow" show keys, and "config" shows the grants of all roles.
constexpr std::array<Section, 13> kSections = {{{"activity", &activity, KVH_RIGHT_ADMIN},
                                                {"config", &config, KVH_RIGHT_ADMIN},
                                                {"findings", &findings, KVH_RIGHT_MONITOR},
                                                {"health", &health, 0},
                                                {"lsm", &lsm, KVH_RIGHT_ADMIN},
                                                {"plugins", &plugins, KVH_RIGHT_MONITOR},
                                                {"rates", &rates, KVH_RIGHT_MONITOR},
                                                {"ready", &ready, 0},
                                                {"shards", &shards, KVH_RIGHT_MONITOR},
                                                {"slow", &slow, KVH_RIGHT_ADMIN},
                                                {"stats", &stats, KVH_RIGHT_MONITOR},
                                                {"status", &status, KVH_RIGHT_MONITOR},
                                                {"whoami", &whoami, KVH_RIGHT_MONITOR}}};

Result<json::value> tell(AdminParts& admin, std::string_view name) {
  for (const auto& section : kSections) {
    if (section.name == name) return section.tell(admin, admin.core.engine.load());
  }
  std::string message =
      "unknown section \"" + std::string(name.substr(0, 100)) + "\"; the sections are";
  for (const auto& section : kSections) message.append(" ").append(section.name);
  return Status(StatusCode::UNKNOWN_ROUTE, std::move(message));
}

}  // namespace

uint32_t rights_for_section(std::string_view name) {
  for (const auto& section : kSections) {
    if (section.name == name) return section.rights;
  }
  return KVH_RIGHT_MONITOR;
}

int32_t tell_whoami(AdminParts& admin, uint64_t session, kvh_bytes_sink sink, kvh_error* error) {
  if (const Status open = admin.core.sessions.check(session); !open) {
    return detail::write_status(error, open);
  }
  const auto principal = admin.authorizer.principal(session);
  if (!principal) return detail::write_status(error, principal.error());
  detail::send(sink, json::serialize(whoami_json(principal->get())));
  return KVH_OK;
}

int32_t tell_info(AdminParts& admin, kvh_bytes section, kvh_bytes_sink sink, kvh_error* error) {
  const Result<json::value> told = tell(admin, to_view(section));
  if (!told) return detail::write_status(error, told.error());
  detail::send(sink, json::serialize(*told));
  return KVH_OK;
}

}  // namespace kvhost::host
