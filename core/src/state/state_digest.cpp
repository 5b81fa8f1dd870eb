#include "kvhost/engine/state_digest.hpp"

#include <memory>
#include <utility>
#include <vector>

#include "base/coding.hpp"
#include "base/hash.hpp"
#include "kvhost/engine/digest_scan.hpp"

namespace kvhost::engine {
namespace {

constexpr uint64_t kSecondSeed = 0x9E3779B97F4A7C15u;

void add_record(StateDigest& digest, uint32_t space, const Iterator& at, std::string& buffer) {
  buffer.clear();
  append_fixed32(buffer, space);
  append_fixed64(buffer, at.version());
  append_fixed64(buffer, at.expires_at_ms());
  append_length_prefixed(buffer, at.key());
  append_fixed64(buffer, checksum64(at.value()));
  append_fixed64(buffer, checksum64(at.value(), kSecondSeed));
  digest.words[0] += checksum64(buffer);
  digest.words[1] += checksum64(buffer, kSecondSeed);
  ++digest.records;
}

}  // namespace

Result<DigestScan> DigestScan::open(Engine& engine, const Snapshot& snapshot,
                                    std::span<const uint32_t> spaces, const std::string& start,
                                    const std::optional<std::string>& end, uint64_t now_ms) {
  ReadOptions options;
  options.snapshot = &snapshot;
  options.fill_cache = false;
  options.now_ms = now_ms;
  // All at once: a merge drops what has expired in spite of the snapshot, and the last space may
  // have its turn hours after the first.
  DigestScan scan;
  for (const uint32_t space : spaces) {
    KVHOST_TRY_ASSIGN(auto iterator, engine.iterator(options, {space, start, end}));
    scan.spaces_.emplace_back(space, std::move(iterator));
  }
  return scan;
}

Result<bool> DigestScan::advance(uint64_t bytes) {
  std::string buffer;
  for (uint64_t read = 0; !spaces_.empty(); spaces_.pop_front(), is_positioned_ = false) {
    const auto& [space, iterator] = spaces_.front();
    if (!std::exchange(is_positioned_, true)) iterator->seek_to_first();
    for (; iterator->valid(); iterator->next()) {
      if (read >= bytes) return false;
      add_record(digest_, space, *iterator, buffer);
      read += buffer.size() + iterator->value().size();
    }
    KVHOST_TRY(iterator->status());
  }
  return true;
}

Result<StateDigest> digest_state(Engine& engine, const Snapshot& snapshot,
                                 std::span<const uint32_t> spaces, const std::string& start,
                                 const std::optional<std::string>& end, uint64_t now_ms,
                                 const std::atomic<bool>* is_over) {
  KVHOST_TRY_ASSIGN(DigestScan scan, DigestScan::open(engine, snapshot, spaces, start, end, now_ms));
  while (is_over == nullptr || !is_over->load(std::memory_order_relaxed)) {
    KVHOST_TRY_ASSIGN(const bool is_complete, scan.advance(uint64_t{64} << 10));
    if (is_complete) return scan.digest();
  }
  return Status(StatusCode::CANCELLED, "the digest was cancelled because the node is stopping");
}

}  // namespace kvhost::engine
