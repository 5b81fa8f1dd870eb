#include "session/blind_writes.hpp"

#include <optional>
#include <utility>

#include "command/reading.hpp"
#include "kvhost/detail/boundary.hpp"
#include "session/session.hpp"

namespace kvhost::resp {
namespace {

constexpr std::size_t kKeptWrites = 1024;

}  // namespace

class BlindWrites::Write final : public Task {
 public:
  void run() override { session->loop().writes.answer(std::unique_ptr<Write>(this)); }

  static void on_result(void* ctx, const kvh_result* result) noexcept {
    auto& self = *static_cast<Write*>(ctx);
    self.number = 0;
    for (uint64_t i = 0; i < result->item_count; ++i) {
      const kvh_op_result& item = detail::strided(result->items, result->item_stride, i);
      *self.number += self.kind == DirectReply::kNumber ? item.number : item.existed;
    }
  }
  static void on_done(void* ctx, int32_t code, const kvh_error* error) noexcept {
    auto& self = *static_cast<Write*>(ctx);
    self.keep_status(code, error);
    self.session->loop().mailbox.post(self);
  }
  void keep_status(int32_t code, const kvh_error* error) noexcept {
    if (code == KVH_OK) return;
    status = Status(static_cast<StatusCode>(code), {});
    detail::swallowed([&] { status = detail::read_status(code, error); });
  }

  void write_reply(ReplyWriter& reply) const {
    if (status.code() == StatusCode::CONDITION_FAILED) {
      return kind == DirectReply::kInserted ? reply.integer(0) : reply.null();
    }
    if (status.code() == StatusCode::NOT_A_NUMBER) {
      return reply.error(status.reason() == KVH_REASON_OVERFLOW ? kOverflowError : kNotAnInteger);
    }
    if (!status.is_ok()) return reply.error(session->server().for_client(status));
    if (!number) return reply.error("ERR the store returned no result for a write");
    if (kind == DirectReply::kOk || kind == DirectReply::kOkIfAbsent) return reply.ok();
    reply.integer(kind == DirectReply::kInserted ? 1 : *number);
  }

  Session* session = nullptr;
  uint64_t slot = 0;
  uint64_t started_ns = 0;
  DirectReply kind = DirectReply::kOk;
  int protocol = 2;               // a later HELLO or RESET does not wait for the reply
  std::optional<int64_t> number;  // the sum, or how many of the keys existed
  Status status;
};

BlindWrites::BlindWrites(LoopServices& loop) : loop_(loop) {}

BlindWrites::~BlindWrites() = default;

void BlindWrites::start(Session& session, uint64_t slot, std::span<const kvh_op> ops,
                        DirectReply reply) {
  if (spare_.empty()) spare_.push_back(std::make_unique<Write>());
  loop_.server.arrivals.note(ops, session.database());
  // It owns itself until it runs.
  Write& write = *spare_.back().release();
  spare_.pop_back();
  write.session = &session;
  write.slot = slot;
  write.started_ns = loop_.now_ns;
  write.kind = reply;
  write.protocol = session.protocol();

  const kvh_call call = Call{session.store_session(), session.database()}.to_abi();
  const kvh_condition absent{KVH_IF_ABSENT, 0, ops.front().key, 0, {}};
  const bool is_conditional = reply == DirectReply::kInserted || reply == DirectReply::kOkIfAbsent;
  ++loop_.in_flight;
  kvh_error error = detail::make_error();
  const kvh_store& store = loop_.server.store;
  const int32_t code = store.write(store.self, &call, ops.data(), ops.size(), sizeof(kvh_op),
                                   &absent, is_conditional ? 1 : 0, sizeof(kvh_condition),
                                   {&Write::on_result, &write}, {&Write::on_done, &write}, &error);
  if (code == KVH_PENDING) return;
  write.keep_status(code, &error);
  detail::swallowed([&] { write.run(); });
}

[[gnu::flatten]] void BlindWrites::answer(std::unique_ptr<Write> write) {
  --loop_.in_flight;
  if (std::exchange(measured_turn_ns_, write->started_ns) != write->started_ns) {
    loop_.server.metrics.duration_ns(steady_ns() - write->started_ns);
  }
  reply_.clear();
  ReplyWriter reply(reply_, write->protocol);
  Status thrown;
  if (detail::kept(thrown, [&] { write->write_reply(reply); }) != KVH_OK) write->session->abandon();
  write->session->complete(write->slot, reply_);
  write->number.reset();
  if (!write->status.is_ok()) write->status = {};
  if (spare_.size() < kKeptWrites) detail::swallowed([&] { spare_.push_back(std::move(write)); });
}

}  // namespace kvhost::resp
