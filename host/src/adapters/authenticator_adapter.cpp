#include "adapters/authenticator_adapter.hpp"

#include <algorithm>
#include <utility>

#include "plugin/overdue_calls.hpp"
#include "plugin/plugin_words.hpp"
#include "request/pending_call.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {
namespace {

struct LoginCall {
  const CallOwner* owner;
  IdentitySource::Done done;
  std::optional<Identity> identity;
  CallDue due;
};

constexpr uint64_t kLoginDueNs = 5'000'000'000;
constexpr support::CallSite kAuthenticate{"authenticate", true};
constexpr support::CallSite kRefresh{"refresh", true};

void take_identity(void* ctx, const kvh_identity* raw) noexcept {
  if (raw == nullptr || !KVH_COVERS(raw, kvh_identity, stamp)) return;
  detail::swallowed([&] {
    OpenCalls<LoginCall>::instance().with(
        ctx, [&](LoginCall& call) { call.identity = Identity::from(*raw); });
  });
}

void end_login_call(void* ctx, int32_t code, const kvh_error* error) noexcept {
  const auto call = OpenCalls<LoginCall>::instance().take(ctx);
  if (call == nullptr) return CallOwner::tell_late_end(ctx);
  detail::swallowed([&] {
    Status status = plugin_words(code, error);
    if (status.is_ok() && !call->identity) {
      status = {StatusCode::PLUGIN_ERROR, "authenticate succeeded without an identity"};
    }
    // The text of a fault may hold internals, and this client has not logged in.
    if (status.code() == StatusCode::PLUGIN_ERROR || status.code() == StatusCode::INTERNAL) {
      call->owner->tell_fault(status);
      status = {StatusCode::PLUGIN_ERROR, "an authenticator has failed; see the node's log"};
    }
    call->done(status, call->identity.value_or(Identity()));
  });
}

}  // namespace

void AuthenticatorAdapter::report_overdue_calls(uint64_t now_ns) {
  report_overdue<LoginCall>(now_ns, "a login");
}

void AuthenticatorAdapter::authenticate(const Credentials& credentials, Done done) {
  calls_.enter();
  const std::unique_ptr<ActivityCount, void (*)(ActivityCount*)> counted(
      &calls_, [](ActivityCount* count) { count->leave(); });
  if (is_retired_) return done({StatusCode::DRAINING, {}}, {});
  void* const ctx = OpenCalls<LoginCall>::instance().add(std::make_unique<LoginCall>(
      LoginCall{instance_->calls().get(), std::move(done), {}, {monotonic_ns() + kLoginDueNs}}));
  const kvh_credentials raw = credentials.to_abi();
  kvh_error error = detail::make_error();
  const support::WatchedCall watched(kAuthenticate, instance_->self());
  const int32_t code = table()->authenticate(instance_->self(), &raw, {&take_identity, ctx},
                                             {&end_login_call, ctx}, &error);
  if (code != KVH_PENDING) end_login_call(ctx, code, &error);
}

std::optional<Identity> AuthenticatorAdapter::refresh(const Identity& earlier) {
  std::optional<Identity> current;
  if (!KVH_HAS(table(), kvh_authenticator, refresh)) return current;
  const support::WatchedCall watched(kRefresh, instance_->self());
  earlier.lend([&](const kvh_identity& raw) {
    if (table()->refresh(instance_->self(), &raw, Identity::sink_into(current)) != KVH_OK) {
      current.reset();
    }
  });
  return current;
}

std::string AuthenticatorAdapter::fingerprint() const {
  std::string digest;
  if (KVH_HAS(table(), kvh_authenticator, fingerprint)) {
    table()->fingerprint(instance_->self(), detail::string_sink(digest));
  }
  return digest;
}

std::vector<Identity> AuthenticatorAdapter::list_users() const {
  std::vector<Identity> users;
  if (!KVH_HAS(table(), kvh_authenticator, list_users)) return users;
  const auto add = [](void* ctx, const kvh_identity* raw) noexcept {
    if (raw == nullptr || !KVH_COVERS(raw, kvh_identity, stamp)) return;
    detail::swallowed(
        [&] { static_cast<std::vector<Identity>*>(ctx)->push_back(Identity::from(*raw)); });
  };
  table()->list_users(instance_->self(), {add, &users});
  return users;
}

void AuthenticatorAdapter::retire() {
  if (is_retired_.exchange(true)) return;
  // A reload must not wait for a call that hangs. The instance then lives as long as that call.
  while (!calls_.wait_until(std::chrono::steady_clock::now() + std::chrono::milliseconds(100))) {
    // The next authenticator may hang inside this one's callback.
    const auto hangs = [](const auto& owner) { return owner->delay() == CallOwner::Delay::kHung; };
    if (std::ranges::none_of(CallOwner::all(), hangs)) continue;
    static auto* const kLeftBehind = new std::vector<std::shared_ptr<ComponentInstance>>;
    return kLeftBehind->push_back(instance_);
  }
  constexpr std::chrono::seconds kPatience(5);
  instance_->stop(std::chrono::steady_clock::now() + kPatience);
  for (const auto& call : OpenCalls<LoginCall>::instance().take_all_of(instance_->calls().get())) {
    call->done({StatusCode::DRAINING, {}}, {});
  }
  instance_.reset();
}

}  // namespace kvhost::host
