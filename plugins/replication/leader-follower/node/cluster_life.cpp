// Start and stop of a ClusterNode, and what it finds on disk.
#include <pthread.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <future>
#include <random>
#include <utility>

#include "kvhost/log_retention.hpp"
#include "node/cluster_node.hpp"
#include "node/stored_log.hpp"
#include "protocol/common_base.hpp"

namespace kvhost::leader_follower {
namespace {

// A frame holds at least one batch, whatever its size.
constexpr uint64_t kFrameSlackBytes = uint64_t{4} << 20;
constexpr uint64_t kSmallestOutputBytes = uint64_t{32} << 20;

uint64_t random_number() {
  std::random_device device;
  const uint64_t number = (static_cast<uint64_t>(device()) << 32) | device();
  return number == 0 ? 1 : number;
}

}  // namespace

ClusterNode::ClusterNode(const Context& context, LeaderFollowerOptions options,
                         StateMachine machine)
    : context_(context),
      log_(context.log()),
      node_(context.node()),
      options_(std::move(options)),
      machine_(machine) {}

ClusterNode::~ClusterNode() { stop(); }

Status ClusterNode::start() {
  std::shared_ptr<boost::asio::ssl::context> tls;
  if (options_.tls.is_used()) {
    KVHOST_TRY_ASSIGN(tls, tls_context(options_.tls));
    has_own_name_ = check_own_name(*tls, node_.node_id).is_ok();
  } else {
    log_.info(
        "connections between peers are not encrypted; set tls_ca, tls_cert and tls_key to enable "
        "TLS");
  }
  auto opened = Journal::open(context_, kJournalName);
  if (opened.status().code() == StatusCode::CORRUPTION) {
    return {StatusCode::CORRUPTION, opened.error().message() +
                                        ". If the other members have a quorum, replace this node. "
                                        "Otherwise run `kvctl repair DATA_DIR`"};
  }
  KVHOST_TRY_ASSIGN(journal_, std::move(opened));
  KVHOST_TRY(recover());
  machine_.log_opened(replica_->log().last_index());
  announce_members();
  is_member_ = replica_->is_member();
  make_mesh(tls);
  make_parts();
  KVHOST_TRY(mesh_->listen());
  log_.info("listening for peers on " + mesh_->address());
  const Members& members = replica_->members();
  is_linearizable_ = replica_->reads_are_linearizable();
  if (!is_linearizable_) {
    log_.warning("write_quorum " + std::to_string(members.write_quorum()) + " plus read_quorum " +
                 std::to_string(members.read_quorum()) + " does not exceed the cluster size of " +
                 std::to_string(members.count()) + ", so linearizable reads are not available");
  }
  // Whoever stops this node at once judges by the view whether the log may be given up.
  publish_indexes();
  refresh_view();
  machine_.on_durable(
      [](void* ctx, const kvh_position* position) noexcept {
        auto& self = *static_cast<ClusterNode*>(ctx);
        const uint64_t index = position->index;
        const std::lock_guard lock(self.inbox_mutex_);
        if (!self.is_open_) return;
        boost::asio::post(self.loop_, [&self, index] { self.replica_->state_durable(index); });
      },
      this);
  {
    const std::lock_guard lock(inbox_mutex_);
    is_open_ = true;
  }
  work_.emplace(loop_.get_executor());
  boost::asio::post(loop_, [this] {
    mesh_->start();
    mesh_->set_targets(replica_->targets());
    replica_->state_durable(machine_.durable().index);
    replica_->start(now(), actions_);
    tick();
  });
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "kvhost-lf");
    loop_.run();
  });
  return {};
}

// What the journal remembers, set against what the state machine holds.
Status ClusterNode::recover() {
  const StoredLog stored(*journal_, node_.data_dir, machine_.applied());
  Recovered recovered;
  HardState& state = recovered.state;
  KVHOST_TRY_ASSIGN(state, stored.load_state());
  if (state.identity == 0) state.identity = random_number();
  recovered.applied = state.incarnation == 0 ? 0 : machine_.applied().index;
  ReplicaSettings settings = replica_settings();
  if (const auto base = machine_.common_base()) {
    KVHOST_TRY(adopt_base(base->incarnation, base->leader, base->members, settings, recovered));
  }
  replica_ = std::make_unique<Replica>(std::move(settings), recovered);
  KVHOST_TRY(stored.read(state, [this](Entry entry) {
    replica_->restore(std::move(entry));
    return Status();
  }));
  // This writes only a new identity or base, or the end of an install that did not complete.
  KVHOST_TRY(JournalDriver::store_state(*journal_, state));
  if (state.installing) {
    replica_->finish_install(now(), actions_);
  } else if (state.incarnation != 0) {
    KVHOST_TRY(JournalDriver::begin_after(*journal_, state.base.position.index));
  }
  return {};
}

ReplicaSettings ClusterNode::replica_settings() const {
  ReplicaSettings settings;
  settings.node_id = node_.node_id;
  settings.members = options_.members;
  settings.first_leader = node_key(options_.leader);
  settings.is_first_leader = options_.may_bootstrap && options_.leader == node_.node_id;
  settings.data_version = machine_.last_version();
  settings.forwards = options_.forward;
  settings.heartbeat = options_.heartbeat;
  settings.peer_timeout = options_.peer_timeout;
  settings.resume_delay = options_.resume_delay;
  settings.retain_min_bytes = options_.retain_log;
  settings.retain_max_bytes = options_.retain_log_max;
  if (options_.retain_log == kDefaultRetention && options_.retain_log_max == kDefaultMaxRetention) {
    settings.retain_min_bytes = retention_for_disk(kDefaultRetention, node_.data_dir);
    settings.retain_max_bytes = retention_for_disk(kDefaultMaxRetention, node_.data_dir);
  }
  const kvh_state_facts facts = machine_.facts();
  settings.is_seed = facts.is_seed != 0;
  settings.is_rolled_back = [this] {
    return (machine_.facts().conditions & KVH_STATE_ROLLED_BACK) != 0;
  };
  settings.is_rejoining = (facts.conditions & KVH_STATE_REJOINING) != 0;
  if (settings.is_rejoining) settings.is_first_leader = false;
  const uint64_t budget = facts.memory_bytes / 4;
  settings.memory_bytes = std::min(settings.memory_bytes, budget / 4);
  settings.max_waiting_bytes = std::min(settings.max_waiting_bytes, budget - budget / 4);
  settings.window_bytes = std::clamp(budget / 4, settings.max_append_bytes, settings.window_bytes);
  settings.queued_bytes = [this](NodeKey peer) { return mesh_->queued_bytes(peer); };
  settings.now_ms = [machine = machine_] { return machine.now_ms(); };
  settings.applied = [this] {
    const Position applied = machine_.applied();
    return applied.incarnation == replica_->state().incarnation ? applied.index : 0;
  };
  settings.may_rebuild_from = [this](const std::string& id) { return machine_.may_rebuild_from(id); };
  settings.seed = random_number();
  return settings;
}

void ClusterNode::make_parts() {
  const auto on_loop = [this](auto then) { boost::asio::post(loop_, std::move(then)); };
  journal_driver_ = std::make_unique<JournalDriver>(
      *journal_,
      JournalDriver::Callbacks{[this, on_loop](uint64_t sequence) {
                                 on_loop([this, sequence] { journal_reached(sequence); });
                               },
                               [this, on_loop](const Status& why) {
                                 on_loop([this, why] { fail(why.with_context("journal")); });
                               },
                               [this, on_loop](bool is_full) {
                                 on_loop([this, is_full] { is_journal_full_ = is_full; });
                               }});
  erasure_ = std::make_unique<ErasureDriver>(loop_, *replica_, *journal_driver_, machine_, log_);
  applies_ = std::make_unique<ApplyDriver>(
      machine_, ApplyDriver::Callbacks{[this, on_loop](uint64_t index) {
                                         on_loop([this, index] {
                                           replica_->applied(index, now(), actions_);
                                           touch();
                                         });
                                       },
                                       [this, on_loop](std::shared_ptr<Proposal> proposal) {
                                         on_loop([this, proposal = std::move(proposal)] {
                                           ForwardReply reply;
                                           reply.request = proposal->origin.request;
                                           reply.outcomes = std::move(proposal->outcomes);
                                           mesh_->send(proposal->origin.peer, std::move(reply));
                                         });
                                       },
                                       [this, on_loop](const Status& why) {
                                         on_loop([this, why] { apply_failed(why); });
                                       },
                                       [this, on_loop](bool is_full) {
                                         on_loop([this, is_full] { is_state_full_ = is_full; });
                                       }});
  transfers_ = std::make_unique<Transfers>(
      Transfers::Node{loop_, *replica_, *applies_,
                      [this](NodeKey to, const Message& message) { mesh_->send(to, message); },
                      [this]() -> Actions& {
                        touch();
                        return actions_;
                      },
                      [this](uint64_t sequence, std::function<void()> then) {
                        if (journal_done_ >= sequence) return then();
                        when_durable_.emplace(sequence, std::move(then));
                      },
                      &ClusterNode::now},
      machine_, log_, options_.checkpoint_rate);
}

Status ClusterNode::reload_tls() {
  if (!options_.tls.is_used()) return {};
  KVHOST_TRY_ASSIGN(auto tls, tls_context(options_.tls));
  const Status named = check_own_name(*tls, node_.node_id);
  if (has_own_name_) KVHOST_TRY(named);
  has_own_name_ = named.is_ok();
  boost::asio::post(loop_, [this, tls = std::move(tls)] { mesh_->set_tls(tls); });
  return {};
}

void ClusterNode::make_mesh(const std::shared_ptr<boost::asio::ssl::context>& tls) {
  MeshSettings settings;
  settings.node_id = node_.node_id;
  settings.listen = options_.listen;
  // The leader may have larger limits than this node.
  settings.link.max_frame_bytes = kLargestBatch + kFrameSlackBytes;
  settings.link.max_output_bytes =
      std::max(machine_.facts().memory_bytes / 4, kSmallestOutputBytes);
  settings.link.silence = std::max<Nanos>(options_.peer_timeout * 2, 2 * kSecond);
  settings.tls = tls;
  settings.dials_all = machine_.common_base().has_value();
  if (tls == nullptr && !node_.allow_insecure) settings.only_from = options_.members.nodes;
  mesh_ = std::make_unique<Mesh>(
      loop_, std::move(settings), log_,
      Mesh::Callbacks{
          [this] {
            Hello hello;
            hello.cluster_id = options_.cluster_id;
            hello.peer = replica_->own_hello(options_.advertise);
            hello.peer.details->has_leader =
                replica_->leader() != 0 &&
                (replica_->role() != Role::kLeader || !replica_->lacks_quorum(now()));
            hello.report = machine_.report();
            return hello;
          },
          [this](const Hello& hello) {
            // A mistyped cluster_id must not hide the data of a configured peer.
            const bool is_listed = options_.members.contains(hello.peer.key());
            if (hello.cluster_id != options_.cluster_id && !is_listed) return;
            if (hello.cluster_id == options_.cluster_id) {
              rivals_.greeted(hello.peer, replica_->state().incarnation, now());
            }
            replica_->greeted(hello.peer, now(), actions_);
            touch();
          },
          [this](const Hello& hello, bool is_dialed) { return admit(hello, is_dialed); },
          [this](const Hello& hello) { return machine_.peer_report(hello.peer.id, hello.report); },
          [this](NodeKey peer, Nanos attempted) { replica_->unreachable(peer, attempted); },
          [this](const PeerHello& hello) {
            log_.info("connected to peer " + hello.id);
            replica_->peer_up(hello, now(), actions_);
            touch();
          },
          [this](NodeKey peer) {
            replica_->peer_down(peer, now(), actions_);
            drop_commands_to(peer);
            touch();
          },
          [this](NodeKey from, Message message) { on_message(from, std::move(message)); },
          [this](NodeKey peer, const Status& why) {
            replica_->cancel_join(peer, why, actions_);
            touch();
          }});
}

void ClusterNode::journal_reached(uint64_t sequence) {
  journal_done_ = std::max(journal_done_, sequence);
  replica_->journal_done(sequence, now(), actions_);
  while (!when_durable_.empty() && when_durable_.begin()->first <= sequence) {
    const auto then = std::move(when_durable_.begin()->second);
    when_durable_.erase(when_durable_.begin());
    then();
  }
  touch();
}

void ClusterNode::stop() {
  {
    const std::lock_guard lock(inbox_mutex_);
    is_open_ = false;
  }
  if (thread_.joinable()) {
    machine_.on_durable([](void*, const kvh_position*) noexcept {}, nullptr);
    std::promise<void> closed;
    boost::asio::post(loop_, [this, &closed] {
      take_requests();
      settle();
      is_ticking_ = false;
      timer_.cancel();
      mesh_->close();
      transfers_->close();
      closed.set_value();
    });
    closed.get_future().wait();
    // What is on its way ends: first the journal, and the applying thread last, because the loop
    // hands it proposals until all are refused.
    transfers_->stop();
    journal_driver_->stop();
    journal_.reset();
    std::promise<void> refused;
    boost::asio::post(loop_, [this, &refused] {
      settle();
      refuse_all(Status(StatusCode::DRAINING, "the node is shutting down"));
      refused.set_value();
    });
    refused.get_future().wait();
    applies_->stop();
    work_.reset();
    loop_.stop();
    thread_.join();
  }
  transfers_.reset();
  mesh_.reset();
  erasure_.reset();
  journal_driver_.reset();
  applies_.reset();
  journal_.reset();
}

}  // namespace kvhost::leader_follower
