#include "node/node.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <utility>

#include "kvhost/version.h"
#include "node/key_loader.hpp"
#include "node/next_strategy.hpp"
#include "node/self_replacement.hpp"

namespace kvhost::host {
namespace {

bool has_run_as_this_user(const std::string& data_dir) {
  struct stat lock {};
  return ::stat((data_dir + "/LOCK").c_str(), &lock) == 0 && lock.st_uid == ::geteuid();
}

}  // namespace

// Every component is created before the data is opened, so a wrong option changes nothing.
Status Node::start_up(RejoinStart rejoin) {
  KVHOST_TRY(components_.prepare());
  KVHOST_TRY(encryption_.load());
  KVHOST_TRY(access_.start());
  components_.publish_pages();
  KVHOST_TRY(components_.start_policy());
  const uint64_t traits = membership_.choice().traits;
  KVHOST_TRY(mark_if_replaceable(with_key_remedy(open_replica(std::move(rejoin))), traits));
  encryption_.start();
  watch_.emplace(context_, storage_, membership_, [this] { post_look(); });
  storage_.attach_history();
  access_.follow_stored_users(storage_.engine());
  store_.set_slow_threshold(context_.settings.sections.at("node").duration("slow_request"));
  store_.serve();
  context_.services.metrics().add_source(&metrics_);
  context_.services.metrics().add_source(&reloader_);
  KVHOST_TRY(components_.serve());
  look();
  components_.mark_up();
  membership_.mark_up();
  return {};
}

Status Node::shut_down(Deadline deadline) {
  if (std::exchange(is_down_, true)) return {};
  // A slow sync must not take the time in which the watchers get their last events.
  if (membership_.restarts_unsealed()) deadline += end_writes();
  components_.stop(deadline);
  context_.services.metrics().remove_source(&metrics_);
  context_.services.metrics().remove_source(&reloader_);
  watch_.reset();
  encryption_.stop();
  membership_.stop_healing();
  access_.stop();
  membership_.stop(deadline);
  store_.stop();
  Status closed = storage_.close([this] { return membership_.finish_change(); });
  context_.services.stop();
  membership_.release();
  storage_.release();
  components_.release(deadline);
  return closed;
}

Status Node::open_replica(RejoinStart rejoin) {
  KVHOST_TRY(storage_.open(membership_.choice(), membership_.engine_environment(),
                           components_.policy(),
                           [this](auto& total) { membership_.add_log_syncs(total); }));
  KVHOST_TRY(encryption_.open());
  MembershipHooks hooks{[this] { return components_.hangs(); },
                        [this] { return read_next_strategy(context_, membership_, components_); }};
  KVHOST_TRY(membership_.open(std::move(hooks), std::move(rejoin)));
  store_.attach(storage_.engine(), membership_.ordering(), &owners_);
  return membership_.join();
}

void Node::look() {
  is_look_posted_ = false;
  components_.look();
  access_.follow_stored_users(storage_.engine());
  membership_.look();
  storage_.reread_backup_stamp();
  reloader_.look();
}

void Node::post_look() {
  if (!is_look_posted_.exchange(true)) context_.control.post([this] { look(); });
}

std::chrono::nanoseconds Node::end_writes() {
  const auto began = std::chrono::steady_clock::now();
  store_.end_writes(began + drain_timeout() / 2);
  return std::chrono::steady_clock::now() - began;
}

Node::Node(NodeParts& parts, Log& log, ControlQueue& control)
    : context_(parts, log, control, store_),
      membership_(context_, storage_, std::move(parts.configured_strategy)),
      storage_(context_, membership_.members()),
      encryption_(context_, storage_, membership_),
      access_(context_, membership_.members()),
      components_(context_, parts, storage_, membership_, access_),
      reloader_(context_, storage_, membership_, encryption_, access_, components_,
                [this] { look(); }),
      owners_{context_.id,
              KVHOST_VERSION,
              storage_,
              membership_,
              components_,
              access_,
              reloader_,
              [&log] { return log.flush(); },
              [this] { return encryption_.summary(); }},
      store_(context_.store_settings(), context_.services.timer(), context_.services.executor()),
      metrics_(context_.services.settings(), context_.services.executor(), log,
               [this] { return store_.is_ready(); }) {}

Node::~Node() {
  if (const Status status = shut_down(std::chrono::steady_clock::now()); !status) {
    context_.node_log.error(status.message());
  }
}

Result<std::unique_ptr<Node>> Node::start(NodeParts parts, Log& log, ControlQueue& control) {
  std::unique_ptr<Node> node(new Node(parts, log, control));
  KVHOST_TRY(node->start_up(std::move(parts.rejoin)));
  return node;
}

Status Node::check(NodeParts parts, Log& log, Diagnostics& diagnostics, uint64_t* traits) {
  ControlQueue control;
  Node node(parts, log, control);
  const NodeSettings& settings = node.context_.settings;
  node.access_.loader().be_strict();
  const bool may_be_other_user = traits == nullptr && !has_run_as_this_user(settings.data_dir);
  KVHOST_TRY(node.components_.create(diagnostics, may_be_other_user));
  // The stored users are not known without the data.
  if (!settings.security.stores_users) node.components_.check_limited_users(diagnostics);
  if (traits == nullptr) {
    // Only a warning, because the node's user and environment may differ from those of this check.
    const Status keys = load_node_keys(settings, node.context_.services).status();
    if (!keys) diagnostics.warn({}, keys.message());
  }
  if (traits != nullptr) *traits = node.membership_.choice().traits;
  return {};
}

}  // namespace kvhost::host
