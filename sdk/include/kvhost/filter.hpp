// The base class of a filter, which admits or refuses the writes of clients. abi/filter.h has the
// full contract.
//
// Threads:   check_write() and limits() on any thread, concurrently, and they must not block. The
//            rest on the control thread.
// Lifetime:  create → start → check_write* → stop → destruction. Changed options go to a new
//            instance, so the options of one instance are constant.
// Errors:    an exception from check_write() refuses that write and nothing else.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/abi/filter.h"
#include "kvhost/compaction.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/detail/options_probe.hpp"

namespace kvhost {

// One operation of a write. The members are those of kvh_op, and the views are borrowed.
struct FilteredOp {
  uint32_t type = 0;  // KVH_OP_…
  uint32_t flags = 0;
  uint32_t space = 0;
  std::string_view key;
  std::string_view value;
  uint64_t ttl_ms = 0;
  uint64_t expires_at_ms = 0;
  int64_t by = 0;

  bool is_put() const { return type == KVH_OP_PUT; }
  bool is_delete() const { return type == KVH_OP_DELETE || type == KVH_OP_DELETE_RANGE; }
  // Whether it can change or delete a key that begins with `prefix`, in its own space.
  bool touches(std::string_view prefix) const {
    if (type != KVH_OP_DELETE_RANGE) return key.starts_with(prefix);
    const std::string_view first = std::max(key, prefix);
    return first.starts_with(prefix) && ((flags & KVH_OP_TO_END) != 0 || first < value);
  }
};

// A client's write, borrowed until check_write() returns. Iterating over it gives its operations.
class FilteredWrite {
 public:
  class Iterator {
   public:
    using value_type = FilteredOp;
    using difference_type = std::ptrdiff_t;

    Iterator() = default;
    Iterator(const FilteredWrite& write, uint64_t index) : write_(&write), index_(index) {}
    FilteredOp operator*() const { return write_->op(index_); }
    Iterator& operator++() {
      ++index_;
      return *this;
    }
    Iterator operator++(int) { return {*write_, index_++}; }
    bool operator==(const Iterator&) const = default;

   private:
    const FilteredWrite* write_ = nullptr;
    uint64_t index_ = 0;
  };

  explicit FilteredWrite(const kvh_filtered_write& raw) : raw_(raw) {}

  // Empty on a node without logins.
  std::string_view user() const { return detail::to_view(raw_.user); }
  bool has_role(std::string_view role) const {
    return std::any_of(raw_.roles, raw_.roles + raw_.role_count,
                       [role](kvh_bytes one) { return detail::to_view(one) == role; });
  }
  std::string_view transport() const { return detail::to_view(raw_.transport); }
  // See kvh_filtered_write.
  uint64_t received_ns() const { return raw_.received_ns; }

  uint64_t op_count() const { return raw_.op_count; }
  FilteredOp op(uint64_t index) const {
    const kvh_op op = detail::strided(raw_.ops, raw_.op_stride, index);
    return {op.type,
            op.flags,
            (op.flags & KVH_OTHER_SPACE) != 0 ? op.flags >> KVH_SPACE_SHIFT : raw_.space,
            detail::to_view(op.key),
            detail::to_view(op.value),
            op.ttl_ms,
            op.expires_at_ms,
            op.by};
  }
  Iterator begin() const { return {*this, 0}; }
  Iterator end() const { return {*this, raw_.op_count}; }

  uint64_t condition_count() const { return raw_.condition_count; }
  kvh_condition condition(uint64_t index) const {
    return detail::strided(raw_.conditions, raw_.condition_stride, index);
  }

  // Whether `op` only creates its key, because a condition makes the write fail if the key exists.
  // This covers the forms of all protocols, such as Redis's SET NX and etcd's create_revision = 0.
  bool only_creates(const FilteredOp& op) const {
    if (!op.is_put() && op.type != KVH_OP_INCREMENT) return false;
    for (uint64_t i = 0; i < condition_count(); ++i) {
      const kvh_condition one = condition(i);
      const uint32_t space =
          (one.type & KVH_OTHER_SPACE) != 0 ? one.type >> KVH_SPACE_SHIFT : raw_.space;
      if (detail::to_view(one.key) == op.key && space == op.space && needs_absence(one)) {
        return true;
      }
    }
    return false;
  }

 private:
  static bool needs_absence(const kvh_condition& condition) {
    const uint32_t type = condition.type & (KVH_OTHER_SPACE - 1);
    if (type == KVH_IF_VERSION) return condition.version == 0;
    if (type != KVH_IF_COMPARE) return type == KVH_IF_ABSENT;
    if (condition.field > KVH_FIELD_CHANGES || (condition.flags & KVH_COMPARE_RANGE) != 0) {
      return false;
    }
    // These three fields are 0 for an absent key, and positive for any other.
    const auto number = static_cast<int64_t>(condition.version);
    if ((condition.flags & KVH_COMPARE_NEGATED) != 0) {
      return number <= 0 && (condition.relation == KVH_RELATION_NOT_EQUAL ||
                             condition.relation == KVH_RELATION_GREATER);
    }
    return (condition.relation == KVH_RELATION_EQUAL && number <= 0) ||
           (condition.relation == KVH_RELATION_LESS && number <= 1);
  }

  const kvh_filtered_write& raw_;
};
static_assert(std::forward_iterator<FilteredWrite::Iterator>);

// A limit and its use, as kvh_limit describes them.
struct FilterLimit {
  std::string scope;
  std::string name;
  std::string unit;
  std::optional<uint64_t> used;  // empty if it could not be measured
  uint64_t limit = 0;

  // Appends what it receives to `limits`, which must outlive the sink.
  static kvh_limit_sink sink_into(std::vector<FilterLimit>& limits) {
    return {
        [](void* ctx, const kvh_limit* raw) noexcept {
          if (raw == nullptr || !KVH_COVERS(raw, kvh_limit, limit)) return;
          detail::swallowed([&] {
            static_cast<std::vector<FilterLimit>*>(ctx)->push_back(
                {std::string(detail::to_view(raw->scope)), std::string(detail::to_view(raw->name)),
                 std::string(detail::to_view(raw->unit)),
                 raw->used == KVH_LIMIT_USE_UNKNOWN ? std::nullopt : std::optional(raw->used),
                 raw->limit});
          });
        },
        &limits};
  }
};

// Whether a filter may refuse a write with this code.
constexpr bool is_filter_refusal(StatusCode code) {
  return code == StatusCode::INVALID_ARGUMENT || code == StatusCode::OVERLOADED ||
         code == StatusCode::NO_SPACE;
}

class WriteFilter {
 public:
  KVHOST_OPTIONS_PROBE(kOptions);

  virtual ~WriteFilter() = default;
  // The store accepts calls from now on.
  virtual Status start() { return {}; }
  // Joins its threads, cancels its timers and closes its sessions.
  virtual void stop(Deadline /*deadline*/) {}

  // Returns OK, or refuses the whole write with INVALID_ARGUMENT (content), OVERLOADED (rate) or
  // NO_SPACE (stored bytes). The client sees the message after the filter's name.
  virtual Status check_write(const FilteredWrite& write) = 0;
  // The node shows these in its status and its metrics.
  virtual std::vector<FilterLimit> limits() const { return {}; }
};

}  // namespace kvhost
