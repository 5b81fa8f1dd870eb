#include "plugin/private_library.hpp"

#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>

#include <algorithm>
#include <boost/dll/shared_library.hpp>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <list>
#include <vector>

#include "kvhost/host/plugin_file.hpp"
#include "kvhost/private_copy.hpp"
#include "kvhost/read_file.hpp"
#include "plugin/load_error.hpp"

namespace kvhost::host {
namespace {

namespace fs = std::filesystem;

// What dlerror() said, without what Boost.DLL puts around it.
std::string loader_message(std::string text) {
  constexpr std::string_view kBefore = "(dlerror system message: ";
  const auto begin = text.find(kBefore);
  const auto end = text.rfind("):");
  if (begin == std::string::npos || end == std::string::npos || end < begin) return text;
  return text.substr(begin + kBefore.size(), end - begin - kBefore.size());
}

// Loads `load_path`, and makes dladdr() and debuggers report `shown_path`.
Result<PluginEntry*> map_library(const std::string& load_path, const std::string& shown_path) {
  static auto* const kMapped = new std::list<std::pair<std::string, boost::dll::shared_library>>;
  try {
    using boost::dll::load_mode::rtld_local, boost::dll::load_mode::rtld_now;
    auto& [name, library] = kMapped->emplace_back(
        shown_path,
        boost::dll::shared_library(boost::dll::fs::path(load_path), rtld_now | rtld_local));
    link_map* entry = nullptr;
    if (::dlinfo(library.native(), RTLD_DI_LINKMAP, &entry) == 0 && load_path != shown_path) {
      // The loader's own name for the library stays allocated, because the loader refers to it.
      static auto* const kLoaderNames = new std::vector<char*>;
      kLoaderNames->push_back(std::exchange(entry->l_name, name.data()));
    }
    return &library.get<PluginEntry>(KVH_ENTRY_SYMBOL);
  } catch (const std::exception& thrown) {
    std::string text = loader_message(thrown.what());
    if (text.starts_with(load_path)) text.replace(0, load_path.size(), shown_path);
    return load_error(LoadCause::kLinkFailed, "the dynamic loader cannot load it: " + text);
  }
}

// A temporary tree of symbolic links that mirrors absolute paths. While it exists, one descriptor
// refers to its root. At all other times that descriptor refers to /, so a path through it leads to
// the original file.
class Mirror {
 public:
  Mirror() = default;
  Mirror(const Mirror&) = delete;
  Mirror& operator=(const Mirror&) = delete;
  ~Mirror() {
    if (root_.empty()) return;
    static_cast<void>(point_at("/"));
    std::error_code ignored;
    fs::remove_all(root_, ignored);
  }

  Status create() {
    const char* const chosen = std::getenv("TMPDIR");
    for (const char* const parent : {chosen, "/tmp", "/dev/shm"}) {
      std::string name = std::string(parent == nullptr ? "/tmp" : parent) + "/kvhost-plugin-XXXXXX";
      if (::mkdtemp(name.data()) == nullptr) continue;
      root_ = name;
      return point_at(root_);
    }
    return {StatusCode::IO_ERROR, "no temporary directory is writable"};
  }
  void make_directory(const std::string& directory) const {
    std::error_code ignored;
    fs::create_directories(root_ + directory, ignored);
  }
  // Links every entry of `directory`, except those that the mirror has already.
  void add_directory(const std::string& directory) const {
    std::error_code failure;
    for (const fs::directory_entry& entry : fs::directory_iterator(directory, failure)) {
      fs::create_symlink(entry.path(), root_ + entry.path().string(), failure);
    }
  }
  // Returns the path by which the loader finds the copy.
  Result<std::string> add_copy(const fs::path& path, std::string_view bytes) {
    KVHOST_TRY_ASSIGN(PrivateCopy copy, PrivateCopy::of(path.filename(), bytes));
    make_directory(path.parent_path());
    std::error_code failure;
    fs::create_symlink(copy.path(), root_ + path.string(), failure);
    copies_.push_back(std::move(copy));
    std::string through = "/proc/self/fd/" + std::to_string(descriptor().get()) + path.string();
    if (!failure && fs::exists(through, failure)) return through;
    return Status(StatusCode::IO_ERROR, "cannot link a copy of it in " + root_);
  }

 private:
  static const ScopedFd& descriptor() {
    static const auto* const kRoot = new ScopedFd(::open("/", O_PATH | O_CLOEXEC));
    return *kRoot;
  }
  static Status point_at(const std::string& directory) {
    const ScopedFd opened(::open(directory.c_str(), O_PATH | O_CLOEXEC));
    if (opened.is_open() && ::dup3(opened.get(), descriptor().get(), O_CLOEXEC) >= 0) return {};
    return {StatusCode::IO_ERROR, "cannot open " + directory + ": " + std::strerror(errno)};
  }

  std::string root_;
  std::vector<PrivateCopy> copies_;
};

}  // namespace

Result<PluginEntry*> map_private_copy(const std::string& path, std::string_view bytes) {
  KVHOST_TRY_ASSIGN(const PluginFile file, read_plugin_file(path));
  Mirror mirror;
  KVHOST_TRY(mirror.create());
  // The loader would return an earlier library of the same name.
  static uint64_t loads = 0;
  KVHOST_TRY_ASSIGN(const std::string copy,
                    mirror.add_copy(path + "." + std::to_string(++loads), bytes));
  // The libraries that are installed with the plugin are overwritten with it too.
  for (const NeededLibrary& library : file.needed) {
    const std::string directory = fs::path(library.path).parent_path();
    if (std::ranges::count(file.origin_directories, directory) == 0) continue;
    const auto content = read_file(library.path, kMaxPluginBytes);
    if (content) KVHOST_TRY(mirror.add_copy(library.path, *content).status());
  }
  // A directory must exist in the mirror before its parent is linked, or it would be the original.
  for (const std::string& directory : file.origin_directories) mirror.make_directory(directory);
  for (const std::string& directory : file.origin_directories) mirror.add_directory(directory);
  mirror.add_directory(fs::path(path).parent_path());
  return map_library(copy, path);
}

Result<PluginEntry*> map_in_place(const std::string& path) { return map_library(path, path); }

}  // namespace kvhost::host
