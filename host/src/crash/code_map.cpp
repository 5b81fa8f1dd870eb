#include "crash/code_map.hpp"

#include <link.h>

#include <atomic>
#include <cstring>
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
  Claim claim;
};

// The loader's name for a private copy leads through a descriptor of this process.
std::string lasting_path(const std::string& loaded, const NewPlugin& plugin) {
  namespace fs = std::filesystem;
  constexpr std::string_view kDescriptors = "/proc/self/fd/";
  std::error_code failure;
  if (loaded.empty()) {
    const fs::path program = fs::read_symlink("/proc/self/exe", failure);
    return failure ? "kvhost" : program.string();
  }
  if (!loaded.starts_with(kDescriptors)) {
    return loaded.find('/') == std::string::npos ? loaded : fs::absolute(loaded, failure).string();
  }
  if (const std::size_t mirrored = loaded.find('/', kDescriptors.size());
      mirrored != std::string::npos) {
    return loaded.substr(mirrored);
  }
  // A PrivateCopy appears as "/memfd:NAME (deleted)", and its original is beside the plugin.
  constexpr std::string_view kMemory = "/memfd:";
  const std::string target = fs::read_symlink(loaded, failure);
  if (!target.starts_with(kMemory)) return failure ? loaded : target;
  return fs::path(plugin.file).parent_path() /
         target.substr(kMemory.size(), target.rfind(" (") - kMemory.size());
}

std::string build_id_of(const dl_phdr_info& loaded) {
  for (const auto& segment : std::span(loaded.dlpi_phdr, loaded.dlpi_phnum)) {
    if (segment.p_type != PT_NOTE) continue;
    const std::size_t unit = segment.p_align == 8 ? 8 : 4;
    const auto aligned = [unit](std::size_t size) { return (size + unit - 1) / unit * unit; };
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader reports addresses as numbers.
    const auto* const first = reinterpret_cast<const char*>(loaded.dlpi_addr + segment.p_vaddr);
    for (std::string_view notes(first, segment.p_memsz); notes.size() > sizeof(ElfW(Nhdr));) {
      ElfW(Nhdr) note{};
      std::memcpy(&note, notes.data(), sizeof note);
      const std::size_t content = aligned(sizeof note + note.n_namesz);
      if (content + note.n_descsz > notes.size()) break;
      if (note.n_type == NT_GNU_BUILD_ID && notes.substr(sizeof note).starts_with("GNU")) {
        constexpr std::string_view kDigits = "0123456789abcdef";
        std::string id;
        for (const char byte : notes.substr(content, note.n_descsz)) {
          id +=
              {kDigits[static_cast<uint8_t>(byte) / 16], kDigits[static_cast<uint8_t>(byte) % 16]};
        }
        return id;
      }
      notes.remove_prefix(std::min(notes.size(), aligned(content + note.n_descsz)));
    }
  }
  return {};
}

// The loader holds its lock during the call, so there is one writer at a time.
int note_file(dl_phdr_info* loaded, std::size_t /*size*/, void* context) {
  const NewPlugin& plugin = *static_cast<const NewPlugin*>(context);
  const std::string file = loaded->dlpi_name;
  for (const auto& segment : std::span(loaded->dlpi_phdr, loaded->dlpi_phnum)) {
    const uintptr_t begin = loaded->dlpi_addr + segment.p_vaddr;
    if (segment.p_type != PT_LOAD || (segment.p_flags & PF_X) == 0 || find_code(begin)) continue;
    newest_code = new MappedCode{
        .begin = begin,
        .end = begin + segment.p_memsz,
        .base = loaded->dlpi_addr,
        .file = lasting_path(file, plugin),
        .build_id = build_id_of(*loaded),
        .plugin = plugin.claim == Claim::kAll || file == plugin.file ? plugin.name : "",
        .is_host = file.empty(),
        .next = newest_code};
  }
  return 0;
}

}  // namespace

void note_loaded_code(const std::string& file, const std::string& name, Claim claim) {
  NewPlugin plugin{file.empty() ? "" : std::filesystem::absolute(file).lexically_normal(), name,
                   claim};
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
