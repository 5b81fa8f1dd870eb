#include "security/node_security.hpp"

#include <algorithm>
#include <utility>

#include "idempotency/request_record.hpp"
#include "kvhost/address.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/tls/certificates.hpp"

namespace kvhost::host {
namespace {

Status note_expiry(SecurityState& state, const char* use, const tls::File& file) {
  if (file.path.empty()) return {};
  KVHOST_TRY_ASSIGN(const int64_t expires_at_s, tls::first_expiry(file));
  state.certificates.push_back({use, file.path, expires_at_s});
  return {};
}

Status load_client_tls(SecurityState& state) {
  const SecuritySettings& settings = state.settings;
  if (!settings.has_tls()) return {};
  KVHOST_TRY_ASSIGN(state.tls,
                    tls::Context::for_server(settings.tls, settings.require_client_cert));
  KVHOST_TRY(note_expiry(state, "server", settings.tls.certificate));
  if (!tls::has_alternative_name(settings.tls.certificate, "").value_or(true)) {
    state.certificates.back().flaw = "has no subjectAltName, which most clients require";
  }
  return note_expiry(state, "client_ca", settings.tls.authorities);
}

// Open connections hide such a flaw until the next reconnect. It is not an error, because the peers
// may trust other authorities than this node does.
std::string flaw_of_peer_certificate(const tls::Files& files, const OptionValues& options,
                                     const std::string& node_id) {
  if (!tls::has_signer_in(files.certificate, files.authorities).value_or(true)) {
    return "is not signed by an authority in tls_ca, so peers will reject it";
  }
  const OptionValue* const option = options.find("address");
  const auto address = Address::parse(option == nullptr ? "" : option->string);
  for (const std::string& name : {node_id, address ? address->host : node_id}) {
    if (tls::has_alternative_name(files.certificate, name).value_or(true)) continue;
    return "lacks " + name + " in its subjectAltName, so peers will reject it";
  }
  return {};
}

// The strategy loads these files itself. Checking them here first keeps a reload from failing
// halfway.
Status check_peer_tls(SecurityState& state, const OptionValues& options,
                      const std::string& node_id) {
  const auto file = [&](const std::string& option) {
    const OptionValue* const value = options.find(option);
    return tls::File{"[replication.options] " + option, value == nullptr ? "" : value->string};
  };
  const tls::Files files{file("tls_cert"), file("tls_key"), file("tls_ca"), {}};
  if (files.certificate.path.empty() || files.key.path.empty() || files.authorities.path.empty()) {
    return {};
  }
  KVHOST_TRY(note_expiry(state, "peer_ca", files.authorities));
  KVHOST_TRY(note_expiry(state, "peer", files.certificate));
  state.certificates.back().flaw = flaw_of_peer_certificate(files, options, node_id);
  KVHOST_TRY(tls::Context::for_server(files, true).status());
  const tls::File& client_ca = state.settings.tls.authorities;
  if (client_ca.path.empty()) return {};
  KVHOST_TRY_ASSIGN(const bool is_shared, tls::share_an_authority(client_ca, files.authorities));
  if (!is_shared) return {};
  return client_ca.error(
      "this authority is also trusted by [replication.options] tls_ca, so a client could act as a "
      "peer. Use separate authorities for clients and peers");
}

// An error about a file names the option that holds its path, as "[section] name".
SourcePlace place_of_named_option(const Status& error, const OptionValues& security,
                                  const OptionValues* replication) {
  const std::string_view full_name = error.detail(KVH_DETAIL_OPTION).value_or("");
  const std::string name(full_name.substr(full_name.find(' ') + 1));
  const OptionValue* option = security.find(name);
  if (option == nullptr && replication != nullptr) option = replication->find(name);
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

std::unique_ptr<SecurityState> NodeSecurity::load(
    const NodeSettings& settings, const std::vector<PlannedComponent>& authenticators,
    const OptionValues* replication, Diagnostics& diagnostics) {
  auto state = std::make_unique<SecurityState>();
  state->settings = settings.security;
  const std::size_t earlier_errors = diagnostics.items().size();
  const OptionValues& values = settings.sections.find("security")->second;
  const auto report = [&](const SourcePlace& place, const Status& status) {
    if (!status.is_ok()) diagnostics.add(place, status.message());
  };
  Status files = load_client_tls(*state);
  if (replication != nullptr && files.is_ok())
    files = check_peer_tls(*state, *replication, settings.id);
  if (!files.is_ok()) report(place_of_named_option(files, values, replication), files);
  for (const CertificateExpiry& certificate : state->certificates) {
    if (!certificate.flaw.empty()) log_.error(certificate.file + " " + certificate.flaw);
  }
  report(values.at("audit.file").place, AuditFile::check(state->settings.audit_file));
  for (const PlannedComponent& planned : authenticators) {
    const std::size_t errors = diagnostics.items().size();
    auto instance =
        ComponentInstance::create(planned.component, services_.host_for(planned.component.name),
                                  planned.values, planned.context, diagnostics);
    if (instance) {
      state->authenticators.push_back(std::make_shared<AuthenticatorAdapter>(std::move(*instance)));
    } else if (diagnostics.items().size() == errors) {
      report(planned.place, instance.error());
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
  audit_.use(std::move(state->audit_file));
  if (state->tls) services_.net().set_tls(*state->tls);
  store.set_policy(std::make_shared<const AccessPolicy>(AccessPolicy{
      {state->authenticators.begin(), state->authenticators.end()}, state->settings.roles}));
  members_.set_access_digest(digest_of(*state));
  const auto now_s = static_cast<int64_t>(engine::system_clock().wall_ms() / 1000);
  for (const CertificateExpiry& certificate : state->certificates) {
    if (certificate.expires_at_s > now_s) continue;
    log_.warning("a certificate in " + certificate.file + " has expired");
  }
  if (state->authenticators.empty() && !state->settings.roles.empty()) {
    log_.warning("the roles have no effect, because there is no [[security.authenticator]]");
  }
  {
    const std::lock_guard lock(mutex_);
    certificates_ = state->certificates;
  }
  state_ = std::move(state);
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
}

std::string NodeSecurity::certificate_name(kvh_net_connection* connection) {
  return net::NetService::certificate_name(connection);
}

void NodeSecurity::note_login(kvh_net_connection* connection) {
  net::NetService::note_login(connection);
}

void NodeSecurity::disconnect(kvh_net_connection* connection) {
  net::NetService::end_login(connection);
}

}  // namespace kvhost::host
