#include "replica/skip_entry.hpp"

#include <algorithm>
#include <optional>

#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "kvhost/engine/version_skip.hpp"

namespace kvhost::host {
namespace {

// The batch version 6, and the step that follows those of a seal.
constexpr std::string_view kSkipEntryPrefix = "\6\5";

std::optional<uint64_t> target_of_skip(const engine::OrderedBatch& batch) {
  if (!batch.bytes.starts_with(kSkipEntryPrefix)) return std::nullopt;
  ByteReader in(batch.bytes.substr(kSkipEntryPrefix.size()));
  const uint64_t version = in.u64("version");
  const bool is_valid = in.finish("a skip entry").is_ok() && version <= engine::kHighestSkipTarget;
  return is_valid ? std::optional(version) : std::nullopt;
}

}  // namespace

std::string skip_entry(uint64_t version) {
  std::string entry(kSkipEntryPrefix);
  ByteWriter(entry).u64(version);
  return entry;
}

Seal::Results apply_with_skips(Seal& seal, engine::Engine& engine,
                               engine::ReplicationPosition first,
                               std::span<const engine::OrderedBatch> batches) {
  const auto is_skip = [](const auto& batch) { return target_of_skip(batch).has_value(); };
  if (std::ranges::none_of(batches, is_skip)) return seal.apply(first, batches);
  KVHOST_TRY(seal.reload());
  const engine::WriteBatch empty;
  std::vector<engine::WriteResult> results;
  for (engine::OrderedBatch batch : batches) {
    if (const auto target = target_of_skip(batch)) {
      if (seal.refusal()) KVHOST_TRY(engine::skip_versions(engine, *target));
      batch.bytes = empty.bytes();
    }
    KVHOST_TRY_ASSIGN(auto one, seal.apply(first, std::span(&batch, 1)));
    results.push_back(std::move(one.front()));
    ++first.index;
  }
  return results;
}

}  // namespace kvhost::host
