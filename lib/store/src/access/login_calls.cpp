// kvh_store.log_in: asks the authenticators in order until one accepts the credentials.
#include "access/login_calls.hpp"

#include <algorithm>
#include <utility>

#include "access/tickets.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/size_text.hpp"
#include "request/delayed_refusal.hpp"
#include "request/step_call.hpp"

namespace kvhost::host {
namespace {

Status check_identity(const Identity& identity, const std::string& authenticator) {
  const auto is_control = [](unsigned char byte) { return byte < 0x20 || byte == 0x7f; };
  if (identity.user.empty() || identity.user.size() > KVH_MAX_USER_BYTES ||
      std::ranges::any_of(identity.user, is_control)) {
    return {StatusCode::UNAUTHENTICATED,
            "the authenticator " + authenticator + " returned an invalid user name"};
  }
  if (identity.expires_at_ms != 0 && identity.expires_at_ms <= engine::system_clock().wall_ms()) {
    return {StatusCode::UNAUTHENTICATED, kLoginExpired};
  }
  return {};
}

class Login final : public StepCall {
 public:
  Login(const AdmittedCall& admitted, Logins& logins, const Credentials& credentials,
        bool is_delayed, bool is_implicit)
      : StepCall(admitted),
        logins_(logins),
        fits_(credentials.user.size() <= KVH_MAX_USER_BYTES &&
              credentials.secret.size() <= KVH_MAX_SECRET_BYTES),
        user_(fits_ ? credentials.user : ""),
        secret_(fits_ ? credentials.secret : ""),
        certificate_name_(credentials.certificate_name),
        is_delayed_(is_delayed),
        is_implicit_(is_implicit) {}

  Status begin() {
    if (!fits_) {
      return refuse({StatusCode::UNAUTHENTICATED,
                     "the credentials are too long; the limits are " +
                         exact_size_text(KVH_MAX_USER_BYTES) + " for a user name and " +
                         exact_size_text(KVH_MAX_SECRET_BYTES) + " for a token or password"});
    }
    policy_ = logins_.policy();
    next_ = 0;
    refusal_ = {};
    return ask_next();
  }

 private:
  Status ask_next() {
    if (next_ == policy_->authenticators.size()) {
      return refuse(refusal_.is_ok() ? unknown_credentials() : refusal_);
    }
    const auto authenticator = policy_->authenticators[next_++];
    authenticator->authenticate({user_, secret_, certificate_name_},
                                resume([this](const Status& status, const Identity& who) {
                                  return on_answer(status, who);
                                }));
    return {};
  }

  Status on_answer(const Status& answer, const Identity& identity) {
    const std::string& authenticator = policy_->authenticators[next_ - 1]->name();
    const Status status = answer.is_ok() ? check_identity(identity, authenticator) : answer;
    if (status.is_ok()) {
      const bool is_accepted =
          logins_.accept(facts().session, policy_, authenticator, identity, !secret_.empty());
      return is_accepted ? complete([] { return Status(); }) : begin();
    }
    // A reload stops the old authenticators, which then fail what they have not checked.
    if (policy_ != logins_.policy()) return begin();
    if (status.code() != StatusCode::NOT_SUPPORTED && refusal_.is_ok()) {
      refusal_ = status;
      account_ = identity.user;
    }
    return ask_next();
  }

  Status refuse(const Status& why) {
    if (!take()) return {};
    bool is_deferred = is_implicit_;
    detail::swallowed([&] {
      if (is_implicit_) {
        core().sessions.with_client(
            facts().session, [&](SessionClient& client) { client.certificate_refusal = why; });
      } else {
        is_deferred = delay(why).is_ok();
      }
    });
    is_deferred ? withdraw() : finish(why);
    return {};
  }

  Status unknown_credentials() {
    if (!secret_.empty() || certificate_name_.empty()) {
      return Status(StatusCode::UNAUTHENTICATED, std::string(kWrongCredentials))
          .with_reason(KVH_REASON_WRONG_CREDENTIALS);
    }
    account_ = certificate_name_;
    return {StatusCode::UNAUTHENTICATED, "the client certificate does not name a known user"};
  }

  // Hands the answer over to a DelayedRefusal, unless it fails.
  Status delay(const Status& why) {
    const std::chrono::nanoseconds pause = logins_.refuse(facts().session, account_, why);
    if (!is_delayed_) return why;
    PendingFacts later = facts();
    later.deadline_ns = monotonic_ns() + static_cast<uint64_t>(pause.count());
    const auto refusal =
        CallRef<DelayedRefusal>::adopt(new DelayedRefusal(core().pending, later, why));
    KVHOST_TRY(core().pending.add(*refusal));
    // A store that has stopped no longer watches deadlines.
    if (!core().check_calls_go_on().is_ok() && refusal->take()) refusal->finish(why);
    return {};
  }

  Logins& logins_;
  const bool fits_;
  const std::string user_;
  const std::string secret_;
  const std::string certificate_name_;
  const bool is_delayed_;
  const bool is_implicit_;  // the store tries the certificate, and no caller waits
  Logins::PolicyRef policy_;
  std::size_t next_ = 0;
  Status refusal_;  // the first that an authenticator has explained
  std::string account_;
};

int32_t ask_authenticators(StoreCore& core, Logins& logins, const kvh_call* call,
                           Credentials credentials, bool is_delayed, bool is_implicit,
                           kvh_done done, kvh_error* error) {
  CallTime time;
  Status status = core.admit(call, time);
  if (status && !core.settings.requires_login) {
    status = {StatusCode::NOT_SUPPORTED, "this node has no authenticator and needs no credentials"};
  }
  if (!status) return core.answer(RequestKind::kLogin, time, status, error);
  std::string certificate_name;
  core.sessions.with_client(call->session, [&](const SessionClient& client) {
    certificate_name = client.certificate_name;
  });
  credentials.certificate_name = certificate_name;
  // Without a token it cannot be cancelled, which would end a failure without its delay.
  kvh_call own = *call;
  own.token = 0;
  return StepCall::start<Login>({core, RequestKind::kLogin, own, time, done, error}, logins,
                                credentials, is_delayed, is_implicit);
}

}  // namespace

int32_t start_login(StoreCore& core, Logins& logins, const kvh_call* call, Credentials credentials,
                    bool is_delayed, kvh_done done, kvh_error* error) {
  if (check_call(call).is_ok()) {
    core.sessions.with_client(call->session,
                              [](SessionClient& client) { client.has_sent_credentials = true; });
  }
  if (core.settings.requires_login && credentials.user.empty() && is_ticket(credentials.secret)) {
    return start_ticket_login(core, logins, call, credentials.secret, done, error);
  }
  return ask_authenticators(core, logins, call, credentials, is_delayed, false, done, error);
}

void log_in_by_certificate(StoreCore& core, Logins& logins, uint64_t session) {
  kvh_call call = internal_call(0);
  call.session = session;
  const kvh_done ignore{[](void*, int32_t, const kvh_error*) noexcept {}, nullptr};
  ask_authenticators(core, logins, &call, {}, false, true, ignore, nullptr);
}

void report_refused_certificate(StoreCore& core, Logins& logins, uint64_t session) {
  Status refusal;
  std::string name;
  core.sessions.with_client(session, [&](const SessionClient& client) {
    if (client.has_sent_credentials) return;
    refusal = client.certificate_refusal;
    name = client.certificate_name;
  });
  if (refusal.is_ok()) return;
  core.counters->request_done(session, RequestKind::kLogin, static_cast<int32_t>(refusal.code()),
                              0);
  logins.refuse(session, name, refusal);
}

}  // namespace kvhost::host
