#include "go_core.hpp"

#include <dlfcn.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <mutex>
#include <string>
#include <vector>

#include "kvhost/private_copy.hpp"
#include "kvhost/read_file.hpp"
#include "kvhost/shell_text.hpp"

namespace kvhost::raft {
namespace {

// Not *.so: the host takes every such file for a plugin.
constexpr const char* kFileName = "replication-raft-core.so.1";

Status refused(const std::string& path, const std::string& why) {
  return {StatusCode::FORBIDDEN, path + " " + why};
}

Status check_entry(const std::string& path) {
  struct stat facts {};
  if (stat(path.c_str(), &facts) != 0) {
    return refused(path, "cannot be accessed: " + std::string(std::strerror(errno)) +
                             ". It must be in the same directory as the raft plugin");
  }
  if ((facts.st_mode & S_IWOTH) != 0) {
    return refused(path, "is world-writable. Run: chmod o-w " + shell_path(path));
  }
  if (facts.st_uid != 0 && facts.st_uid != geteuid()) {
    return refused(path, "is owned by neither root nor the user running this process");
  }
  return {};
}

template <typename Function>
Status find(void* library, const char* name, Function& out) {
  out = reinterpret_cast<Function>(dlsym(library, name));
  if (out != nullptr) return {};
  return {StatusCode::PLUGIN_INCOMPATIBLE, std::string(kFileName) + " has no function " + name +
                                               "; it is from a different version of the plugin"};
}

// Go's runtime has a thread that looks every 20 us for goroutines in system calls, and wakes
// another thread to take over from each: at every sync and every apply, which are over before that
// pays. Its threads inherit from this one by how much their timers may be late.
void* load_with_slack(const std::string& path) {
  constexpr unsigned long kSlackNs = 1'000'000;
  const auto before_ns = static_cast<unsigned long>(std::max(prctl(PR_GET_TIMERSLACK), 0));
  prctl(PR_SET_TIMERSLACK, kSlackNs);
  void* const library = dlopen(path.c_str(), RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
  prctl(PR_SET_TIMERSLACK, before_ns);
  return library;
}

Status open(GoCore& core) {
  Dl_info here{};
  if (dladdr(reinterpret_cast<const void*>(&check_entry), &here) == 0) {
    return {StatusCode::INTERNAL, "the raft plugin cannot find its own file"};
  }
  const auto folder = std::filesystem::absolute(here.dli_fname).parent_path();
  const std::string path = (folder / kFileName).string();
  KVHOST_TRY(check_entry(folder.string()));
  KVHOST_TRY(check_entry(path));
  // Installing a new version must not overwrite the running code. The copy stays open, so that no
  // other library gets its name.
  KVHOST_TRY_ASSIGN(const std::string bytes, read_file(path, uint64_t{1} << 30));
  static std::vector<PrivateCopy> copies;
  if (auto copy = PrivateCopy::of(kFileName, bytes)) copies.push_back(std::move(*copy));
  void* library = copies.empty() ? nullptr : load_with_slack(copies.back().path());
  if (library == nullptr) library = load_with_slack(path);
  if (library == nullptr) return {StatusCode::PLUGIN_INCOMPATIBLE, dlerror()};
  KVHOST_TRY(find(library, "kvr_create", core.create));
  KVHOST_TRY(find(library, "kvr_start", core.start));
  KVHOST_TRY(find(library, "kvr_reload_tls", core.reload_tls));
  KVHOST_TRY(find(library, "kvr_stop", core.stop));
  KVHOST_TRY(find(library, "kvr_destroy", core.destroy));
  KVHOST_TRY(find(library, "kvr_status", core.status));
  KVHOST_TRY(find(library, "kvr_view", core.view));
  KVHOST_TRY(find(library, "kvr_replay", core.replay));
  return find(library, "kvr_command", core.command);
}

}  // namespace

Result<const GoCore*> GoCore::load() {
  static std::mutex mutex;
  static GoCore core;
  static bool is_open = false;
  const std::lock_guard lock(mutex);
  if (!is_open) KVHOST_TRY(open(core));
  is_open = true;
  return &core;
}

}  // namespace kvhost::raft
