// A remote as a target. The node opens a checkpoint, and rclone uploads from it.
#include <filesystem>

#include "kvhost/detail/path_checks.hpp"
#include "remote/remote.hpp"
#include "target.hpp"

namespace kvhost::backup {
namespace {

class RemoteTarget final : public Target {
 public:
  RemoteTarget(Remote remote, BackupNames names, NodeLink& link, const Log& log)
      : remote_(std::move(remote)), names_(std::move(names)), link_(link), log_(log) {}

  const std::string& place() const override { return remote_.root().text; }
  const char* advice() const override {
    return "check the bucket, the endpoint and any encryption password";
  }

  Result<TargetContents> read() override {
    KVHOST_TRY_ASSIGN(const RemoteContents found, remote_.read());
    TargetContents contents;
    contents.has_marker = found.markers.contains(marker());
    contents.has_any_marker = !found.markers.empty();
    for (const auto& [name, listing] : found.backups) {
      if (!BackupNames::is_scheduled(name)) continue;
      if (!listing) {
        contents.unreadable = name;
        continue;
      }
      const Origin origin{listing->database, listing->incarnation};
      const bool is_own = names_.time_of(name).has_value();
      if (is_own) contents.backups[name] = origin;
      contents.scheduled[name] = {origin, listing->last_sequence, is_own};
    }
    return contents;
  }

  Status write_marker() override {
    KVHOST_TRY_ASSIGN(const Storage storage, remote_.rclone().storage());
    if (storage.type == "local") KVHOST_TRY(detail::check_outlives_service(storage.path));
    KVHOST_TRY_ASSIGN(const RemoteContents found, remote_.read());
    KVHOST_TRY(remote_.check_is_writable(found));
    return remote_.put(marker(), "kvhost backups\n");
  }

  Result<std::vector<std::string>> names() const override {
    KVHOST_TRY_ASSIGN(const RemoteContents found, remote_.read());
    std::vector<std::string> own;
    for (const auto& backup : found.backups) {
      if (names_.time_of(backup.first)) own.push_back(backup.first);
    }
    return own;
  }

  Result<KeysOfBackups> keys() const override {
    KVHOST_TRY_ASSIGN(const RemoteContents contents, remote_.read());
    KeysOfBackups found;
    for (const auto& [name, listing] : contents.backups) {
      if (!listing) {
        found.emplace(name, listing.error());
      } else if (listing->shards.empty()) {
        found.emplace(name, listing->keys);
      }
    }
    return found;
  }

  Result<boost::json::object> write(const std::string& name, bool is_shared,
                                    const std::set<std::string>& suspects) override {
    KVHOST_TRY_ASSIGN(const auto source, link_.command("backup-open", {{"name", name}}));
    Result<boost::json::object> made = upload(source, is_shared, suspects);
    // The end of the session would close the source too.
    static_cast<void>(link_.command("backup-close"));
    // The backup is good even if the time cannot be recorded.
    if (made) static_cast<void>(link_.command("backup-done"));
    return made;
  }

  Result<Listings> listings() override {
    KVHOST_TRY_ASSIGN(RemoteContents found, remote_.read());
    if (!found.markers.contains(marker())) return lost_marker(*this);
    std::erase_if(found.backups, [this](const auto& one) { return !names_.time_of(one.first); });
    return std::move(found.backups);
  }
  Status check(const SharedFile& shared) override {
    return remote_.check(shared.pool, shared.file);
  }
  Status repair(const SharedFile& shared, const std::string& source) override {
    if (source.empty()) return no_intact_copy();
    return remote_.replace(
        shared.pool, shared.file, [&](const ListedFile& /*file*/, const std::string& path) {
          std::filesystem::create_symlink(std::filesystem::absolute(source), path);
          return Status();
        });
  }

  Status remove(const std::vector<std::string>& names) override {
    KVHOST_TRY_ASSIGN(const Removal removal, remote_.remove(names));
    return removal.files;
  }

  Result<FileSizes> files_below(const std::string& folder) override {
    return remote_.objects_below(folder);
  }
  Status add_files(const std::string& directory, const std::string& folder) override {
    return remote_.upload_directory(directory, folder);
  }
  Status remove_files(const std::set<std::string>& paths) override {
    return remote_.remove_objects(paths);
  }

 private:
  std::string marker() const { return kMarkerPrefix + names_.node(); }

  Result<boost::json::object> upload(const boost::json::object& source, bool is_shared,
                                     const std::set<std::string>& suspects) {
    if (const auto* const why = source.if_contains("outdated")) {
      return Status(StatusCode::CONFLICT, std::string(why->as_string()));
    }
    KVHOST_TRY_ASSIGN(Listing listing, listing_from_json(source, "the node's answer"));
    // A restored copy of this node may run at the same time, and must not sweep the same pool.
    listing.pool = "node-" + names_.node() + "-" + listing.incarnation;
    const Status swept = is_shared ? Status() : remote_.sweep(listing);
    if (!swept && swept.code() != StatusCode::CANCELLED) log_.warning(swept.message());
    KVHOST_TRY_ASSIGN(
        const uint64_t copied,
        remote_.upload(listing, files_in(source.at("path").as_string().c_str()), suspects));
    return boost::json::object{{"path", (remote_.root() / listing.name).text},
                               {"version", listing.last_sequence},
                               {"bytes", listing.bytes()},
                               {"copied_bytes", copied}};
  }

  const Remote remote_;
  const BackupNames names_;
  NodeLink& link_;
  const Log log_;
};

}  // namespace

Result<std::unique_ptr<Target>> make_remote_target(const RemotePath& path, BackupNames names,
                                                   NodeLink& link, const Log& log,
                                                   std::chrono::milliseconds timeout,
                                                   const std::string& scratch) {
  KVHOST_TRY_ASSIGN(Rclone rclone,
                    Rclone::find(path, {timeout, [&link] { return link.must_stop(); }}));
  return std::unique_ptr<Target>(std::make_unique<RemoteTarget>(
      Remote(path, std::move(rclone), scratch, [&link] { return link.now_ms(); }), std::move(names),
      link, log));
}

}  // namespace kvhost::backup
