#include "verify/manifest_rewrite.hpp"

#include <algorithm>

#include "verify/manifest_state.hpp"
#include "version/database_directory.hpp"
#include "version/file_names.hpp"
#include "version/identity_rules.hpp"
#include "version/manifest_writer.hpp"
#include "version/version_builder.hpp"

namespace kvhost::engine {

Status rewrite_manifest(FileSystem& files, const std::string& directory,
                        const std::function<void(VersionEdit&)>& change) {
  KVHOST_TRY_ASSIGN(ManifestState old, read_manifest_state(files, directory));
  KVHOST_TRY(old.damage);
  KVHOST_TRY_ASSIGN(const auto names, files.list(directory));
  uint64_t number = old.state.next_file_number;
  for (const std::string& name : names) {
    number = std::max(number, parse_manifest_name(name).value_or(0) + 1);
  }
  old.state.next_file_number = number + 1;
  old.state.identity = identity_of_existing(old.state);
  VersionEdit edit = full_edit(*old.version, old.state);
  change(edit);
  const KeyId key = old.state.encryption.write_key;
  KVHOST_TRY(ManifestWriter::create(files, directory, number, edit.encode(), key).status());
  KVHOST_TRY(switch_current(files, directory, number));
  return files.remove(old.path);
}

SequenceNumber sequence_after_loss(SequenceNumber last, uint64_t wall_ms) {
  constexpr uint64_t kYear2020Ms = 1'577'836'800'000;
  // About a million a second. The cap keeps versions exact in a JSON number, whatever the clock
  // says.
  constexpr uint64_t kPerMs = 1024;
  constexpr uint64_t kMostMs = (uint64_t{1} << 52) / kPerMs;
  // This counts if the clock is behind, or if the previous jump was within the hour.
  constexpr SequenceNumber kLeastJump = SequenceNumber{1} << 32;
  const uint64_t elapsed_ms = std::min(wall_ms - std::min(wall_ms, kYear2020Ms), kMostMs);
  const SequenceNumber by_clock = elapsed_ms * kPerMs;
  if (by_clock >= last + kLeastJump) return by_clock;
  return last + kLeastJump + by_clock % kLeastJump;
}

Status advance_stored_sequence(FileSystem& files, const std::string& directory, SequenceNumber last,
                               uint64_t wall_ms, uint64_t jump) {
  return rewrite_manifest(files, directory, [&](VersionEdit& edit) {
    const SequenceNumber seen = std::max(last, edit.reserved_sequence.value_or(0));
    edit.reserved_sequence = jump != 0 ? seen + jump : sequence_after_loss(seen, wall_ms);
    edit.identity = next_incarnation(*edit.identity, *edit.reserved_sequence);
  });
}

}  // namespace kvhost::engine
