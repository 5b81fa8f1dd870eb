// Finds the file and the plugin that an instruction belongs to. dladdr() would take the loader's
// lock, which a crashed thread may hold.
//
// Threads:   any. find_code() and PluginCall::current() are safe in a signal handler.
// Lifetime:  the entries stay, because the host never unloads a library.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvhost::host {

struct MappedCode {
  uintptr_t begin;
  uintptr_t end;
  uintptr_t base;        // addr2line takes an address minus this
  std::string file;      // a path that is still valid after the process has ended
  std::string build_id;  // in hexadecimal, or empty
  std::string plugin;    // the id and the version, or empty for other files
  bool is_host;
  const MappedCode* next;
};

enum class Claim : uint8_t { kFile, kAll };

// Records the files that were loaded since the last call. The one at `file` is the plugin `name`.
// With kAll, the plugin has loaded the others, so they belong to it too.
void note_loaded_code(const std::string& file = {}, const std::string& name = {},
                      Claim claim = Claim::kFile);
// Returns null for an unknown address.
const MappedCode* find_code(uintptr_t address);

// Marks the thread as running a plugin's code. A backtrace alone misses a plugin that is still
// being loaded, and a function that has ended with a jump into a library.
class PluginCall {
 public:
  explicit PluginCall(std::string name);
  ~PluginCall();
  PluginCall(const PluginCall&) = delete;
  PluginCall& operator=(const PluginCall&) = delete;

  // The name of the calling thread's innermost call, or empty.
  static std::string_view current();

 private:
  const std::string name_;
  const PluginCall* const outer_;
};

}  // namespace kvhost::host
