#include "access/logins.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/engine/clock.hpp"
#include "request/pending_call.hpp"

namespace kvhost::host {
namespace {

constexpr uint64_t kFailureMemoryNs = 60'000'000'000;
constexpr std::size_t kMostFailingHosts = 4096;
constexpr std::chrono::milliseconds kFirstDelay{10};
constexpr std::chrono::milliseconds kLongestDelay{1000};

// Two identities have the same key only if all their members are equal.
std::string key_of(const std::string& authenticator, const Identity& identity) {
  std::string key = std::to_string(identity.expires_at_ms);
  const auto append = [&key](const std::string& part) {
    key.append(",").append(std::to_string(part.size())).append(":").append(part);
  };
  append(authenticator);
  append(identity.user);
  append(identity.stamp);
  std::ranges::for_each(identity.roles, append);
  return key;
}

}  // namespace

void Logins::audit(AuditEvent event, const SessionClient& client) const {
  if (hooks_ == nullptr) return;
  if (event.user.empty() && client.principal) event.user = client.principal->identity.user;
  event.transport = client.transport;
  event.peer = client.peer;
  hooks_->audit(event);
}

Logins::PolicyRef Logins::policy() const {
  const std::lock_guard lock(mutex_);
  return policy_;
}

Logins::PrincipalRef Logins::principal_for(const std::string& authenticator,
                                           const Identity& identity) {
  if (identity.expires_at_ms != 0) {
    first_expiry_ms_ = std::min(first_expiry_ms_, identity.expires_at_ms);
  }
  if (principals_.size() >= next_purge_size_) {
    std::erase_if(principals_, [](const auto& entry) { return entry.second.expired(); });
    next_purge_size_ = 2 * principals_.size() + 64;
  }
  auto& shared = principals_[key_of(authenticator, identity)];
  if (PrincipalRef known = shared.lock()) return known;
  std::vector<const Role*> roles;
  for (const std::string& name : identity.roles) {
    if (name == kRootRole) roles.push_back(&Permissions::root());
    if (const auto role = policy_->roles.find(name); role != policy_->roles.end()) {
      roles.push_back(&role->second);
    }
  }
  auto made = std::make_shared<const Principal>(
      Principal{++last_group_, authenticator, identity, Permissions(roles), !roles.empty()});
  shared = made;
  return made;
}

Logins::PrincipalRef Logins::refreshed(const std::string& name, const Identity& earlier) {
  for (const auto& authenticator : policy_->authenticators) {
    if (authenticator->name() != name) continue;
    const auto identity = authenticator->refresh(earlier);
    if (identity && identity->user == earlier.user) return principal_for(name, *identity);
  }
  return nullptr;
}

void Logins::end_login(SessionClient& client, const char* why) const {
  // Access ends even if the audit line cannot be built.
  const PrincipalRef ended = std::exchange(client.principal, nullptr);
  client.end_of_login = why;
  detail::swallowed([&] {
    if (client.connection != nullptr && (client.flags & KVH_SESSION_PER_REQUEST) == 0) {
      client.is_disconnect_due = client.owed_replies != 0;
      if (!client.is_disconnect_due) hooks_->disconnect(client.connection);
    }
    audit({.event = "logout", .user = ended->identity.user, .detail = why}, client);
  });
}

void Logins::set_policy(PolicyRef policy) {
  const std::lock_guard lock(mutex_);
  policy_ = std::move(policy);
  principals_.clear();
  std::unordered_map<uint64_t, PrincipalRef> successors;  // by group
  sessions_.visit_clients([&](SessionClient& client) {
    bool is_admitted = client.connection == nullptr;
    if (!is_admitted)
      detail::swallowed([&] { is_admitted = hooks_->is_admitted(client.connection); });
    if (!is_admitted) client.certificate_name.clear();
    if (!client.principal || !client.service.empty()) return false;
    if (!is_admitted) {
      end_login(client, "the client certificate is missing, or its authority was revoked");
      return true;
    }
    PrincipalRef successor;
    detail::swallowed([&] {
      const auto [known, is_new] = successors.try_emplace(client.principal->group);
      if (is_new)
        known->second = refreshed(client.principal->authenticator, client.principal->identity);
      successor = known->second;
    });
    if (!successor) {
      end_login(client, "the credentials were revoked");
    } else if ((client.principal->permissions.rights() & ~successor->permissions.rights()) != 0) {
      end_login(client, "the user's rights have changed");
    } else {
      client.principal = std::move(successor);
    }
    return !client.principal;
  });
}

void Logins::end_expired() {
  const uint64_t now_ms = engine::system_clock().wall_ms();
  const std::lock_guard lock(mutex_);
  if (now_ms < first_expiry_ms_) return;
  first_expiry_ms_ = UINT64_MAX;
  sessions_.visit_clients([&](SessionClient& client) {
    const uint64_t at_ms = client.principal ? client.principal->identity.expires_at_ms : 0;
    if (at_ms == 0) return false;
    if (at_ms > now_ms) {
      first_expiry_ms_ = std::min(first_expiry_ms_, at_ms);
      return false;
    }
    end_login(client, kLoginExpired);
    return true;
  });
}

void Logins::install(uint64_t session, PrincipalRef principal, bool has_shown_secret) {
  sessions_.with_client(session, [&](SessionClient& client) {
    client.principal = std::move(principal);
    client.end_of_login = nullptr;
    client.has_shown_secret = has_shown_secret;
    if (client.connection != nullptr) hooks_->note_login(client.connection);
    audit({.event = "login", .action = client.principal->authenticator}, client);
  });
}

bool Logins::accept(uint64_t session, const PolicyRef& policy, const std::string& authenticator,
                    const Identity& identity, bool has_shown_secret) {
  const std::lock_guard lock(mutex_);
  if (policy != policy_) return false;
  install(session, principal_for(authenticator, identity), has_shown_secret);
  return true;
}

// A ticket for a certificate would outlive the certificate's authority, and one for a ticket would
// never expire.
Result<Logins::PrincipalRef> Logins::for_ticket(uint64_t session) {
  const std::lock_guard lock(mutex_);
  PrincipalRef principal;
  sessions_.with_client(session, [&](const SessionClient& client) {
    if (client.has_shown_secret) principal = client.principal;
  });
  if (!principal) {
    return Status(StatusCode::FORBIDDEN, "a ticket needs a login with a password or a token");
  }
  if (refreshed(principal->authenticator, principal->identity)) return principal;
  return Status(StatusCode::NOT_SUPPORTED,
                "the authenticator " + principal->authenticator +
                    " cannot confirm a login later, which a ticket needs");
}

bool Logins::resume(uint64_t session, const std::string& authenticator, const Identity& identity) {
  const std::lock_guard lock(mutex_);
  PrincipalRef principal = refreshed(authenticator, identity);
  if (!principal) return false;
  const uint64_t expiry_ms = principal->identity.expires_at_ms;
  if (expiry_ms != 0 && expiry_ms <= engine::system_clock().wall_ms()) return false;
  install(session, std::move(principal), false);
  return true;
}

std::chrono::milliseconds Logins::refuse(uint64_t session, std::string_view user,
                                         const Status& why) {
  std::string host;
  sessions_.with_client(session, [&](const SessionClient& client) {
    host = client.peer.substr(0, client.peer.rfind(':'));
    if (hooks_ == nullptr) return;
    hooks_->audit({"login", false, user, client.transport, client.peer, {}, why.message()});
  });
  const uint64_t now_ns = monotonic_ns();
  const std::lock_guard lock(mutex_);
  if (failures_.size() >= kMostFailingHosts) failures_.clear();
  Failures& failures = failures_[host];
  if (now_ns - std::exchange(failures.last_ns, now_ns) > kFailureMemoryNs) failures.count = 0;
  const uint32_t doublings = std::min(failures.count++, 10U);
  return std::min(kFirstDelay * (1 << doublings), kLongestDelay);
}

}  // namespace kvhost::host
