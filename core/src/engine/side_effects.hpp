// The side records of the batch that is being resolved. They wait until its operations are done,
// for two reasons: operations have consecutive versions, and facts hold the batch's last version.
//
// Threads:   the resolver's.
// Lifetime:  borrows the keys of the batch until clear().
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "format/log_batch.hpp"
#include "kvhost/engine/side_records.hpp"
#include "kvhost/engine/write_batch.hpp"

namespace kvhost::engine {

class SideEffects {
 public:
  // What a key was before an operation. All is 0 if it was absent.
  struct Previous {
    kvh_key_facts facts{};
    uint64_t expires_at_ms = 0;
  };

  void clear();
  // For an operation on a tracked space, which has resulted in `effect`.
  void add_tracked(const BatchOp& op, const Effect& effect, uint64_t version,
                   const Previous& previous);
  void add_member(const BatchOp& leased_put, uint64_t version);
  // Deletes all side records of a space that is no longer tracked.
  void add_untracking(uint32_t space, uint64_t version);
  // The facts of a put of this batch. Revisions that would be this batch's are 0.
  std::optional<kvh_key_facts> facts_of(uint64_t version) const;

  std::size_t size() const { return entries_.size(); }
  // An upper bound of the encoded size of all.
  uint64_t bytes() const { return bytes_; }
  // Appends exactly one effect.
  void encode(std::size_t index, uint64_t revision, LogBatchEncoder& encoder) const;

 private:
  enum class Kind : uint8_t { kFacts, kErase, kEraseRange, kExpiry, kEraseExpiry, kMember };
  struct Entry {
    Kind kind = Kind::kFacts;
    uint64_t version = 0;  // of the operation
    uint32_t space = 0;    // kMember: the key's; otherwise the side record's
    std::string_view key{};
    std::optional<std::string_view> end{};
    uint64_t expires_at_ms = 0;
    kvh_key_facts facts{};
  };

  void add(const Entry& entry);

  std::vector<Entry> entries_;  // in the order of their versions; kFacts is an operation's first
  uint64_t bytes_ = 0;
};

}  // namespace kvhost::engine
