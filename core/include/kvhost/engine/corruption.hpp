// Distinguishes corruption from the other reasons why a file cannot be read.
//
// Threads:   any.
#pragma once

#include "kvhost/status.hpp"

namespace kvhost::engine {

// Whether a reader's error proves that stored bytes are wrong. Only then may anything repair, skip,
// delete or replace them. A newer format and an I/O error prove nothing about the bytes.
inline bool is_corruption(const Status& status) { return status.code() == StatusCode::CORRUPTION; }

}  // namespace kvhost::engine
