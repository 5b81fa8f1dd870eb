// The service KV except for Range, and the hash of its data.
#include <algorithm>

#include "api/handlers.hpp"
#include "api/request_checks.hpp"
#include "api/state.hpp"
#include "api/transaction.hpp"

namespace kvhost::etcd {
namespace {

// FNV-1a over the rows, with the lengths that keep their parts apart.
class RowHash {
 public:
  void add(const EntryView& row) {
    for (const uint64_t number :
         {row.key.size(), row.value.size(), row.facts.revision, row.facts.created,
          row.facts.changes, static_cast<uint64_t>(row.facts.lease)}) {
      for (int shift = 0; shift < 64; shift += 8) add(static_cast<uint8_t>(number >> shift));
    }
    for (const char byte : row.key) add(static_cast<uint8_t>(byte));
    for (const char byte : row.value) add(static_cast<uint8_t>(byte));
  }
  uint32_t value() const { return value_; }

 private:
  void add(uint8_t byte) { value_ = (value_ ^ byte) * 0x01000193; }

  uint32_t value_ = 0x811c9dc5;
};

}  // namespace

Task serve_put(Rpc& rpc, const pb::PutRequest& request, pb::PutResponse& response) {
  if (request.prev_kv() || request.ignore_value() || request.ignore_lease()) {
    pb::TxnRequest txn;
    *txn.add_success()->mutable_request_put() = request;
    pb::TxnResponse result;
    KVHOST_CO_TRY(co_await serve_txn(rpc, txn, result));
    response.Swap(result.mutable_responses(0)->mutable_response_put());
    co_return {};
  }
  KVHOST_CO_TRY(check_request(request));
  WriteRequest batch;
  request.lease() == 0 ? batch.put(request.key(), request.value())
                       : batch.put_leased(request.key(), request.value(), request.lease());
  Status status;
  WriteReply reply;
  rpc.store().write(rpc.call(), batch, rpc.completion(status, reply));
  co_await rpc.join();
  rpc.fill_header(*response.mutable_header(), reply.version);
  co_return status;
}

Task serve_delete(Rpc& rpc, const pb::DeleteRangeRequest& request,
                  pb::DeleteRangeResponse& response) {
  pb::TxnRequest txn;
  *txn.add_success()->mutable_request_delete_range() = request;
  pb::TxnResponse result;
  KVHOST_CO_TRY(co_await serve_txn(rpc, txn, result));
  response.Swap(result.mutable_responses(0)->mutable_response_delete_range());
  response.mutable_header()->Swap(result.mutable_header());
  co_return {};
}

Task serve_txn(Rpc& rpc, const pb::TxnRequest& request, pb::TxnResponse& response) {
  KVHOST_CO_TRY(check_request(request, rpc.environment().options.max_txn_ops));
  Transaction transaction(rpc, request, response);
  co_return co_await transaction.run();
}

Task serve_compact(Rpc& rpc, const pb::CompactionRequest& request,
                   pb::CompactionResponse& response) {
  if (request.revision() <= 0) co_return errors::kCompacted.status();
  Status status;
  rpc.tracking().track(rpc.call(), static_cast<uint64_t>(request.revision()),
                       rpc.completion(status));
  co_await rpc.join();
  rpc.fill_header(*response.mutable_header(), rpc.tracking().last_revision());
  co_return status;
}

// Unlike etcd's hash, it covers one state and no history. Members agree on it for a given revision.
Task serve_hash(Rpc& rpc, const pb::HashKVRequest& request, pb::HashKVResponse& response) {
  State state(rpc);
  state.select(request.revision(), false);
  RowHash hash;
  const State::Visit visit = [&hash](const EntryView& row) {
    hash.add(row);
    return true;
  };
  const Scan everything{{kZeroByte, kZeroByte}};
  KVHOST_CO_TRY(co_await state.scan(everything, visit));
  response.set_hash(hash.value());
  response.set_compact_revision(
      static_cast<int64_t>(rpc.tracking().tracked_from(rpc.environment().options.space)));
  rpc.fill_header(*response.mutable_header(),
                  request.revision() > 0 ? rpc.tracking().last_revision() : state.revision());
  co_return {};
}

}  // namespace kvhost::etcd
