// kvh_store.log_in: asks the authenticators in order until one accepts the credentials.
#include <algorithm>
#include <new>
#include <utility>

#include "access/tickets.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/size_text.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {
namespace {

// A refusal that waits in the table of pending calls until its deadline.
class DelayedRefusal final : public PendingCall {
 public:
  DelayedRefusal(PendingTable& table, const PendingFacts& facts, Status refusal)
      : PendingCall(table, facts), refusal_(std::move(refusal)) {}
  Status abandoned(Abandon /*why*/) const override { return refusal_; }

 private:
  const Status refusal_;
};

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

class PendingLogin final : public PendingCall {
 public:
  PendingLogin(StoreCore& core, const PendingFacts& facts, const Credentials& credentials,
               bool is_delayed, bool is_implicit)
      : PendingCall(core.pending, facts),
        core_(core),
        user_(credentials.user),
        secret_(credentials.secret),
        certificate_name_(credentials.certificate_name),
        is_delayed_(is_delayed),
        is_implicit_(is_implicit) {}

  Status abandoned(Abandon why) const override {
    if (why == Abandon::kDeadline) {
      return {StatusCode::DEADLINE_EXCEEDED, "timed out while checking the credentials"};
    }
    if (why == Abandon::kCancelled) return {StatusCode::CANCELLED, "the login was cancelled"};
    return {StatusCode::DRAINING, "the node stopped while checking the credentials"};
  }

  void start() {
    policy_ = core_.logins.policy();
    next_ = 0;
    refusal_ = {};
    ask_next();
  }
  void refuse(const Status& why) {
    if (!take()) return;
    if (is_implicit_) {
      detail::swallowed([&] {
        core_.sessions.with_client(
            facts().session, [&](SessionClient& client) { client.certificate_refusal = why; });
      });
      return withdraw();
    }
    Status delayed(StatusCode::OUT_OF_MEMORY, {});
    detail::swallowed([&] { delayed = delay(why); });
    delayed.is_ok() ? withdraw() : finish(why);
  }

 private:
  void ask_next() {
    if (next_ == policy_->authenticators.size()) {
      return refuse(refusal_.is_ok() ? unknown_credentials() : refusal_);
    }
    const auto authenticator = policy_->authenticators[next_++];
    authenticator->authenticate(
        {user_, secret_, certificate_name_},
        [self = CallRef<PendingLogin>::share(this)](const Status& status, const Identity& who) {
          try {
            if (!self->is_taken()) self->on_answer(status, who);
          } catch (const std::bad_alloc&) {
            if (self->take()) self->finish({StatusCode::OUT_OF_MEMORY, {}});
          }
        });
  }

  void on_answer(const Status& answer, const Identity& identity) {
    const std::string& authenticator = policy_->authenticators[next_ - 1]->name();
    const Status status = answer.is_ok() ? check_identity(identity, authenticator) : answer;
    if (status.is_ok()) {
      if (!core_.logins.accept(facts().session, policy_, authenticator, identity,
                               !secret_.empty())) {
        return start();
      }
      if (take()) finish({});
      return;
    }
    // A reload stops the old authenticators, which then fail what they have not checked.
    if (policy_ != core_.logins.policy()) return start();
    if (status.code() != StatusCode::NOT_SUPPORTED && refusal_.is_ok()) {
      refusal_ = status;
      account_ = identity.user;
    }
    ask_next();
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
    const std::chrono::nanoseconds pause = core_.logins.refuse(facts().session, account_, why);
    if (!is_delayed_) return why;
    PendingFacts later = facts();
    later.deadline_ns = monotonic_ns() + static_cast<uint64_t>(pause.count());
    const auto refusal =
        CallRef<DelayedRefusal>::adopt(new DelayedRefusal(core_.pending, later, why));
    KVHOST_TRY(core_.pending.add(*refusal));
    // A store that has stopped no longer watches deadlines.
    if (!core_.check_calls_go_on().is_ok() && refusal->take()) refusal->finish(why);
    return {};
  }

  StoreCore& core_;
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

int32_t ask_authenticators(StoreCore& core, const kvh_call* call, Credentials credentials,
                           bool is_delayed, bool is_implicit, kvh_done done, kvh_error* error) {
  CallTime time;
  const auto started = [&]() -> Status {
    KVHOST_TRY(core.admit(call, time));
    if (!core.settings.requires_login) {
      return {StatusCode::NOT_SUPPORTED, "this node has no authenticator and needs no credentials"};
    }
    std::string certificate_name;
    core.sessions.with_client(call->session, [&](const SessionClient& client) {
      certificate_name = client.certificate_name;
    });
    const bool fits = credentials.user.size() <= KVH_MAX_USER_BYTES &&
                      credentials.secret.size() <= KVH_MAX_SECRET_BYTES;
    if (!fits) credentials = {};
    credentials.certificate_name = certificate_name;
    // Without a token it cannot be cancelled, which would end a failure without its delay.
    const PendingFacts facts{RequestKind::kLogin, call->session,   0,
                             time.deadline_ns,    time.started_ns, done};
    const auto login = CallRef<PendingLogin>::adopt(
        new PendingLogin(core, facts, credentials, is_delayed, is_implicit));
    const Status too_long =
        fits ? Status()
             : Status(StatusCode::UNAUTHENTICATED,
                      "the credentials are too long; the limits are " +
                          exact_size_text(KVH_MAX_USER_BYTES) + " for a user name and " +
                          exact_size_text(KVH_MAX_SECRET_BYTES) + " for a token or password");
    KVHOST_TRY(core.pending.add(*login));
    try {
      fits ? login->start() : login->refuse(too_long);
    } catch (const std::bad_alloc&) {
      if (login->take()) login->finish({StatusCode::OUT_OF_MEMORY, {}});
    }
    return {};
  };
  const Status status = started();
  return status.is_ok() ? KVH_PENDING : core.answer(RequestKind::kLogin, time, status, error);
}

}  // namespace

int32_t start_login(StoreCore& core, const kvh_call* call, Credentials credentials, bool is_delayed,
                    kvh_done done, kvh_error* error) {
  if (check_call(call).is_ok()) {
    core.sessions.with_client(call->session,
                              [](SessionClient& client) { client.has_sent_credentials = true; });
  }
  if (core.settings.requires_login && credentials.user.empty() && is_ticket(credentials.secret)) {
    return start_ticket_login(core, call, credentials.secret, done, error);
  }
  return ask_authenticators(core, call, credentials, is_delayed, false, done, error);
}

void log_in_by_certificate(StoreCore& core, uint64_t session) {
  kvh_call call = internal_call(0);
  call.session = session;
  const kvh_done ignore{[](void*, int32_t, const kvh_error*) noexcept {}, nullptr};
  ask_authenticators(core, &call, {}, false, true, ignore, nullptr);
}

void report_refused_certificate(StoreCore& core, uint64_t session) {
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
  core.logins.refuse(session, name, refusal);
}

}  // namespace kvhost::host
