#include "replica/encrypted_batches.hpp"

#include "kvhost/detail/boundary.hpp"

namespace kvhost::host {

// Both functions reserve their result, because a short string's bytes move with it.
std::vector<std::string> encrypt_group(engine::KeyId key, ProposalGroup& group) {
  std::vector<std::string> encrypted;
  if (key == engine::kPlaintext) return encrypted;
  encrypted.reserve(group.batches.size());
  for (kvh_bytes& batch : group.batches) {
    if (batch.size == 0) continue;
    encrypted.push_back(engine::encrypt_batch(key, detail::to_view(batch)));
    batch = detail::to_bytes(encrypted.back());
  }
  return encrypted;
}

Result<std::vector<std::string>> decrypt_batches(std::span<engine::OrderedBatch> batches) {
  std::vector<std::string> decrypted;
  for (engine::OrderedBatch& batch : batches) {
    // An empty entry is the strategy's own, and holds no data.
    if (batch.bytes.empty()) continue;
    const engine::KeyId key = engine::key_of_batch(batch.bytes);
    batch.logged_key = key;
    if (key == engine::kPlaintext) continue;
    decrypted.reserve(batches.size());
    KVHOST_TRY_ASSIGN(decrypted.emplace_back(), engine::decrypt_batch(batch.bytes));
    batch.bytes = decrypted.back();
  }
  return decrypted;
}

}  // namespace kvhost::host
