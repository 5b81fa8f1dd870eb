// Copies into a shared file mapping without dying of SIGBUS, which the kernel raises when the file
// system has failed, has no space for the page, or the file was shortened.
//
// Threads:   any.
// Signals:   prepare_mapped_copies() installs a handler that passes every other SIGBUS to the
//            handler that was there before.
#pragma once

#include <string_view>

namespace kvhost::engine {

// Call this before the first copy_to_mapping(). Returns false if the handler cannot be installed.
bool prepare_mapped_copies();

// Returns false if a page could not be written. That page is then detached from the file, so the
// mapping must not be used again.
bool copy_to_mapping(char* to, std::string_view bytes);

}  // namespace kvhost::engine
