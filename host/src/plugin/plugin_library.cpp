#include "plugin/plugin_library.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>
#include <tuple>

#include "idempotency/request_record.hpp"
#include "kvhost/host/plugin_file.hpp"
#include "kvhost/read_file.hpp"
#include "kvhost/shell_text.hpp"
#include "plugin/load_error.hpp"
#include "plugin/private_library.hpp"

namespace kvhost::host {
namespace {

Status refused(std::string text, std::string next = {}) {
  return load_error(LoadCause::kUntrustedFile, std::move(text), std::move(next));
}

std::string owner_text(const struct stat& facts) {
  return "is owned by user " + std::to_string(facts.st_uid) +
         ", who is neither root nor the user (" + std::to_string(geteuid()) +
         ") running this process";
}

bool is_trusted_owner(const struct stat& facts) {
  return facts.st_uid == 0 || facts.st_uid == geteuid();
}

Result<PluginEntry*> map_plugin(const std::string& path, std::string_view bytes, bool is_first) {
  // The file may have been overwritten since it was scanned.
  KVHOST_TRY(find_plugin_manifest(bytes).status());
  auto entry = map_private_copy(path, bytes);
  // A container may have no writable directory, or forbid executable memory files.
  if (!entry && is_first) entry = map_in_place(path);
  if (entry) return entry;
  if (const auto file = read_plugin_file(path)) KVHOST_TRY(check_needed_libraries(*file));
  return entry;
}

// Identifies one state of a file. It must be taken before the file is read.
using FileStamp = std::tuple<dev_t, ino_t, off_t, time_t, long>;

std::optional<FileStamp> stamp_of(const std::string& path) {
  struct stat facts {};
  if (stat(path.c_str(), &facts) != 0) return std::nullopt;
  return FileStamp{facts.st_dev, facts.st_ino, facts.st_size, facts.st_ctim.tv_sec,
                   facts.st_ctim.tv_nsec};
}

class KnownHashes {
 public:
  std::optional<uint64_t> find(const FileStamp& stamp) {
    const std::lock_guard lock(mutex_);
    const auto found = hashes_.find(stamp);
    return found == hashes_.end() ? std::nullopt : std::optional(found->second);
  }
  void add(const FileStamp& stamp, uint64_t hash) {
    const std::lock_guard lock(mutex_);
    hashes_[stamp] = hash;
  }

 private:
  std::mutex mutex_;
  std::map<FileStamp, uint64_t> hashes_;
};

KnownHashes& known_hashes() {
  static KnownHashes known;
  return known;
}

}  // namespace

Status check_needed_libraries(const PluginFile& file) {
  std::string missing;
  for (const auto& library : file.needed) {
    if (library.path.empty()) missing += (missing.empty() ? "" : ", ") + library.name;
  }
  if (missing.empty()) return {};
  std::string searched;
  for (const auto& directory : file.searched)
    searched += (searched.empty() ? "" : ", ") + directory;
  return load_error(LoadCause::kMissingLibrary,
                    "needs " + missing + ", which was not found. Searched: " + searched);
}

Status check_plugin_file(const std::string& path) {
  struct stat file {};
  if (stat(path.c_str(), &file) != 0)
    return refused("cannot be accessed: " + std::string(std::strerror(errno)));
  if (!S_ISREG(file.st_mode)) return refused("is not a regular file");
  if ((file.st_mode & S_IWOTH) != 0) {
    return refused("is world-writable, and a plugin runs with the full privileges of this process",
                   "Run: chmod o-w " + shell_path(path));
  }
  if (!is_trusted_owner(file))
    return refused(owner_text(file), "Run: chown root " + shell_path(path));
  const std::string directory = std::filesystem::absolute(path).parent_path().string();
  struct stat above {};
  if (stat(directory.c_str(), &above) != 0) {
    return refused("its directory cannot be accessed: " + std::string(std::strerror(errno)));
  }
  if ((above.st_mode & S_IWOTH) != 0) {
    return refused("is in a world-writable directory", "Run: chmod o-w " + shell_path(directory));
  }
  if (!is_trusted_owner(above)) {
    return refused("is in a directory that " + owner_text(above),
                   "Run: chown root " + shell_path(directory));
  }
  return {};
}

std::string plugin_file_doubt(const std::string& path) {
  const std::string directory = std::filesystem::absolute(path).parent_path().string();
  for (const std::string& place : {path, directory}) {
    struct stat facts {};
    if (stat(place.c_str(), &facts) != 0 || (facts.st_mode & S_IWGRP) == 0) continue;
    return place + " is writable by group " + std::to_string(facts.st_gid) +
           ", and a plugin runs with the full privileges of this process. Run: chmod g-w " +
           shell_path(place);
  }
  return {};
}

Result<LoadedLibrary> load_plugin_library(const std::string& given_path) {
  // By path and content hash.
  static std::map<std::string, std::map<uint64_t, PluginEntry*>> entries;
  const std::string path = std::filesystem::absolute(given_path).lexically_normal();
  const std::optional<FileStamp> stamp = stamp_of(path);
  const auto bytes = read_file(path, kMaxPluginBytes);
  if (!bytes) return load_error(LoadCause::kUnreadable, bytes.error().message());
  const uint64_t hash = fingerprint_of(*bytes);
  if (stamp) known_hashes().add(*stamp, hash);
  auto& versions = entries[path];
  if (!versions.contains(hash)) {
    KVHOST_TRY_ASSIGN(PluginEntry* const entry, map_plugin(path, *bytes, versions.empty()));
    versions[hash] = entry;
  }
  const kvh_plugin* const plugin = versions[hash]();
  if (plugin == nullptr) {
    return load_error(LoadCause::kNoTable, KVH_ENTRY_SYMBOL "() returned NULL");
  }
  return LoadedLibrary{plugin, hash};
}

uint64_t plugin_content_hash(const std::string& path) {
  const std::optional<FileStamp> stamp = stamp_of(path);
  if (!stamp) return 0;
  if (const std::optional<uint64_t> hash = known_hashes().find(*stamp)) return *hash;
  const auto bytes = read_file(path, kMaxPluginBytes);
  const uint64_t hash = bytes ? fingerprint_of(*bytes) : 0;
  known_hashes().add(*stamp, hash);
  return hash;
}

}  // namespace kvhost::host
