#include "version/identity_rules.hpp"

#include <algorithm>
#include <string>

#include "base/coding.hpp"
#include "base/hash.hpp"
#include "base/random.hpp"
#include "kvhost/assert.hpp"

namespace kvhost::engine {
namespace {

uint64_t nonzero(uint64_t number) { return std::max<uint64_t>(number, 1); }

}  // namespace

DatabaseIdentity random_identity() {
  DatabaseIdentity identity;
  identity.id = nonzero(random_seed());
  identity.incarnations = {nonzero(random_seed())};
  return identity;
}

// Members that run different releases must get the same result, so this never changes.
DatabaseIdentity cluster_identity(const ReplicationPosition& position,
                                  std::string_view first_write) {
  KVHOST_INVARIANT(!position.strategy.empty(), "the position belongs to no cluster");
  std::string cluster = position.strategy;
  append_fixed64(cluster, position.incarnation);
  cluster += first_write;
  DatabaseIdentity identity;
  identity.id = nonzero(checksum64(cluster, 1));
  identity.incarnations = {nonzero(checksum64(cluster, 2))};
  return identity;
}

DatabaseIdentity identity_of_existing(const VersionState& state) {
  if (state.identity.id != 0) return state.identity;
  const bool is_member = !state.replication.strategy.empty();
  DatabaseIdentity identity = is_member ? cluster_identity(state.replication) : random_identity();
  identity.predates_ids = true;
  return identity;
}

DatabaseIdentity next_incarnation(DatabaseIdentity identity, SequenceNumber reserved) {
  KVHOST_INVARIANT(identity.id != 0, "a database without an identity cannot be continued");
  KVHOST_INVARIANT(reserved >= identity.first_sequence, "the sequence numbers went back");
  identity.incarnations.push_back(nonzero(random_seed()));
  identity.first_sequence = reserved + 1;
  return identity;
}

std::string identity_text(uint64_t number) {
  std::string text(16, '0');
  for (auto digit = text.rbegin(); number != 0; ++digit, number >>= 4) {
    *digit = "0123456789abcdef"[number & 15];
  }
  return text;
}

}  // namespace kvhost::engine
