// Lets a database continue at a chosen version, such as the last one of the store that it replaces.
// Unlike Engine::advance_sequence(), it keeps the incarnation, so replicas that skip between the
// same two batches stay equal.
//
// Threads:   any that may block, but not concurrently with Engine::apply().
// Errors:    those of a flush, after which the call can be repeated.
#pragma once

#include <cstdint>

#include "kvhost/engine/engine.hpp"

namespace kvhost::engine {

// It leaves the versions exact in a JSON number.
inline constexpr uint64_t kHighestSkipTarget = uint64_t{1} << 52;

// The engines of this library implement it beside Engine.
class VersionSkipper {
 public:
  virtual Status skip_to(uint64_t version) = 0;

 protected:
  ~VersionSkipper() = default;
};

// Durably raises last_sequence() to `version`, unless it is that high already.
inline Status skip_versions(Engine& engine, uint64_t version) {
  if (version > kHighestSkipTarget)
    return {StatusCode::INVALID_ARGUMENT, "the version exceeds 2^52"};
  auto* const skipper = dynamic_cast<VersionSkipper*>(&engine);
  if (skipper == nullptr) return {StatusCode::NOT_SUPPORTED, "this engine cannot skip versions"};
  return skipper->skip_to(version);
}

}  // namespace kvhost::engine
