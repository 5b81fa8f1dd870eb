#include "node/security_loader.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "adapters/authenticator_adapter.hpp"
#include "config/did_you_mean.hpp"
#include "idempotency/request_record.hpp"

namespace kvhost::host {
namespace {

// The sections of the components that read certificates themselves. Each may be null.
struct TlsSections {
  const OptionValues* replication = nullptr;
  const OptionValues* shards = nullptr;
};

std::string text_option(const OptionValues* options, const std::string& name) {
  const OptionValue* const value = options == nullptr ? nullptr : options->find(name);
  return value == nullptr ? "" : value->string;
}

tls::Files tls_files_in(const OptionValues* options, const std::string& section) {
  const auto file = [&](const std::string& option) {
    return tls::File{section + " " + option, text_option(options, option)};
  };
  return {file("tls_cert"), file("tls_key"), file("tls_ca"), {}};
}

ComponentTlsOptions tls_options_of(const NodeSettings& settings, const TlsSections& sections) {
  return {settings.id,
          settings.replication.plugin,
          text_option(sections.replication, "address"),
          text_option(sections.replication, "listen"),
          tls_files_in(sections.replication, "[replication.options]"),
          tls_files_in(sections.shards, "[service.options]")};
}

// By custom, a service with the options shard and tls_cert presents that certificate to the other
// shards. Unless it is named "sharding", the options may mean something else, so its files are only
// watched if they are good for that purpose.
const OptionValues* shard_options_in(const std::vector<PlannedComponent>& services,
                                     const NodeSettings& settings, Diagnostics& diagnostics) {
  const OptionValues* found = nullptr;
  for (const PlannedComponent& service : services) {
    if (service.component.name == "sharding") return &service.values;
    if (service.values.find("shard") != nullptr && service.values.find("tls_cert") != nullptr) {
      found = &service.values;
    }
  }
  if (found == nullptr) return nullptr;
  const auto loaded = NodeCertificates::load({}, tls_options_of(settings, {nullptr, found}));
  Status usable = loaded.status();
  for (const CertificateFlaw& flaw : loaded ? loaded->flaws() : std::vector<CertificateFlaw>()) {
    if (flaw.is_certain) usable = flaw.to_status();
  }
  if (usable) return found;
  diagnostics.warn(found->at("tls_cert").place,
                   "if this service connects shards: " + usable.message());
  return nullptr;
}

ComponentInstance& instance_of(const ConfiguredAuthenticator& authenticator) {
  return dynamic_cast<const AuthenticatorAdapter&>(authenticator).instance();
}

// Such a role grants nothing. Each is mentioned once, however many users have it.
void warn_about_undefined_roles(const ConfiguredAuthenticator& authenticator,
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
                                  const TlsSections& components) {
  const std::string_view full_name = error.detail(KVH_DETAIL_OPTION).value_or("");
  const std::string name(full_name.substr(full_name.find(' ') + 1));
  const OptionValues* const section = full_name.starts_with("[service") ? components.shards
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

void SecurityLoader::report(const CertificateFlaw& flaw, const SourcePlace& place,
                            Diagnostics& diagnostics) {
  const std::string text = flaw.to_status().message();
  // What passes --check-config must pass a reload too.
  if (!flaw.is_certain) return diagnostics.warn(place, text);
  const auto is_same = [&](const CertificateFlaw& other) { return flaw.is_same_as(other); };
  // The certificates in force are examined again, because they may have expired since.
  const bool is_new = security_.state() != nullptr &&
                      std::ranges::none_of(security_.state()->certificates.flaws(), is_same);
  is_new || is_strict_ ? diagnostics.add(place, text) : log_.error(text);
}

std::unique_ptr<SecurityState> SecurityLoader::load(
    const NodeSettings& settings, const std::vector<PlannedComponent>& authenticators,
    const OptionValues* replication, const std::vector<PlannedComponent>& services,
    Diagnostics& diagnostics) {
  auto state = std::make_unique<SecurityState>();
  state->settings = settings.security;
  const std::size_t earlier_errors = diagnostics.items().size();
  const OptionValues& values = settings.sections.find("security")->second;
  TlsSections components{replication};
  components.shards = shard_options_in(services, settings, diagnostics);
  if (auto loaded =
          NodeCertificates::load(settings.security, tls_options_of(settings, components))) {
    state->certificates = std::move(*loaded);
  } else {
    diagnostics.add(place_of_named_option(loaded.error(), values, components),
                    loaded.error().message());
  }
  std::vector<CertificateFlaw> flaws;
  if (const SecurityState* const in_force = security_.state()) {
    flaws = state->certificates.losses_since(in_force->certificates);
  }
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

Status SecurityLoader::start(SecurityState& state) {
  for (const auto& authenticator : state.authenticators) {
    KVHOST_TRY(instance_of(*authenticator).start());
  }
  KVHOST_TRY_ASSIGN(state.audit_file, AuditFile::open(state.settings.audit_file));
  state.digest = digest_of(state);
  return {};
}

std::vector<const ComponentInstance*> SecurityLoader::authenticators() const {
  std::vector<const ComponentInstance*> all;
  if (security_.state() == nullptr) return all;
  for (const auto& authenticator : security_.state()->authenticators) {
    all.push_back(&instance_of(*authenticator));
  }
  return all;
}

}  // namespace kvhost::host
