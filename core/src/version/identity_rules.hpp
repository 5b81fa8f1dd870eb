// The rules by which a database gets its identity and begins a new incarnation.
//
// Threads:   any.
// Errors:    none.
// Reading:   docs/decisions/0023-database-identity.md
#pragma once

#include "format/record.hpp"
#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/identity.hpp"
#include "version/version_edit.hpp"

namespace kvhost::engine {

// A random id and a random first incarnation.
DatabaseIdentity random_identity();

// The identity that every member of the cluster at `position` computes for itself.
DatabaseIdentity cluster_identity(const ReplicationPosition& position,
                                  std::string_view first_write = {});

// The identity of an existing database. If a release without ids wrote `state`, a member gets its
// cluster's identity and any other database gets a random one.
DatabaseIdentity identity_of_existing(const VersionState& state);

// `identity` with a new random incarnation, whose sequence numbers are above `reserved`.
DatabaseIdentity next_incarnation(DatabaseIdentity identity, SequenceNumber reserved);

}  // namespace kvhost::engine
