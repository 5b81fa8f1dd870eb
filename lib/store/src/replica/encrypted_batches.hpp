// Encrypts the batches that go into a replication strategy's log, and decrypts those that it
// applies.
//
// Threads:   values.
// Format:    docs/formats/encryption.md
#pragma once

#include <span>
#include <string>
#include <vector>

#include "kvhost/engine/engine.hpp"
#include "replica/proposal_gate.hpp"

namespace kvhost::host {

// Points the group's batches at their encrypted forms, which the result owns.
[[nodiscard]] std::vector<std::string> encrypt_group(engine::KeyId key, ProposalGroup& group);

// Notes each batch's key, and points the encrypted ones at their plain forms, which the result
// owns.
Result<std::vector<std::string>> decrypt_batches(std::span<engine::OrderedBatch> batches);

}  // namespace kvhost::host
