#include "node/access_owner.hpp"

#include <utility>

#include "kvhost/assert.hpp"
#include "metrics/owner_metrics.hpp"
#include "node/limited_users.hpp"

namespace kvhost::host {

AccessOwner::AccessOwner(NodeContext& context, Members& members)
    : context_(context),
      log_(context.log, "security"),
      security_(log_, context.services.net(), members),
      loader_(log_, context.services, security_) {}

void AccessOwner::load(const NodePlan& plan, Diagnostics& diagnostics) {
  KVHOST_INVARIANT(state_ == State::kCreated, "the first security state is loaded twice");
  first_ = loader_.load(context_.settings, plan.authenticators,
                        plan.replication ? &plan.replication->values : nullptr, plan.services,
                        diagnostics);
  if (first_ != nullptr) state_ = State::kLoaded;
}

Status AccessOwner::start() {
  KVHOST_INVARIANT(state_ == State::kLoaded, "the access starts without a security state");
  if (const Status started = SecurityLoader::start(*first_); !started) {
    return start_failure(started);
  }
  state_ = State::kStarted;
  context_.store.attach_access(security_);
  apply(std::move(first_));
  context_.services.metrics().add_source(this);
  return {};
}

void AccessOwner::stop() {
  KVHOST_INVARIANT(state_ != State::kStopped, "the access is stopped twice");
  state_ = State::kStopped;
  context_.services.metrics().remove_source(this);
  security_.stop();
}

void AccessOwner::apply(std::unique_ptr<SecurityState> next) {
  KVHOST_INVARIANT(state_ == State::kStarted, "a security state needs a running node");
  security_.apply(std::move(next), context_.store);
}

void AccessOwner::follow_stored_users(engine::Engine& engine) {
  KVHOST_INVARIANT(state_ == State::kStarted, "the stored users need a running node");
  security_.follow_stored_users(engine, context_.store);
}

void AccessOwner::audit_reload(bool has_succeeded, const std::string& detail) {
  // A successful reload has opened the file again with the new state.
  if (!has_succeeded) security_.reopen_audit_file();
  security_.audit({.event = "reload", .is_ok = has_succeeded, .detail = detail});
}

void AccessOwner::check_limited_users(const Part& filter, Diagnostics& diagnostics) const {
  KVHOST_INVARIANT(state_ == State::kLoaded || state_ == State::kStarted, "no users are known");
  warn_about_unknown_users(filter, first_ != nullptr ? *first_ : *security_.state(),
                           security_.stored_user_names(), diagnostics);
}

void AccessOwner::collect(std::vector<MetricFamily>& out) {
  collect_access_metrics(own_findings(), out);
}

}  // namespace kvhost::host
