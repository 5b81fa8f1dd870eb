#include "api/request_checks.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "api/keys.hpp"
#include "kvhost/result.hpp"
#include "rpc/errors.hpp"

namespace kvhost::etcd {
namespace {

using RequestOps = google::protobuf::RepeatedPtrField<pb::RequestOp>;

Status check_key(const std::string& key) {
  return key.empty() ? errors::kEmptyKey.status() : Status();
}

Status check_shape(const pb::TxnRequest& txn, int max_ops);

Status check_shape(const pb::RequestOp& op, int max_ops) {
  switch (op.request_case()) {
    case pb::RequestOp::kRequestRange:
      return check_request(op.request_range());
    case pb::RequestOp::kRequestPut:
      return check_request(op.request_put());
    case pb::RequestOp::kRequestDeleteRange:
      return check_key(op.request_delete_range().key());
    case pb::RequestOp::kRequestTxn:
      return check_shape(op.request_txn(), max_ops);
    default:
      return errors::kKeyNotFound.status("an operation of the transaction is empty");
  }
}

Status check_shape(const pb::TxnRequest& txn, int max_ops) {
  const int ops = std::max({txn.compare_size(), txn.success_size(), txn.failure_size()});
  if (ops > max_ops) return errors::kTooManyOps.status("see the transport's option max_txn_ops");
  for (const pb::Compare& compare : txn.compare()) {
    KVHOST_TRY(check_key(compare.key()));
    if (!pb::Compare::CompareResult_IsValid(compare.result()) ||
        !pb::Compare::CompareTarget_IsValid(compare.target())) {
      return {StatusCode::INVALID_ARGUMENT, "a comparison has an unknown result or target"};
    }
  }
  for (const pb::RequestOp& op : txn.success()) KVHOST_TRY(check_shape(op, max_ops - ops));
  for (const pb::RequestOp& op : txn.failure()) KVHOST_TRY(check_shape(op, max_ops - ops));
  return {};
}

// The keys that some operations may put or delete.
class WriteSet {
 public:
  void add_put(std::string_view key) { puts_.insert(key); }
  // Like etcd, it lets a delete to the end of the space overlap with puts.
  void add_delete(const KeyRange& range) {
    if (range.is_single()) {
      deleted_keys_.insert(range.key);
    } else if (!range.is_unbounded() && !range.is_empty()) {
      add_range(range.key, range.end);
    }
  }
  void add(const WriteSet& other) {
    puts_.insert(other.puts_.begin(), other.puts_.end());
    deleted_keys_.insert(other.deleted_keys_.begin(), other.deleted_keys_.end());
    for (const auto& [start, end] : other.deleted_ranges_) add_range(start, end);
  }
  bool conflicts_with(const WriteSet& other) const {
    const auto is_put = [&](std::string_view key) { return puts_.contains(key); };
    const auto has_put = [&](const auto& range) {
      const auto put = puts_.lower_bound(range.first);
      return put != puts_.end() && *put < range.second;
    };
    return std::ranges::any_of(other.puts_,
                               [&](auto key) { return is_put(key) || deletes(key); }) ||
           std::ranges::any_of(other.deleted_keys_, is_put) ||
           std::ranges::any_of(other.deleted_ranges_, has_put);
  }

 private:
  bool deletes(std::string_view key) const {
    const auto after = deleted_ranges_.upper_bound(key);
    return deleted_keys_.contains(key) ||
           (after != deleted_ranges_.begin() && key < std::prev(after)->second);
  }
  void add_range(std::string_view start, std::string_view end) {
    auto at = deleted_ranges_.upper_bound(start);
    if (at != deleted_ranges_.begin() && std::prev(at)->second >= start) start = (--at)->first;
    for (; at != deleted_ranges_.end() && at->first <= end; at = deleted_ranges_.erase(at)) {
      end = std::max(end, at->second);
    }
    deleted_ranges_.emplace(start, end);
  }

  std::set<std::string_view> puts_;
  std::set<std::string_view> deleted_keys_;
  std::map<std::string_view, std::string_view> deleted_ranges_;  // they do not overlap
};

// The two branches of a transaction may write the same key, but two operations of a branch may not.
Result<WriteSet> writes_of(const RequestOps& branch) {
  WriteSet all;
  for (const pb::RequestOp& op : branch) {
    WriteSet own;
    if (op.has_request_put()) {
      own.add_put(op.request_put().key());
    } else if (op.has_request_delete_range()) {
      own.add_delete(KeyRange::of(op.request_delete_range()));
    } else if (op.has_request_txn()) {
      KVHOST_TRY_ASSIGN(own, writes_of(op.request_txn().success()));
      KVHOST_TRY_ASSIGN(const WriteSet other, writes_of(op.request_txn().failure()));
      own.add(other);
    }
    if (branch.size() == 1) return own;
    if (all.conflicts_with(own)) return errors::kDuplicateKey.status();
    all.add(own);
  }
  return all;
}

}  // namespace

Status check_request(const pb::RangeRequest& request) {
  KVHOST_TRY(check_key(request.key()));
  const bool is_valid = pb::RangeRequest::SortOrder_IsValid(request.sort_order()) &&
                        pb::RangeRequest::SortTarget_IsValid(request.sort_target());
  return is_valid ? Status() : errors::kInvalidSort.status();
}

Status check_request(const pb::PutRequest& request) {
  KVHOST_TRY(check_key(request.key()));
  if (request.ignore_value() && !request.value().empty()) return errors::kValueProvided.status();
  if (request.ignore_lease() && request.lease() != 0) return errors::kLeaseProvided.status();
  return {};
}

Status check_request(const pb::TxnRequest& request, int max_ops) {
  KVHOST_TRY(check_shape(request, max_ops));
  KVHOST_TRY(writes_of(request.success()).status());
  return writes_of(request.failure()).status();
}

}  // namespace kvhost::etcd
