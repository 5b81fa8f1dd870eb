// Decides which records a lossy drop removes: the clients' records below a sequence number, and the
// side records of the puts among them. All other records of the store stay, such as users, leases,
// request ids and the state of services.
//
// Threads:   any.
// Lifetime:  borrows its members.
// Errors:    a side record stays if its put cannot be looked up.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>

#include "format/record.hpp"
#include "version/table_cache.hpp"
#include "version/version.hpp"

namespace kvhost::engine {

// The store's own records have this engine key or a higher one.
std::string first_store_key();
// False if a table with this range can be dropped without a look at its records.
bool may_hold_store_records(const KeyRange& range);

struct LossyCut {
  const Version& version;
  TableCache& tables;
  // The numbers of the tables that the cut applies to.
  const std::unordered_set<uint64_t>& inputs;
  SequenceNumber below = UINT64_MAX;

  // Requires a record of the inputs.
  bool drops(const Record& record) const;
  // Estimates the lowest value of `below` that frees `bytes` of these files. It is UINT64_MAX if
  // they do not have that much to drop.
  Result<SequenceNumber> bound_to_free(uint64_t bytes, std::span<const TableFilePtr> files) const;

 private:
  bool survives(std::string_view key, SequenceNumber sequence) const;
};

}  // namespace kvhost::engine
