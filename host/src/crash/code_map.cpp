#include "crash/code_map.hpp"

#include <link.h>

#include <atomic>
#include <filesystem>
#include <span>
#include <utility>

#include "support/signal_stack.hpp"

namespace kvhost::host {
namespace {

std::atomic<const MappedCode*> newest_code{nullptr};
// With this model, reading the variable in a signal handler allocates nothing.
[[gnu::tls_model("initial-exec")]] thread_local const PluginCall* innermost_call = nullptr;

struct NewPlugin {
  std::string file;
  std::string name;
};

// The loader holds its lock during the call, so there is one writer at a time.
int note_file(dl_phdr_info* loaded, std::size_t /*size*/, void* context) {
  const NewPlugin& plugin = *static_cast<const NewPlugin*>(context);
  const std::string file = loaded->dlpi_name;
  for (const auto& segment : std::span(loaded->dlpi_phdr, loaded->dlpi_phnum)) {
    const uintptr_t begin = loaded->dlpi_addr + segment.p_vaddr;
    if (segment.p_type != PT_LOAD || (segment.p_flags & PF_X) == 0 || find_code(begin)) continue;
    newest_code =
        new MappedCode{.begin = begin,
                       .end = begin + segment.p_memsz,
                       .base = loaded->dlpi_addr,
                       .file = file.empty() ? "kvhost" : file,
                       .plugin = plugin.file.empty() || file == plugin.file ? plugin.name : "",
                       .is_host = file.empty(),
                       .next = newest_code};
  }
  return 0;
}

}  // namespace

void note_loaded_code(const std::string& file, const std::string& name) {
  NewPlugin plugin{file.empty() ? "" : std::filesystem::absolute(file).lexically_normal(), name};
  ::dl_iterate_phdr(&note_file, &plugin);
}

const MappedCode* find_code(uintptr_t address) {
  const MappedCode* code = newest_code;
  while (code != nullptr && (address < code->begin || address >= code->end)) code = code->next;
  return code;
}

PluginCall::PluginCall(std::string name) : name_(std::move(name)), outer_(innermost_call) {
  support::ensure_signal_stack();
  innermost_call = this;
}

PluginCall::~PluginCall() { innermost_call = outer_; }

std::string_view PluginCall::current() {
  return innermost_call == nullptr ? std::string_view() : innermost_call->name_;
}

}  // namespace kvhost::host
