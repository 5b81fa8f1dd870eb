// Maps a copy of a plugin file, so that overwriting the file cannot harm the process. The only user
// of Boost.DLL. docs/decisions/0017-live-plugins.md explains how the copy finds the files beside
// the original.
//
// Threads:   the control thread.
// Lifetime:  nothing is ever unmapped, because its code may still be on some stack.
// Errors:    PLUGIN_INCOMPATIBLE with the dynamic loader's message, or IO_ERROR if no copy can be
//            made.
#pragma once

#include <string>
#include <string_view>

#include "kvhost/abi/plugin.h"
#include "kvhost/result.hpp"

namespace kvhost::host {

using PluginEntry = const kvh_plugin*();

// `bytes` is the content of the file at the absolute `path`.
Result<PluginEntry*> map_private_copy(const std::string& path, std::string_view bytes);
// For a process that cannot make or execute a copy. The loader maps each path only once.
Result<PluginEntry*> map_in_place(const std::string& path);

}  // namespace kvhost::host
