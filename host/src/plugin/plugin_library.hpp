// A plugin's shared library, checked and mapped.
//
// Threads:   the control thread; plugin_content_hash() on any.
// Lifetime:  a library that was loaded is never unmapped: its code may still be on some stack.
// Errors:    PLUGIN_INCOMPATIBLE, with the loader's own words.
#pragma once

#include <cstdint>
#include <string>

#include "kvhost/abi/plugin.h"
#include "kvhost/result.hpp"

namespace kvhost::host {

// What a careful administrator would mend about a file that may be loaded, for the log; empty when
// there is nothing. A group that may write a plugin has the rights of this process.
std::string plugin_file_doubt(const std::string& path);

struct LoadedLibrary {
  const kvh_plugin* plugin = nullptr;
  uint64_t content_hash = 0;
};
// Maps a private copy of `path` and calls its entry function. The same content of a path is mapped
// once.
Result<LoadedLibrary> load_plugin_library(const std::string& path);
// Of the file as it is now, or 0 if it cannot be read. An unchanged file is not read again.
uint64_t plugin_content_hash(const std::string& path);

}  // namespace kvhost::host
