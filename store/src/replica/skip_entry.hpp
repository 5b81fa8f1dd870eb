// The log entry at which all members skip to the same version. Otherwise it is an empty entry.
//
// Threads:   any.
// Errors:    a malformed entry is not recognized, and is then refused like any malformed batch.
// Format:    docs/formats/batch.md
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "kvhost/engine/version_skip.hpp"

namespace kvhost::host {

// The batch version 6, and the step that follows those of a seal.
inline constexpr std::string_view kSkipEntryPrefix = "\6\5";

inline std::string skip_entry(uint64_t version) {
  std::string entry(kSkipEntryPrefix);
  ByteWriter(entry).u64(version);
  return entry;
}

inline std::optional<uint64_t> target_of_skip(std::string_view entry) {
  if (!entry.starts_with(kSkipEntryPrefix)) return std::nullopt;
  ByteReader in(entry.substr(kSkipEntryPrefix.size()));
  const uint64_t version = in.u64("version");
  const bool is_valid = in.finish("a skip entry").is_ok() && version <= engine::kHighestSkipTarget;
  return is_valid ? std::optional(version) : std::nullopt;
}

}  // namespace kvhost::host
