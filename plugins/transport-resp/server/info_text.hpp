// The text of INFO.
//
// Threads:   any.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/keyspace_count.hpp"
#include "server/server.hpp"

namespace kvhost::resp {

// INFO counts no further than this in a database.
inline constexpr uint64_t kMaxCountedKeys = 100'000;

// Names in lower case; none means the usual ones.
bool wants_keyspace(const std::vector<std::string>& sections);
std::string info_text(const Server& server, const std::vector<std::string>& sections,
                      const KeyspaceCounts& keyspace);
// The same for a sentinel port, whose last section is `own_section`.
std::string sentinel_info_text(const Server& server, const std::vector<std::string>& sections, std::string_view own_section);

}  // namespace kvhost::resp
