// What an unknown version number in a file's header means.
//
// Threads:   any.
#pragma once

#include <cstdint>

#include "kvhost/status.hpp"

namespace kvhost::engine {

// Every format numbers its versions from 1 to 255, so any other number is corruption. The checksum
// cannot decide that, because a later version may keep it elsewhere.
inline StatusCode code_of_unknown_version(uint64_t version) {
  return version >= 1 && version <= 255 ? StatusCode::FORMAT_UNSUPPORTED : StatusCode::CORRUPTION;
}

}  // namespace kvhost::engine
