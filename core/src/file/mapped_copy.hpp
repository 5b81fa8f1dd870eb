// Copies into a shared file mapping without dying of SIGBUS, which the kernel raises when the file
// system has failed, has no space for the page, or the file was shortened.
//
// Threads:   any.
#pragma once

#include <string_view>

namespace kvhost::engine {

// Whether enable_mapped_writes() has installed the handler that copy_to_mapping() requires.
bool may_copy_to_mappings();

// Returns false if a page could not be written. That page is then detached from the file, so the
// mapping must not be used again.
bool copy_to_mapping(char* to, std::string_view bytes);

}  // namespace kvhost::engine
