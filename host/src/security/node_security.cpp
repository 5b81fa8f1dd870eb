#include "security/node_security.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "config/did_you_mean.hpp"
#include "idempotency/request_record.hpp"
#include "kvhost/engine/clock.hpp"

namespace kvhost::host {
namespace {

// Such a role grants nothing. Each is mentioned once, however many users have it.
void warn_about_undefined_roles(const AuthenticatorAdapter& authenticator,
                                const SecuritySettings& settings, const SourcePlace& place,
                                Diagnostics& diagnostics) {
  // The role may be a stored one.
  if (settings.stores_users) return;
  std::vector<std::string> defined = {std::string(kRootRole)};
  for (const auto& [name, role] : settings.roles) defined.push_back(name);
  std::set<std::string> seen(defined.begin(), defined.end());
  for (const Identity& user : authenticator.list_users()) {
    for (const std::string& role : user.roles) {
      if (!seen.insert(role).second) continue;
      const std::string meant = nearest_name(role, defined);
      diagnostics.warn(place,
                       "the user " + toml_string(user.user) + " has the role " + toml_string(role) +
                           ", which no [[security.role]] defines." +
                           (meant.empty() ? "" : " Did you mean " + toml_string(meant) + "?"));
    }
  }
}

// An error about a file names the option that holds its path, as "[section] name".
SourcePlace place_of_named_option(const Status& error, const OptionValues& security,
                                  const ComponentTlsOptions& components) {
  const std::string_view full_name = error.detail(KVH_DETAIL_OPTION).value_or("");
  const std::string name(full_name.substr(full_name.find(' ') + 1));
  const OptionValues* const section = full_name.starts_with("[service") ? components.sharding
                                      : full_name.starts_with("[replication")
                                          ? components.replication
                                          : &security;
  const OptionValue* const option = section == nullptr ? nullptr : section->find(name);
  return option == nullptr ? SourcePlace() : option->place;
}

// Equal on nodes with the same users and roles, in whatever order their files list them. It is 0
// without authentication, and fits a member report.
uint64_t digest_of(const SecurityState& state) {
  if (state.authenticators.empty()) return 0;
  std::vector<std::string> facts;
  facts.reserve(state.authenticators.size());
  for (const auto& authenticator : state.authenticators) {
    facts.push_back(authenticator->name() + " " + authenticator->fingerprint());
  }
  for (const auto& [name, role] : state.settings.roles) {
    const std::string prefix = toml_string(name);
    facts.push_back(prefix + std::to_string(role.rights));
    for (const Grant& grant : role.grants) {
      facts.push_back(prefix + std::to_string(grant.space) + (grant.may_write ? "w" : "r") +
                      grant.prefix);
    }
  }
  std::ranges::sort(facts);
  std::string all;
  for (const std::string& fact : facts) all += std::to_string(fact.size()) + ":" + fact;
  return fingerprint_of(all) >> 1 | 1;
}

}  // namespace

SecurityState::~SecurityState() {
  for (const auto& authenticator : authenticators) authenticator->retire();
}

NodeSecurity::NodeSecurity(Log& log, HostServices& services, Members& members)
    : log_(log, "security"), services_(services), members_(members), audit_(log_) {
  services_.net().report_rejections_to([this](const std::string& transport, const std::string& peer,
                                              const std::string& why) {
    audit_.record(
        {.event = "login", .is_ok = false, .transport = transport, .peer = peer, .detail = why});
  });
}

void NodeSecurity::report(const CertificateFlaw& flaw, const SourcePlace& place,
                          Diagnostics& diagnostics) {
  const std::string text = flaw.to_status().message();
  // What passes --check-config must pass a reload too.
  if (!flaw.is_certain) return diagnostics.warn(place, text);
  const auto is_same = [&](const CertificateFlaw& other) { return flaw.is_same_as(other); };
  // The certificates in force are examined again, because they may have expired since.
  const bool is_new =
      state_ != nullptr && std::ranges::none_of(state_->certificates.flaws(), is_same);
  is_new || is_strict_ ? diagnostics.add(place, text) : log_.error(text);
}

std::unique_ptr<SecurityState> NodeSecurity::load(
    const NodeSettings& settings, const std::vector<PlannedComponent>& authenticators,
    const OptionValues* replication, const std::vector<PlannedComponent>& services,
    Diagnostics& diagnostics) {
  auto state = std::make_unique<SecurityState>();
  state->settings = settings.security;
  const std::size_t earlier_errors = diagnostics.items().size();
  const OptionValues& values = settings.sections.find("security")->second;
  ComponentTlsOptions components{replication};
  for (const PlannedComponent& service : services) {
    if (service.component.name == "sharding") components.sharding = &service.values;
  }
  if (auto loaded = NodeCertificates::load(settings, components)) {
    state->certificates = std::move(*loaded);
  } else {
    diagnostics.add(place_of_named_option(loaded.error(), values, components),
                    loaded.error().message());
  }
  std::vector<CertificateFlaw> flaws;
  if (state_ != nullptr) flaws = state->certificates.losses_since(state_->certificates);
  std::ranges::move(state->certificates.flaws(), std::back_inserter(flaws));
  for (const CertificateFlaw& flaw : flaws) {
    report(flaw, place_of_named_option(flaw.to_status(), values, components), diagnostics);
  }
  if (const Status usable = AuditFile::check(state->settings.audit_file); !usable) {
    diagnostics.add(values.at("audit.file").place, usable.message());
  }
  if (authenticators.empty() && !state->settings.roles.empty()) {
    diagnostics.warn(values.at("role").place,
                     "the roles have no effect, because there is no [[security.authenticator]]");
  }
  if (authenticators.empty() && state->settings.stores_users) {
    diagnostics.add(values.at("stored_users").place,
                    "[security] stored_users: requires a [[security.authenticator]], whose users "
                    "can add the first stored ones.");
  }
  for (const PlannedComponent& planned : authenticators) {
    const std::size_t errors = diagnostics.items().size();
    auto instance =
        ComponentInstance::create(planned.component, services_.host_for(planned.component.name),
                                  planned.values, planned.context, diagnostics);
    if (instance) {
      state->authenticators.push_back(std::make_shared<AuthenticatorAdapter>(std::move(*instance)));
      warn_about_undefined_roles(*state->authenticators.back(), state->settings, planned.place,
                                 diagnostics);
    } else if (diagnostics.items().size() == errors) {
      diagnostics.add(planned.place, instance.error().message());
    }
  }
  return diagnostics.items().size() == earlier_errors ? std::move(state) : nullptr;
}

Status NodeSecurity::start(SecurityState& state) {
  for (const auto& authenticator : state.authenticators) {
    KVHOST_TRY(authenticator->instance().start());
  }
  KVHOST_TRY_ASSIGN(state.audit_file, AuditFile::open(state.settings.audit_file));
  return {};
}

void NodeSecurity::apply(std::unique_ptr<SecurityState> state, StoreFacade& store) {
  if (state->audit_file == nullptr) {
    audit_.record({.event = "reload", .detail = "the audit log is turned off"});
  }
  audit_.use(std::move(state->audit_file));
  const tls::Context* const tls = state->certificates.for_clients();
  if (tls != nullptr) services_.net().set_tls(*tls);
  std::shared_ptr<StoredLogins> stored = state->settings.stores_users ? stored_ : nullptr;
  if (state->settings.stores_users && stored == nullptr) {
    stored = std::make_shared<StoredLogins>(StoredUsers());
    stored_version_.reset();
  }
  publish_policy(std::move(stored), *state, store);
  // The store has gone first, so that the audit log names the users who lose their connections.
  if (tls != nullptr) services_.net().close_unadmitted();
  members_.set_access_digest(digest_of(*state));
  const auto now_s = static_cast<int64_t>(engine::system_clock().wall_ms() / 1000);
  for (const CertificateExpiry& certificate : state->certificates.expiries()) {
    if (certificate.expires_at_s > now_s || !certificate.flaw.empty()) continue;
    log_.warning("a certificate in " + certificate.file + " has expired");
  }
  {
    const std::lock_guard lock(mutex_);
    certificates_ = state->certificates.expiries();
  }
  state_ = std::move(state);
}

void NodeSecurity::publish_policy(std::shared_ptr<StoredLogins> stored, const SecurityState& state,
                                  StoreFacade& store) {
  AccessPolicy policy{{state.authenticators.begin(), state.authenticators.end()},
                      state.settings.roles};
  LocalNames names;
  for (const auto& [name, role] : policy.roles) names.roles.insert(name);
  if (stored != nullptr) {
    for (const auto& authenticator : state.authenticators) {
      for (const Identity& one : authenticator->list_users()) names.users.insert(one.user);
    }
    policy.authenticators.push_back(stored);
    // A role of the configuration prevails.
    for (const Role& role : stored->roles) policy.roles.emplace(role.name, role);
  }
  store.set_policy(std::make_shared<const AccessPolicy>(std::move(policy)));
  if (stored_ != nullptr && stored_ != stored) stored_->retire();
  stored_ = std::move(stored);
  const std::lock_guard lock(mutex_);
  local_names_ = std::move(names);
  stored_revision_ = stored_ != nullptr ? std::optional(stored_->revision) : std::nullopt;
}

void NodeSecurity::follow_stored_users(engine::Engine& engine, StoreFacade& store) {
  if (stored_ == nullptr) return;
  const Result<engine::GetResult> record = engine.get({}, kUsersSpace, {});
  // A failed read is logged once, as if it were a version.
  const uint64_t version = record ? record->version : UINT64_MAX;
  if (std::exchange(stored_version_, version) == version) return;
  const Result<StoredUsers> stored =
      record ? StoredUsers::decode(record->value.view()) : record.error();
  if (!stored) return log_.error("cannot load the stored users: " + stored.error().message());
  publish_policy(std::make_shared<StoredLogins>(*stored), *state_, store);
}

Result<UsersEdit> NodeSecurity::edit_users(std::string_view record,
                                           std::string_view arguments) const {
  std::unique_lock lock(mutex_);
  const LocalNames local = local_names_;
  lock.unlock();
  return edit_stored_users(record, arguments, local);
}

void NodeSecurity::stop() {
  if (stored_ != nullptr) std::exchange(stored_, nullptr)->retire();
  state_.reset();
}

void NodeSecurity::reopen_audit_file() {
  auto file = AuditFile::open(state_ == nullptr ? "" : state_->settings.audit_file);
  file ? audit_.use(std::move(*file)) : log_.error(file.error().message());
}

std::vector<const ComponentInstance*> NodeSecurity::authenticators() const {
  std::vector<const ComponentInstance*> all;
  if (state_ == nullptr) return all;
  all.reserve(state_->authenticators.size());
  for (const auto& authenticator : state_->authenticators) {
    all.push_back(&authenticator->instance());
  }
  return all;
}

void NodeSecurity::add_findings(NodeFindings& findings) const {
  findings.dropped_audit_events = audit_.dropped();
  findings.members_with_other_access = members_.with_other_access();
  const std::lock_guard lock(mutex_);
  findings.certificates = certificates_;
  findings.stored_users_revision = stored_revision_;
}

std::string NodeSecurity::certificate_name(kvh_net_connection* connection) {
  return net::NetService::certificate_name(connection);
}

bool NodeSecurity::is_admitted(kvh_net_connection* connection) {
  return net::NetService::is_admitted(connection);
}

void NodeSecurity::note_login(kvh_net_connection* connection) {
  net::NetService::note_login(connection);
}

void NodeSecurity::disconnect(kvh_net_connection* connection) {
  net::NetService::end_login(connection);
}

}  // namespace kvhost::host
