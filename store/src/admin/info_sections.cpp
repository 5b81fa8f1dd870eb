// kvh_store.info: what the node knows, section by section.
#include "admin/info_sections.hpp"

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
json::value foreign_text(std::string_view text) { return json::parse(support::json_string(text)); }

// Text of others as JSON; what does not parse comes as a string.
json::value embedded(std::string_view text) {
  boost::system::error_code failure;
  json::value value = json::parse({text.data(), text.size()}, failure);
  return failure ? foreign_text(text) : value;
}

Result<json::value> health(AdminParts& admin, engine::Engine*) {
  return json::value(
      json::object{{"status", "ok"}, {"state", state_name(admin.core.state.load())}});
}

Result<json::value> ready(AdminParts& admin, engine::Engine*) {
  const auto [reasons, serves_reads] = readiness_of(admin);
  json::array list;
  for (const auto& reason : reasons) list.emplace_back(reason);
  return json::value(json::object{{"ready", reasons.empty()},
                                  {"state", state_name(admin.core.state.load())},
                                  {"reasons", std::move(list)},
                                  {"ready_for_reads", serves_reads}});
}

json::object node_json(StoreCore& core) {
  json::object out;
  if (core.node != nullptr) {
    out["id"] = core.node->node_id();
    out["version"] = core.node->host_version();
    const NodeFindings found = core.node->findings();
    out["clock_skew_ms"] = found.clock_skew_ms;
    out["max_clock_leap_ms"] = found.max_clock_leap_ms;
    out["last_reload_failed"] = found.has_last_reload_failed;
    out["disk_free_bytes"] = found.disk_free_bytes;
    out["disk_size_bytes"] = found.disk_size_bytes;
    out["last_backup_ms"] = found.last_backup_ms;
  }
  out["state"] = state_name(core.state.load());
  // Distinguishes two nodes with the same id from one node with two addresses.
  out["instance"] = std::to_string(core.opened_ns);
  out["uptime_seconds"] = (monotonic_ns() - core.opened_ns) / 1'000'000'000;
  return out;
}

json::object replication_json(StoreCore& core) {
  if (core.ordering == nullptr) return {{"strategy", "none"}};
  json::object out{{"strategy", core.ordering->name()}};
  const ReplicaFacts facts = core.ordering->facts();
  constexpr std::array<std::string_view, 5> kRoles = {"none", "leader", "follower", "candidate",
                                                      "learner"};
  if (facts.role < kRoles.size()) out["role"] = kRoles[facts.role];
  if (const auto leader = core.ordering->leader_hint()) out["leader"] = foreign_text(*leader);
  out["own_log"] = (core.ordering->traits() & KVH_TRAIT_OWN_LOG) != 0;
  out["applied_index"] = facts.applied_index;
  out["durable_index"] = facts.durable_index;
  if (core.node != nullptr) {
    const NodeFindings found = core.node->findings();
    out["may_bootstrap"] = found.may_bootstrap;
    out["feature_level"] = found.feature_level;
    out["members_with_other_limits"] = foreign_text(found.members_with_other_limits);
    out["members_with_other_access"] = foreign_text(found.members_with_other_access);
    json::object& endpoints = out["member_endpoints"].emplace_object();
    for (const auto& [id, text] : core.node->member_endpoints()) {
      if (is_utf8(id)) endpoints[id] = embedded(text);
    }
  }
  json::value& status = out["status"] = embedded(core.ordering->status());
  // Raw buckets are of no use to a reader, and the metrics show them.
  if (status.is_object()) status.get_object().stable_erase("log_syncs");
  return out;
}

json::object security_json(StoreCore& core) {
  const NodeFindings found = core.node == nullptr ? NodeFindings() : core.node->findings();
  const auto now_s = static_cast<int64_t>(engine::system_clock().wall_ms() / 1000);
  json::array certificates;
  for (const CertificateExpiry& certificate : found.certificates) {
    certificates.push_back(json::object{{"use", certificate.use},
                                        {"file", foreign_text(certificate.file)},
                                        {"flaw", foreign_text(certificate.flaw)},
                                        {"expires_in_seconds", certificate.expires_at_s - now_s}});
  }
  json::object out{{"mode", core.settings.requires_login    ? "authenticated"
                            : core.settings.allows_insecure ? "insecure"
                                                            : "protected"},
                   {"certificates", std::move(certificates)},
                   {"dropped_audit_events", found.dropped_audit_events}};
  if (found.stored_users_revision) out["stored_users_revision"] = *found.stored_users_revision;
  return out;
}

json::array transports_json(StoreCore& core) {
  json::array out;
  if (core.node == nullptr) return out;
  for (const auto& transport : core.node->transports()) {
    json::array addresses;
    for (const auto& address : transport.addresses) addresses.push_back(foreign_text(address));
    json::object one{
        {"name", transport.name}, {"addresses", std::move(addresses)}, {"tls", transport.uses_tls}};
    if (!transport.info_json.empty()) one["info"] = embedded(transport.info_json);
    out.push_back(std::move(one));
  }
  return out;
}

json::value database_json(const engine::DatabaseIdentity& identity) {
  if (identity.id == 0) return nullptr;
  json::array ancestors;
  for (std::size_t i = 0; i + 1 < identity.incarnations.size(); ++i) {
    ancestors.emplace_back(engine::identity_text(identity.incarnations[i]));
  }
  return json::object{{"id", engine::identity_text(identity.id)},
                      {"incarnation", engine::identity_text(identity.incarnation())},
                      {"ancestors", std::move(ancestors)},
                      {"first_version", identity.first_sequence},
                      {"predates_ids", identity.predates_ids}};
}

Result<json::value> status(AdminParts& admin, engine::Engine* engine) {
  json::object out{{"node", node_json(admin.core)}};
  out["engine"] = engine == nullptr ? json::value(nullptr) : engine_summary(*engine);
  out["database"] = engine == nullptr ? json::value(nullptr) : database_json(engine->identity());
  if (const auto history =
          engine == nullptr ? engine::HistoryStatistics() : engine->history_statistics();
      history.is_enabled) {
    out["history"] = json::object{{"floor_version", history.floor_version},
                                  {"floor_ms", history.floor_ms},
                                  {"files", history.files},
                                  {"bytes", history.bytes},
                                  {"gaps", history.gaps}};
  }
  out["replication"] = replication_json(admin.core);
  if (admin.router.is_enabled()) out["shard"] = admin.router.cached()->record.shard;
  out["transports"] = transports_json(admin.core);
  out["security"] = security_json(admin.core);
  out["sessions"] = admin.core.counters->sessions.load();
  out["pending_calls"] = admin.core.pending.size();
  return json::value(std::move(out));
}

Status no_engine(StoreCore& core) {
  const Status serving = core.check_serving();
  return serving.is_ok() ? Status(StatusCode::STARTING, "the node has not opened its data yet")
                         : serving;
}

Result<json::value> stats(AdminParts& admin, engine::Engine* engine) {
  if (engine == nullptr) return no_engine(admin.core);
  return json::value(json::object{{"engine", statistics_json(engine->statistics())},
                                  {"store", counters_json(*admin.core.counters)},
                                  {"pending_calls", admin.core.pending.size()}});
}

Result<json::value> lsm(AdminParts& admin, engine::Engine* engine) {
  if (engine == nullptr) return no_engine(admin.core);
  json::object out = tree_json(engine->tree());
  out["memtable_bytes"] = engine->statistics().memtable_bytes;
  return json::value(std::move(out));
}

Result<json::value> shards(AdminParts& admin, engine::Engine* engine) {
  if (engine == nullptr) return no_engine(admin.core);
  return shards_json(admin.router, *engine);
}

Result<json::value> plugins(AdminParts& admin, engine::Engine*) {
  return admin.core.node == nullptr ? json::value(json::array())
                                    : embedded(admin.core.node->plugins_json());
}

Result<json::value> config(AdminParts& admin, engine::Engine*) {
  return admin.core.node == nullptr ? json::value(json::object())
                                    : embedded(admin.core.node->config_json());
}

Result<json::value> findings(AdminParts& admin, engine::Engine* engine) {
  support::NodeSections sections;
  KVHOST_TRY_ASSIGN(sections.ready, ready(admin, engine));
  KVHOST_TRY_ASSIGN(sections.status, status(admin, engine));
  KVHOST_TRY_ASSIGN(sections.stats, stats(admin, engine));
  KVHOST_TRY_ASSIGN(sections.plugins, plugins(admin, engine));
  KVHOST_TRY_ASSIGN(sections.shards, shards(admin, engine));
  return json::value(own_findings(sections));
}

Result<json::value> rates(AdminParts& admin, engine::Engine*) {
  return json::value(admin.rates.to_json(monotonic_ns()));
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
// "lsm" shows keys, and "config" shows the grants of all roles.
constexpr std::array<Section, 11> kSections = {{{"config", &config, KVH_RIGHT_ADMIN},
                                                {"findings", &findings, KVH_RIGHT_MONITOR},
                                                {"health", &health, 0},
                                                {"lsm", &lsm, KVH_RIGHT_ADMIN},
                                                {"plugins", &plugins, KVH_RIGHT_MONITOR},
                                                {"rates", &rates, KVH_RIGHT_MONITOR},
                                                {"ready", &ready, 0},
                                                {"shards", &shards, KVH_RIGHT_MONITOR},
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
