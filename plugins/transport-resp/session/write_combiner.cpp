#include "session/write_combiner.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "command/table.hpp"
#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "session/key_flight.hpp"
#include "session/session.hpp"

namespace kvhost::resp {

namespace {

// A batch that reaches one of these is handed over at once.
constexpr std::size_t kMaxOps = 1024;
constexpr std::size_t kMaxBytes = std::size_t{1} << 20;
constexpr std::size_t kKeptBatches = 8;

// The audit log names the connection that has sent a range delete, so it gets its own batch.
bool is_range_delete(std::span<const kvh_op> ops) {
  return !ops.empty() && ops[0].type == KVH_OP_DELETE_RANGE;
}

}  // namespace

// One batch: filled on the loop, carried out by the store, answered on the loop.
class CombinedWrite final : public Task {
 public:
  explicit CombinedWrite(LoopServices& loop) : loop_(loop) {}

  void restart(DirectReply kind, uint64_t group) {
    kind_ = kind;
    group_ = group;
    bytes_ = 0;
    ops_.clear();
    entries_.clear();
    counted_.clear();
    counted_bytes_.clear();
    results_.clear();
  }
  uint64_t group() const { return group_; }
  std::size_t commands() const { return entries_.size(); }
  // The store refuses a whole batch if one of its commands is not permitted, or is for
  // another shard.
  bool must_split() const { return entries_.size() > 1 && concerns_one_key(status_); }
  void copy_command(std::size_t index, CombinedWrite& to) const {
    const Entry& entry = entries_[index];
    to.restart(entry.reply, group_);
    to.add(*entry.session, entry.slot, entry.space,
           std::span(ops_).subspan(entry.first_op, entry.op_count), entry.reply);
  }
  bool is_full() const {
    return ops_.size() >= kMaxOps || bytes_ >= kMaxBytes || is_range_delete(ops_);
  }
  // A conditional write is a batch of its own, and increments keep to themselves.
  bool takes(DirectReply kind) const {
    if (entries_.empty()) return true;
    if (kind == DirectReply::kInserted || kind_ == DirectReply::kInserted) return false;
    return (kind == DirectReply::kNumber) == (kind_ == DirectReply::kNumber);
  }

  // Of a large command: half of it must not be written.
  void make_room(std::size_t ops) {
    if (ops >= kMaxOps) ops_.reserve(ops);
  }
  void add(Session& session, uint64_t slot, uint32_t space, std::span<const kvh_op> ops,
           DirectReply reply) noexcept {
    KVHOST_ASSERT(session.login().group() == group_, "a batch would mix the writes of two users");
    entries_.push_back({&session, slot, space, ops_.size(), ops.size(), reply});
    for (kvh_op op : ops) {
      if ((op.flags & KVH_OTHER_SPACE) == 0 && space != 0) op.flags |= KVH_IN_SPACE(space);
      bytes_ += op.key.size + op.value.size;
      if (op.type == KVH_OP_INCREMENT) {
        counted_.push_back({counted_bytes_.size(), op.key.size, op.by});
        counted_bytes_.append(detail::to_view(op.key));
      }
      ops_.push_back(op);
    }
  }

  void note_departure() const {
    if (kind_ != DirectReply::kNumber) return;
    for (const Entry& entry : entries_) entry.session->conflicts().count_left();
  }
  // True when it is done already. Else the store has it from now on, and run() comes when it is.
  bool submit() {
    started_ns_ = loop_.now_ns;
    kvh_call call{};
    call.size = sizeof(call);
    call.session = entries_[0].session->store_session();
    call.flags = entries_.size() > 1 ? KVH_CALL_COMBINED : 0;
    kvh_condition absent{};
    absent.type = KVH_IF_ABSENT | (ops_[0].flags & ~(KVH_OTHER_SPACE - 1));
    absent.key = ops_[0].key;
    const bool is_conditional = kind_ == DirectReply::kInserted;
    ++loop_.in_flight;
    loop_.server.arrivals.note(ops_, 0);
    kvh_error error = detail::make_error();
    const kvh_store& store = loop_.server.store;
    const int32_t code = store.write(store.self, &call, ops_.data(), ops_.size(), sizeof(kvh_op),
                                     &absent, is_conditional ? 1 : 0, sizeof(kvh_condition),
                                     {&on_result, this}, {&on_done, this}, &error);
    if (code == KVH_PENDING) return false;
    status_ = detail::read_status(code, &error);
    return true;
  }

  void run() override {
    --loop_.in_flight;
    loop_.server.metrics.duration_ns(steady_ns() - started_ns_);
    const bool is_doubtful =
        kind_ == DirectReply::kNumber && status_.code() == StatusCode::NOT_A_NUMBER;
    for (std::size_t i = 0; i < entries_.size(); ++i) {
      if (is_doubtful) {
        carry_out_alone(entries_[i], counted_[i]);
      } else {
        answer(entries_[i]);
      }
    }
    std::unique_ptr<CombinedWrite> self(this);
    loop_.writes.recycle(std::move(self));
  }

 private:
  struct Entry {
    Session* session;
    uint64_t slot;
    uint32_t space;
    std::size_t first_op;
    std::size_t op_count;
    DirectReply reply;
  };
  // A key in counted_bytes_: the input is gone when the batch turns out to hold what is no number.
  struct Counted {
    std::size_t start;
    std::size_t size;
    int64_t by;
  };

  static void on_result(void* ctx, const kvh_result* result) KVH_NOEXCEPT {
    auto& self = *static_cast<CombinedWrite*>(ctx);
    detail::swallowed([&] {
      self.results_.clear();
      for (uint64_t i = 0; i < result->item_count; ++i) {
        self.results_.push_back(detail::strided(result->items, result->item_stride, i));
      }
    });
  }
  static void on_done(void* ctx, int32_t code, const kvh_error* error) KVH_NOEXCEPT {
    auto& self = *static_cast<CombinedWrite*>(ctx);
    detail::swallowed([&] { self.status_ = detail::read_status(code, error); });
    self.loop_.mailbox.post(self);
  }

  void answer(const Entry& entry) {
    reply_.clear();
    ReplyWriter reply(reply_, entry.session->protocol());
    const bool was_refused =
        kind_ == DirectReply::kInserted && status_.code() == StatusCode::CONDITION_FAILED;
    if (was_refused) {
      reply.integer(0);
    } else if (!status_.is_ok()) {
      reply.error(loop_.server.for_client(status_));
    } else {
      tell(entry, reply);
    }
    entry.session->complete(entry.slot, reply_);
  }

  void tell(const Entry& entry, ReplyWriter& reply) const {
    if (results_.size() < entry.first_op + entry.op_count) {
      return reply.error("ERR the store returned no result for a write");
    }
    int64_t existed = 0;
    switch (entry.reply) {
      case DirectReply::kOk:
        return reply.ok();
      case DirectReply::kInserted:
        return reply.integer(1);
      case DirectReply::kNumber:
        return reply.integer(results_[entry.first_op].number);
      case DirectReply::kExisted:
        for (std::size_t i = 0; i < entry.op_count; ++i) {
          existed += results_[entry.first_op + i].existed;
        }
        return reply.integer(existed);
    }
  }

  // Some value of the batch is no number: each command finds out for itself.
  void carry_out_alone(const Entry& entry, const Counted& counted) {
    static const Command& incrby = *find_command("incrby");
    const std::string by = std::to_string(counted.by);
    const std::vector<std::string_view> words = {
        "incrby", std::string_view(counted_bytes_).substr(counted.start, counted.size), by};
    KeyFlight::start_in_slot(*entry.session, entry.slot, incrby, words, entry.space);
  }

  LoopServices& loop_;
  DirectReply kind_ = DirectReply::kOk;
  uint64_t group_ = 0;
  std::size_t bytes_ = 0;
  std::vector<kvh_op> ops_;
  std::vector<Entry> entries_;
  std::vector<Counted> counted_;
  std::string counted_bytes_;
  std::vector<kvh_op_result> results_;
  std::string reply_;
  Status status_;
  uint64_t started_ns_ = 0;
};

WriteCombiner::WriteCombiner(LoopServices& loop) : loop_(loop) {}

WriteCombiner::~WriteCombiner() = default;

bool WriteCombiner::is_empty() const { return open_.empty(); }

std::unique_ptr<CombinedWrite> WriteCombiner::fresh(DirectReply reply, uint64_t group) {
  if (spare_.empty()) spare_.push_back(std::make_unique<CombinedWrite>(loop_));
  std::unique_ptr<CombinedWrite> batch = std::move(spare_.back());
  spare_.pop_back();
  batch->restart(reply, group);
  return batch;
}

void WriteCombiner::add(Session& session, uint64_t slot, uint32_t space,
                        const std::vector<kvh_op>& ops, DirectReply reply) {
  std::size_t bytes = 0;
  for (const kvh_op& op : ops) bytes += op.key.size + op.value.size;
  const uint64_t group = session.login().group();
  auto place = std::ranges::find(open_, group, [](const auto& batch) { return batch->group(); });
  if (place == open_.end()) {
    place = open_.insert(place, fresh(reply, group));
  } else if (ops.size() >= kMaxOps || bytes >= kMaxBytes || is_range_delete(ops) ||
             !(*place)->takes(reply)) {
    // A large command goes alone: its failure is its own.
    submit(std::exchange(*place, fresh(reply, group)));
  }
  (*place)->make_room(ops.size());
  (*place)->add(session, slot, space, ops, reply);
  if (!(*place)->is_full()) return;
  submit(std::move(*place));
  open_.erase(place);
}

void WriteCombiner::submit() noexcept {
  for (auto& batch : open_) submit(std::move(batch));
  open_.clear();
}

void WriteCombiner::submit(std::unique_ptr<CombinedWrite> batch) noexcept {
  if (batch->commands() == 0) return;
  batch->note_departure();
  CombinedWrite* const whole = batch.release();
  if (!whole->submit()) return;
  if (!whole->must_split()) return finished_.push_back(whole);
  // Such a refusal comes inside the call, so the keys and values are still borrowed.
  batch.reset(whole);
  --loop_.in_flight;
  for (std::size_t i = 0; i < whole->commands(); ++i) {
    CombinedWrite* const part = fresh(DirectReply::kOk, 0).release();
    whole->copy_command(i, *part);
    if (part->submit()) finished_.push_back(part);
  }
}

void WriteCombiner::answer_finished() {
  // What an answer begins may finish more.
  for (std::size_t i = 0; i < finished_.size(); ++i) finished_[i]->run();
  finished_.clear();
}

void WriteCombiner::recycle(std::unique_ptr<CombinedWrite> batch) {
  if (spare_.size() < kKeptBatches) spare_.push_back(std::move(batch));
}

}  // namespace kvhost::resp
