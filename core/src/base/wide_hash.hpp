// XXH3 with 64 bits by the widest vectors of the processor at hand, where the installed xxHash
// chooses among them. Apart from hash.cpp, which inlines the library and so cannot call it.
//
// Threads:   any.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvhost::engine {

uint64_t wide_hash64(std::string_view bytes, uint64_t seed);

}  // namespace kvhost::engine
