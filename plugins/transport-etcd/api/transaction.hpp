// Executes a transaction that has passed its checks.
//
// 1. A path with writes is one batch, whose conditions are the comparisons that select the path. So
//    a wrong guess writes nothing, and its failed conditions give the next guess.
// 2. A path without writes is answered from one state, in which its comparisons were evaluated.
// 3. Whatever can refuse a path is checked before its batch. A failure after the batch is reported
//    as an unknown outcome, so that nobody repeats the transaction.
//
// Threads:   the call's loop.
#pragma once

#include <map>

#include "api/overlay.hpp"
#include "api/state.hpp"
#include "api/txn_path.hpp"

namespace kvhost::etcd {

class Transaction {
 public:
  Transaction(Rpc& rpc, const pb::TxnRequest& request, pb::TxnResponse& response);
  Task run();

 private:
  using Step = TxnPath::Step;

  void select_path() { path_ = TxnPath::select(request_, known_, response_); }
  Task evaluate();
  Task evaluate(const pb::Compare& compare);
  Task prepare();
  Status check_readable(const KeyRange& range) const;
  void fill_batch(WriteRequest& batch) const;
  EntryView written_by(const Step& step) const;
  Task submit();

  Task answer();
  Task answer_range(const Step& step);
  Task answer_put(const Step& step, bool is_read_later);
  Task answer_delete(const Step& step);
  void fill_header(pb::ResponseHeader& header) const;

  Rpc& rpc_;
  const pb::TxnRequest& request_;
  pb::TxnResponse& response_;

  // If `state_` is pinned, the outcomes are those in it.
  Outcomes known_;
  State state_;
  TxnPath path_;
  std::map<const Step*, State> past_states_;  // for ranges with a revision
  std::map<const Step*, KeyValue> kept_;      // for puts that keep the value or the lease
  WriteReply reply_;

  Overlay overlay_;
  uint64_t budget_bytes_;
  std::size_t answered_writes_ = 0;
  bool has_changed_ = false;
};

}  // namespace kvhost::etcd
