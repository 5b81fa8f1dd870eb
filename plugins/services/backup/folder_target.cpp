// A local directory as a target. The node writes the backups, and this file maintains them.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "kvhost/listen.hpp"
#include "kvhost/read_file.hpp"
#include "remote/remote.hpp"
#include "remote/scratch.hpp"
#include "target.hpp"

namespace kvhost::backup {
namespace {

namespace fs = std::filesystem;

class FolderTarget final : public Target {
 public:
  FolderTarget(std::string directory, BackupNames names, NodeLink& link)
      : directory_(std::move(directory)), names_(std::move(names)), link_(link) {}

  const std::string& place() const override { return directory_; }
  const char* advice() const override { return "check that its disk is mounted"; }

  Status prepare() override {
    std::error_code error;
    fs::create_directories(directory_, error);
    if (!error && ::access(directory_.c_str(), W_OK | X_OK) != 0) {
      error = {errno, std::generic_category()};
    }
    if (!error) return {};
    return {StatusCode::IO_ERROR, "cannot write backups to " + directory_ + ": " + error.message()};
  }

  Result<TargetContents> read() override {
    TargetContents contents;
    std::error_code ignored;
    if (!fs::is_directory(directory_, ignored)) return contents;
    contents.has_marker = fs::exists(marker(), ignored);
    const std::vector<std::string> names = entries();
    contents.has_any_marker = std::ranges::any_of(
        names, [](const std::string& name) { return name.starts_with(kMarkerPrefix); });
    KVHOST_TRY_ASSIGN(const auto listed, link_.command("backup-list", {{"directory", directory_}}));
    for (const auto& backup : listed.at("backups").as_object()) {
      const std::string name(backup.key());
      const boost::json::object& facts = backup.value().as_object();
      const Origin origin{std::string(facts.at("database").as_string()),
                          std::string(facts.at("incarnation").as_string())};
      const bool is_own = names_.time_of(name).has_value();
      if (is_own) contents.backups[name] = origin;
      if (!BackupNames::is_scheduled(name) || !facts.contains("version")) continue;
      contents.scheduled[name] = {origin, facts.at("version").to_number<uint64_t>(), is_own};
    }
    for (const std::string& name : names) {
      if (!BackupNames::is_scheduled(name) || contents.scheduled.contains(name)) continue;
      if (!fs::exists(directory_ + "/" + name, ignored)) continue;
      contents.unreadable = name;
      const auto* const missing = listed.if_contains("missing_keys");
      const auto* const key = missing != nullptr ? missing->as_object().if_contains(name) : nullptr;
      contents.missing_key = key != nullptr ? std::string(key->as_string()) : std::string();
    }
    return contents;
  }

  Status write_marker() override {
    KVHOST_TRY(prepare());
    // The marker is empty, so that it fits on a full disk. A lost marker would stop the backups.
    const ScopedFd file(::open(marker().c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
    const ScopedFd folder(file.is_open() ? ::open(directory_.c_str(), O_RDONLY | O_CLOEXEC) : -1);
    if (folder.is_open() && ::fsync(file.get()) == 0 && ::fsync(folder.get()) == 0) return {};
    return {StatusCode::IO_ERROR,
            "cannot write " + marker() + ": " + std::generic_category().message(errno)};
  }

  Result<std::vector<std::string>> names() const override {
    std::vector<std::string> found = entries();
    std::erase_if(found, [this](const std::string& name) { return !names_.time_of(name); });
    return found;
  }

  Result<KeysOfBackups> keys() const override {
    KVHOST_TRY_ASSIGN(const auto listed,
                      link_.command("backup-list", {{"directory", directory_}, {"keys", 1}}));
    KeysOfBackups found;
    for (const auto& backup : listed.at("keys").as_object()) {
      if (const auto* const problem = backup.value().if_string()) {
        found.emplace(backup.key(), Status(StatusCode::IO_ERROR, std::string(*problem)));
      } else {
        found.emplace(backup.key(),
                      boost::json::value_to<std::vector<std::string>>(backup.value()));
      }
    }
    return found;
  }

  // The node reads each file before it links it.
  Result<boost::json::object> write(const std::string& name, bool /*is_shared*/,
                                    const std::set<std::string>& /*suspects*/) override {
    return link_.command("backup", {{"directory", directory_}, {"name", name}});
  }

  Result<Listings> listings() override {
    return with_file_errors([&]() -> Result<Listings> {
      if (!fs::exists(marker())) return lost_marker(*this);
      Listings found;
      for (const fs::directory_entry& entry : fs::directory_iterator(directory_)) {
        const std::string name = entry.path().filename();
        if (names_.time_of(name)) found.emplace(name, read_listing(entry.path() / "BACKUP"));
      }
      return found;
    });
  }

  Status check(const SharedFile& shared) override {
    Status worst;
    for (const auto& [path, status] : check_copies(shared)) {
      if (!status && worst.code() != StatusCode::CORRUPTION) worst = status;
    }
    return worst;
  }

  Status repair(const SharedFile& shared, const std::string& source) override {
    const auto copies = check_copies(shared);
    std::string intact;
    for (const auto& [path, status] : copies) {
      if (status) intact = path;
    }
    if (intact.empty() && source.empty()) return no_intact_copy();
    const fs::path partial = directory_ + "/.repair-" + names_.node() + ".unfinished";
    const Status replaced = with_file_errors([&]() -> Status {
      for (const auto& [path, status] : copies) {
        if (status.code() != StatusCode::CORRUPTION) continue;
        const fs::path folder = fs::path(path).parent_path();
        const bool is_table = folder.filename() == "tables";
        if (is_table && fs::create_directory(folder)) sync(folder.parent_path());
        fs::remove(partial);
        // A link to the node's own file would be corrupted together with it.
        if (!is_table || intact.empty() || ::link(intact.c_str(), partial.c_str()) != 0) {
          fs::copy_file(intact.empty() ? source : intact, partial);
          sync(partial);
        }
        fs::rename(partial, path);
        sync(folder);
        intact = path;
      }
      return {};
    });
    std::error_code ignored;  // the next repair removes it
    fs::remove(partial, ignored);
    return replaced ? check(shared) : replaced;
  }

  // Also removes what interrupted backups and removals have left.
  Status remove(const std::vector<std::string>& names) override {
    return with_file_errors([&] {
      const fs::path root = directory_;
      // A crash must not leave half a backup under the name of a complete one.
      for (const std::string& name : names) fs::rename(root / name, root / (name + kDoomed));
      for (const std::string& name : entries()) {
        if (names_.time_of(name.substr(1), kLock) && !is_locked(root / name))
          fs::remove(root / name);
        const auto time_ms = names_.time_of(name.substr(1), ".unfinished");
        if (!name.starts_with('.') || !time_ms) continue;
        if (is_locked(root / ("." + names_.at(*time_ms) + kLock))) continue;
        // Without locks, renaming keeps a running backup from completing without its files.
        const fs::path doomed = root / (names_.at(*time_ms) + kDoomed);
        fs::remove_all(doomed);
        fs::rename(root / name, doomed);
      }
      for (const std::string& name : entries()) {
        if (names_.time_of(name, kDoomed)) fs::remove_all(root / name);
      }
      return Status();
    });
  }

  Result<FileSizes> files_below(const std::string& folder) override {
    return local_files_below(fs::path(directory_) / folder);
  }

  Status add_files(const std::string& directory, const std::string& folder) override {
    KVHOST_TRY_ASSIGN(const FileSizes files, local_files_below(directory));
    return with_file_errors([&]() -> Status {
      const fs::path to = fs::path(directory_) / folder;
      if (fs::create_directories(to)) {
        fs::path parent = directory_;
        for (const fs::path& part : fs::path(folder)) sync(std::exchange(parent, parent / part));
      }
      for (const auto& file : files) {
        if (link_.is_interrupted()) return {StatusCode::CANCELLED, "the service is stopping"};
        // The name begins with the incarnation, which keeps a restored copy's files apart.
        const fs::path partial = to / (".unfinished-" + file.first.substr(0, file.first.find('-')));
        fs::remove(partial);
        fs::copy_file(fs::path(directory) / file.first, partial);
        sync(partial);
        fs::rename(partial, to / file.first);
      }
      sync(to);
      return {};
    });
  }

  Status remove_files(const std::set<std::string>& paths) override {
    return with_file_errors([&] {
      for (const std::string& path : paths) fs::remove(fs::path(directory_) / path);
      return Status();
    });
  }

 private:
  static constexpr const char* kDoomed = ".tmp";
  static constexpr const char* kLock = ".lock.unfinished";

  // A restored copy has the same node id as its original, which may be writing a backup.
  static bool is_locked(const fs::path& path) {
    const ScopedFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct flock range {};
    range.l_type = F_WRLCK;
    return ::fcntl(file.get(), F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK;
  }

  static void sync(const fs::path& path) {
    const ScopedFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (file.is_open() && ::fsync(file.get()) == 0) return;
    throw fs::filesystem_error("cannot sync", path, {errno, std::generic_category()});
  }

  static Result<Listing> read_listing(const std::string& path) {
    if (::access(path.c_str(), F_OK) != 0 && errno == ENOENT) {
      return Status(StatusCode::CORRUPTION, path + " is missing");
    }
    KVHOST_TRY_ASSIGN(const std::string text, read_file(path, kMaxListBytes));
    return decode_folder_listing(text, path);
  }

  // The result for each path. Consecutive hard links are read once.
  std::map<std::string, Status> check_copies(const SharedFile& shared) const {
    std::map<std::string, Status> results;
    std::string previous;
    for (const std::string& name : shared.paths) {
      const std::string path = directory_ + "/" + name;
      std::error_code ignored;  // the read reports it
      results[path] = fs::equivalent(previous, path, ignored)
                          ? results.at(previous)
                          : check_content(path, shared.file, [this] { return link_.must_stop(); });
      previous = path;
    }
    return results;
  }

  std::string marker() const { return directory_ + "/" + kMarkerPrefix + names_.node(); }
  std::vector<std::string> entries() const {
    std::vector<std::string> found;
    std::error_code error;
    for (fs::directory_iterator entry(directory_, error); !error && entry != fs::end(entry);
         entry.increment(error)) {
      found.push_back(entry->path().filename());
    }
    std::ranges::sort(found);
    return found;
  }

  const std::string directory_;
  const BackupNames names_;
  NodeLink& link_;
};

}  // namespace

std::unique_ptr<Target> make_folder_target(std::string directory, BackupNames names,
                                           NodeLink& link) {
  return std::make_unique<FolderTarget>(std::move(directory), std::move(names), link);
}

}  // namespace kvhost::backup
