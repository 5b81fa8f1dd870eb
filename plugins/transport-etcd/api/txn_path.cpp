#include "api/txn_path.hpp"

#include <array>

namespace kvhost::etcd {
namespace {

// A number that the client has put into another target's field counts as 0.
int64_t number_of(const pb::Compare& compare) {
  const std::array numbers = {compare.version(), compare.create_revision(), compare.mod_revision(),
                              int64_t{0}, compare.lease()};
  return numbers.at(static_cast<std::size_t>(compare.target()));
}

// Adds the conditions that decide the transaction, and returns whether it succeeds. One comparison
// that fails is enough to select the other branch.
bool decide(const pb::TxnRequest& txn, const Outcomes& known, TxnPath& path) {
  for (const pb::Compare& compare : txn.compare()) {
    if (KeyRange::of(compare).is_empty() && !holds_for(compare, {})) return false;
    if (const auto outcome = known.find(&compare); outcome != known.end() && !outcome->second) {
      path.conditions.push_back({&compare, false});
      return false;
    }
  }
  for (const pb::Compare& compare : txn.compare()) {
    if (KeyRange::of(compare).is_empty()) continue;
    path.conditions.push_back({&compare, true});
    path.is_certain = path.is_certain && known.contains(&compare);
  }
  return true;
}

void extend_path(const pb::TxnRequest& txn, const Outcomes& known, pb::TxnResponse& response,
                 TxnPath& path) {
  response.mutable_header();
  response.set_succeeded(decide(txn, known, path));
  for (const pb::RequestOp& op : response.succeeded() ? txn.success() : txn.failure()) {
    pb::ResponseOp* const answer = response.add_responses();
    if (op.has_request_txn()) {
      extend_path(op.request_txn(), known, *answer->mutable_response_txn(), path);
      continue;
    }
    path.steps.push_back({&op, answer});
    path.reads_preceding = path.reads_preceding || path.steps.back().reads_preceding();
    path.has_writes =
        path.has_writes || op.has_request_put() ||
        (op.has_request_delete_range() && !KeyRange::of(op.request_delete_range()).is_empty());
  }
}

}  // namespace

bool TxnPath::Step::reads_preceding() const {
  if (request->has_request_range()) return request->request_range().revision() <= 0;
  if (request->has_request_put()) return request->request_put().prev_kv();
  const KeyRange range = KeyRange::of(request->request_delete_range());
  return !range.is_empty() && (!range.is_single() || request->request_delete_range().prev_kv());
}

TxnPath TxnPath::select(const pb::TxnRequest& txn, const Outcomes& known,
                        pb::TxnResponse& response) {
  TxnPath path;
  response.Clear();
  extend_path(txn, known, response, path);
  return path;
}

bool holds_for(const pb::Compare& compare, const EntryView& entry) {
  const bool is_of_value = compare.target() == pb::Compare::VALUE;
  if (is_of_value && !entry.found) return false;
  const kvh_key_facts& facts = entry.facts;
  const std::array numbers = {static_cast<int64_t>(facts.changes),
                              static_cast<int64_t>(facts.created),
                              static_cast<int64_t>(facts.revision), int64_t{0}, facts.lease};
  const std::strong_ordering order =
      is_of_value ? entry.value.compare(compare.value()) <=> 0
                  : numbers.at(static_cast<std::size_t>(compare.target())) <=> number_of(compare);
  const std::array results = {std::is_eq(order), std::is_gt(order), std::is_lt(order),
                              std::is_neq(order)};
  return results.at(static_cast<std::size_t>(compare.result()));
}

Comparison to_comparison(const TxnPath::Condition& condition) {
  constexpr std::array<uint16_t, 5> kFields = {
      KVH_FIELD_CHANGES, KVH_FIELD_CREATED, KVH_FIELD_REVISION, KVH_FIELD_VALUE, KVH_FIELD_LEASE};
  constexpr std::array<uint16_t, 4> kRelations = {KVH_RELATION_EQUAL, KVH_RELATION_GREATER,
                                                  KVH_RELATION_LESS, KVH_RELATION_NOT_EQUAL};
  const pb::Compare& compare = *condition.compare;
  const KeyRange range = KeyRange::of(compare);
  return {.key = range.key,
          .field = kFields.at(static_cast<std::size_t>(compare.target())),
          .relation = kRelations.at(static_cast<std::size_t>(compare.result())),
          .number = number_of(compare),
          .value = compare.target() == pb::Compare::VALUE ? compare.value() : std::string_view(),
          .flags = (condition.holds ? 0 : KVH_COMPARE_NEGATED) |
                   (range.is_single() ? 0 : KVH_COMPARE_RANGE) |
                   (range.is_unbounded() ? KVH_COMPARE_TO_END : 0),
          .end = range.is_unbounded() ? std::string_view() : range.end};
}

}  // namespace kvhost::etcd
