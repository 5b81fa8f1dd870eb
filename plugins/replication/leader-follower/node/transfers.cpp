#include "node/transfers.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <boost/json.hpp>
#include <utility>

#include "wire/checksum.hpp"

namespace kvhost::leader_follower {
namespace {

namespace json = boost::json;

constexpr Nanos kGiveUpAfter = 30 * kSecond;
constexpr uint32_t kLargestPiece = 1 << 20;
constexpr std::size_t kMostAsks = 64;
constexpr std::size_t kMostWrites = 16;

Result<std::vector<WantedFile>> parse_wanted(const std::string& text) {
  boost::system::error_code failure;
  const json::value value = json::parse(text, failure);
  const auto* const list = value.if_array();
  if (failure || list == nullptr) {
    return Status(StatusCode::INTERNAL, "install_wanted: expected an array, found " + text);
  }
  std::vector<WantedFile> wanted;
  for (const auto& item : *list) {
    const auto* const file = item.if_object();
    const auto* const name = file == nullptr ? nullptr : file->if_contains("name");
    const auto* const offset = file == nullptr ? nullptr : file->if_contains("offset");
    const auto* const bytes = file == nullptr ? nullptr : file->if_contains("bytes");
    if (name == nullptr || !name->is_string() || offset == nullptr || bytes == nullptr ||
        !offset->is_number() || !bytes->is_number()) {
      return Status(StatusCode::INTERNAL,
                    "install_wanted: a file entry lacks name, offset or bytes");
    }
    wanted.push_back({std::string(name->get_string()), offset->to_number<uint64_t>(),
                      bytes->to_number<uint64_t>()});
  }
  return wanted;
}

}  // namespace

Transfers::Transfers(Node node, StateMachine machine, Log log, uint64_t bytes_per_second)
    : node_(std::move(node)),
      machine_(machine),
      log_(log),
      bytes_per_second_(bytes_per_second),
      // Another life of this node has used other numbers.
      next_transfer_(node_.replica.state().identity + node_.now()) {}

void Transfers::on_loop(std::function<void()> then) {
  boost::asio::post(node_.loop, std::move(then));
}

// ---- sending

void Transfers::offer(NodeKey peer) {
  if (const auto at = sending_.find(peer); at != sending_.end()) {
    // A cut connection is taken up where it was: the same checkpoint is offered again.
    if (at->second.checkpoint) offer_again(peer, at->second);
    return;
  }
  Sending& sending = sending_[peer];
  sending.transfer = ++next_transfer_;
  sending.last_sign = node_.now();
  thread_.post([this, peer, transfer = sending.transfer] {
    auto opened_checkpoint =
        std::make_shared<Result<StateMachine::Checkpoint>>(machine_.checkpoint_open());
    on_loop([this, peer, transfer, opened_checkpoint] {
      opened(peer, transfer, std::move(*opened_checkpoint));
    });
  });
}

void Transfers::opened(NodeKey peer, uint64_t transfer,
                       Result<StateMachine::Checkpoint> checkpoint) {
  const auto at = sending_.find(peer);
  const bool is_wanted = at != sending_.end() && at->second.transfer == transfer;
  if (!checkpoint) {
    log_.warning("cannot create a checkpoint for " + node_.replica.name_of(peer) + ": " +
                 checkpoint.error().message());
    if (is_wanted) end_sending(peer, checkpoint.error());
    if (checkpoint.error().code() == StatusCode::CORRUPTION) {
      node_.replica.state_corrupt(checkpoint.error(), node_.actions());
    }
    return;
  }
  if (!is_wanted) {
    return thread_.post([this, handle = checkpoint->handle] { machine_.checkpoint_close(handle); });
  }
  node_.replica.retain_for_checkpoint(peer, checkpoint->position.index);
  at->second.checkpoint = std::move(*checkpoint);
  offer_again(peer, at->second);
}

void Transfers::offer_again(NodeKey peer, Sending& sending) {
  auto offer = node_.replica.offer_at(sending.checkpoint->position.index);
  if (!offer)
    return end_sending(peer, {StatusCode::CANCELLED, "the checkpoint is too old to send"});
  offer->transfer = sending.transfer;
  offer->manifest = sending.checkpoint->manifest;
  sending.asks.clear();
  sending.last_sign = node_.now();
  node_.send(peer, std::move(*offer));
}

void Transfers::asked(NodeKey peer, CheckpointAsk ask) {
  const auto at = sending_.find(peer);
  if (at == sending_.end() || at->second.transfer != ask.transfer || !at->second.checkpoint ||
      at->second.asks.size() + at->second.reads_in_flight >= kMostAsks) {
    return;
  }
  at->second.last_sign = node_.now();
  peers_missing_keys_.erase(peer);
  ask.max_bytes = std::min(ask.max_bytes, kLargestPiece);
  at->second.asked_bytes += ask.max_bytes;
  node_.replica.checkpoint_moves(peer, at->second.asked_bytes, node_.now());
  at->second.asks.push_back(std::move(ask));
  serve_asks(peer, at->second);
}

void Transfers::serve_asks(NodeKey peer, Sending& sending) {
  while (!sending.asks.empty() && (tokens_ > 0 || bytes_per_second_ == 0)) {
    CheckpointAsk ask = std::move(sending.asks.front());
    sending.asks.pop_front();
    tokens_ -= ask.max_bytes;
    // The thread may spend hours on another checkpoint, while the receiver keeps asking.
    ++sending.reads_in_flight;
    thread_.post([this, peer, ask = std::move(ask), handle = sending.checkpoint->handle] {
      auto bytes = machine_.checkpoint_read(handle, ask.file, ask.offset, ask.max_bytes);
      auto chunk = std::make_shared<CheckpointChunk>();
      Status failure = bytes.status();
      if (bytes) {
        chunk->transfer = ask.transfer;
        chunk->file = ask.file;
        chunk->offset = ask.offset;
        chunk->checksum = crc32c(*bytes);
        chunk->bytes = std::move(*bytes);
      }
      on_loop([this, peer, chunk, failure, transfer = ask.transfer] {
        const auto at = sending_.find(peer);
        if (at == sending_.end() || at->second.transfer != transfer) return;
        --at->second.reads_in_flight;
        if (failure.is_ok()) return node_.send(peer, std::move(*chunk));
        log_.warning("cannot send a checkpoint to " + node_.replica.name_of(peer) + ": " +
                     failure.message());
        end_sending(peer, failure);
      });
    });
  }
}

void Transfers::ended(NodeKey peer, const CheckpointEnd& end) {
  const auto at = sending_.find(peer);
  if (at == sending_.end() || at->second.transfer != end.transfer) return;
  peers_missing_keys_.erase(peer);
  if (end.status.code() == StatusCode::ENCRYPTION_KEY_MISSING && at->second.checkpoint) {
    peers_missing_keys_[peer] = {end.status.message(), at->second.checkpoint->position.index};
  }
  if (end.status.is_ok()) {
    ++sent_;
  } else {
    log_.warning("cannot send a checkpoint to " + node_.replica.name_of(peer) + ": " +
                 end.status.message());
  }
  end_sending(peer, end.status);
}

void Transfers::end_sending(NodeKey peer, const Status& outcome) {
  const auto at = sending_.find(peer);
  if (at == sending_.end()) return;
  if (at->second.checkpoint) {
    thread_.post(
        [this, handle = at->second.checkpoint->handle] { machine_.checkpoint_close(handle); });
  }
  sending_.erase(at);
  node_.replica.checkpoint_ended(peer, outcome, node_.now());
}

// As long as it is linked, who was offered a checkpoint says when it has it or gives it up, however
// long its disk takes in between.
bool Transfers::is_awaited(NodeKey peer) const {
  const auto at = node_.replica.peers().find(peer);
  return node_.replica.role() == Role::kLeader && at != node_.replica.peers().end() &&
         at->second.is_up && (at->second.awaits_checkpoint || at->second.is_rebuilding);
}

std::string Transfers::problem_of(NodeKey peer) const {
  const auto at = peers_missing_keys_.find(peer);
  if (at == peers_missing_keys_.end() || node_.replica.role() != Role::kLeader ||
      node_.replica.match_index(peer) >= at->second.index) {
    return {};
  }
  return "it cannot install a checkpoint: " + at->second.message;
}

// ---- receiving

void Transfers::offered(NodeKey from, CheckpointOffer offer) {
  if (receiving_ && receiving_->offer.transfer == offer.transfer) {
    if (receiving_->is_committing) return;
    // The leader may have taken office anew meanwhile.
    receiving_->offer = std::move(offer);
    receiving_->pieces.reset();
    if (receiving_->install != 0) ask_what_is_wanted();
    return;
  }
  // A leader that has gone, or was deposed, stands in nobody's way.
  const bool is_newer = receiving_ && (offer.epoch > receiving_->offer.epoch || is_silent());
  if (receiving_ && (receiving_->from == from || is_newer) && !receiving_->is_committing) {
    if (receiving_->install == 0) {
      receiving_->successor.emplace(from, std::move(offer));
      return;
    }
    supersede();
  }
  if (node_.now() < backoffs_[from].until) {
    const Status why(StatusCode::CORRUPTION,
                     "the previous checkpoint from this sender was corrupt");
    return node_.send(from, CheckpointEnd{offer.transfer, why});
  }
  if (receiving_ || !node_.replica.accepts_checkpoint(offer)) {
    return node_.send(
        from, CheckpointEnd{offer.transfer,
                            Status(StatusCode::CONFLICT, "this node does not need a checkpoint")});
  }
  log_.info("receiving a checkpoint from " + node_.replica.name_of(from) + " at " +
            to_string(offer.position));
  receiving_.emplace();
  receiving_->from = from;
  receiving_->offer = std::move(offer);
  thread_.post([this, manifest = receiving_->offer.manifest] {
    auto install = std::make_shared<Result<uint64_t>>(machine_.install_begin(manifest));
    on_loop([this, install] { begun(*install); });
  });
}

void Transfers::begun(const Result<uint64_t>& install) {
  if (install) {
    receiving_->install = *install;
    missing_key_.reset();
  }
  if (auto next = std::move(receiving_->successor)) {
    supersede();
    return offered(next->first, std::move(next->second));
  }
  if (!install) return give_up(install.error());
  ask_what_is_wanted();
}

void Transfers::ask_what_is_wanted() {
  thread_.post([this, transfer = receiving_->offer.transfer, install = receiving_->install] {
    auto wanted = std::make_shared<Result<std::string>>(machine_.install_wanted(install));
    on_loop([this, transfer, wanted] {
      if (!receiving_ || receiving_->offer.transfer != transfer || receiving_->is_committing)
        return;
      auto files =
          *wanted ? parse_wanted(**wanted) : Result<std::vector<WantedFile>>(wanted->error());
      if (!files) return give_up(files.error());
      receiving_->pieces.emplace(transfer, std::move(*files));
      ask_more();
      maybe_commit();
    });
  });
}

void Transfers::ask_more() {
  if (!receiving_ || !receiving_->pieces || receiving_->is_committing) return;
  if (receiving_->writes_under_way >= kMostWrites) return;
  for (auto& ask : receiving_->pieces->asks(node_.now())) {
    node_.send(receiving_->from, std::move(ask));
  }
}

void Transfers::chunk(NodeKey from, CheckpointChunk chunk) {
  if (!receiving_ || receiving_->from != from || !receiving_->pieces) return;
  for (auto& write : receiving_->pieces->receive(std::move(chunk), node_.now())) {
    ++receiving_->writes_under_way;
    thread_.post([this, transfer = receiving_->offer.transfer, install = receiving_->install,
                  write = std::move(write)] {
      const Status status = machine_.install_write(install, write.file, write.offset, write.bytes);
      on_loop([this, transfer, status] {
        if (!receiving_ || receiving_->offer.transfer != transfer) return;
        --receiving_->writes_under_way;
        if (!status.is_ok()) return give_up(status);
        ask_more();
        maybe_commit();
      });
    });
  }
  ask_more();
}

void Transfers::maybe_commit() {
  if (!receiving_ || receiving_->is_committing || !receiving_->pieces ||
      !receiving_->pieces->is_complete() || receiving_->writes_under_way != 0) {
    return;
  }
  if (!node_.replica.accepts_checkpoint(receiving_->offer)) {
    return give_up(Status(StatusCode::CONFLICT, "the checkpoint is no longer needed"));
  }
  receiving_->is_committing = true;
  const uint64_t sequence = node_.replica.begin_install(receiving_->offer, node_.actions());
  node_.when_durable(sequence, [this, install = receiving_->install] {
    // Behind everything that was handed out to be applied.
    node_.applies.run([this, install] {
      const Status status = machine_.install_commit(install);
      if (status.is_ok()) node_.applies.resume();
      on_loop([this, status] { committed(status); });
    });
  });
}

void Transfers::committed(const Status& status) {
  const Receiving done = std::move(*receiving_);
  receiving_.reset();
  node_.send(done.from, CheckpointEnd{done.offer.transfer, status});
  if (status.code() == StatusCode::IO_ERROR) {
    // Which of the two states the disk has will show at the next start.
    node_.actions().failure = status.with_context("installing a checkpoint");
    return;
  }
  if (!status.is_ok()) {
    log_.error("cannot install a checkpoint: " + status.message());
    end_failed_install(done, status);
    return node_.replica.abandon_install(node_.actions());
  }
  ++received_;
  backoffs_.clear();
  node_.replica.finish_install(node_.now(), node_.actions());
}

void Transfers::note_failure(NodeKey sender, const Status& why) {
  if (why.code() != StatusCode::CORRUPTION) return;
  Backoff& backoff = backoffs_[sender];
  backoff.pause = std::clamp(2 * backoff.pause, kSecond, kGiveUpAfter);
  backoff.until = node_.now() + backoff.pause;
}

bool Transfers::is_silent() const {
  return receiving_ && receiving_->pieces && !receiving_->is_committing &&
         node_.now() - receiving_->pieces->last_progress() > kGiveUpAfter;
}

void Transfers::supersede() {
  const uint64_t install = receiving_->install;
  receiving_.reset();
  if (install != 0) thread_.post([this, install] { machine_.install_suspend(install); });
}

void Transfers::give_up(const Status& why) {
  const Receiving lost = std::move(*receiving_);
  receiving_.reset();
  log_.warning("stopped receiving the checkpoint from " + node_.replica.name_of(lost.from) + ": " +
               why.message());
  node_.send(lost.from, CheckpointEnd{lost.offer.transfer, why});
  end_failed_install(lost, why);
}

// The leader repeats its offer after a growing pause. A missing key leaves the received files
// intact, so the next attempt reuses them.
void Transfers::end_failed_install(const Receiving& failed, const Status& why) {
  note_failure(failed.from, why);
  const bool lacks_key = why.code() == StatusCode::ENCRYPTION_KEY_MISSING;
  if (lacks_key) missing_key_ = MissingKey{why.message(), failed.offer.position.index};
  if (failed.install == 0) return;
  thread_.post([this, lacks_key, install = failed.install] {
    lacks_key ? machine_.install_suspend(install) : machine_.install_abort(install);
  });
}

std::string Transfers::obstacle() const {
  return missing_key_ ? "this node cannot install a checkpoint: " + missing_key_->message : "";
}

// ---- time and the end

void Transfers::tick() {
  const Nanos now = node_.now();
  const double elapsed = refilled_ == 0 ? 0 : static_cast<double>(now - refilled_) / 1e9;
  refilled_ = now;
  const auto rate = static_cast<double>(bytes_per_second_);
  tokens_ = std::min(tokens_ + elapsed * rate, rate / 10 + kLargestPiece);
  std::vector<NodeKey> stale;
  for (auto& [peer, sending] : sending_) {
    if (sending.checkpoint) serve_asks(peer, sending);
    if (is_awaited(peer)) sending.last_sign = now;
    if (now - sending.last_sign > kGiveUpAfter) stale.push_back(peer);
  }
  for (const NodeKey peer : stale) {
    end_sending(peer, {StatusCode::DEADLINE_EXCEEDED, "the receiving node is no longer connected"});
  }
  ask_more();
  // The files of an interrupted transfer are kept for as long as the node needs a checkpoint.
  const Replica& replica = node_.replica;
  // Another leader's log may have reached back far enough.
  if (missing_key_ && !replica.is_fresh() && !replica.is_corrupt() &&
      replica.commit_index() >= missing_key_->index) {
    missing_key_.reset();
  }
  if (is_silent() && !replica.is_fresh() && !replica.is_rebuilding() &&
      replica.commit_index() >= receiving_->offer.position.index) {
    give_up(Status(StatusCode::CONFLICT, "the checkpoint is no longer needed"));
  }
}

void Transfers::close() {
  for (auto& [peer, sending] : sending_) {
    if (!sending.checkpoint) continue;
    thread_.post(
        [this, handle = sending.checkpoint->handle] { machine_.checkpoint_close(handle); });
  }
  sending_.clear();
}

void Transfers::stop() { thread_.stop(); }

}  // namespace kvhost::leader_follower
