// Backups on a remote. The library of the service backup transfers them, and the engine checks
// them.
#include <filesystem>

#include "backup/place.hpp"
#include "encryption/offline_keys.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/shell_text.hpp"
#include "remote/scratch.hpp"

namespace kvhost::kvctl {
namespace {

class RemotePlace final : public BackupPlace {
 public:
  // `active` names the source, if any, whose connection rclone's waits keep alive.
  RemotePlace(const Invocation& call, backup::Remote remote, std::string scratch,
              std::shared_ptr<BackupSource*> active)
      : call_(call),
        remote_(std::move(remote)),
        scratch_(std::move(scratch)),
        active_(std::move(active)) {}

  std::string path_of(const std::string& name) const override {
    return (remote_.root() / name).text;
  }

  Result<Listings> list() override {
    KVHOST_TRY_ASSIGN(const backup::RemoteContents* const found, contents());
    if (!found->folder) {
      return Status(StatusCode::INVALID_ARGUMENT,
                    remote_.root().text + ": no such bucket or directory");
    }
    // An object store has no empty directories, and rclone hides what it cannot decrypt.
    if (found->backups.empty() && found->markers.empty()) {
      return Status(
          StatusCode::INVALID_ARGUMENT,
          remote_.root().text + " has no backups; check the path and any encryption password");
    }
    return found->backups;
  }

  void forget_contents() override {
    contents_.reset();
    fetched_.clear();
  }

  bool is_missing(const std::string& name) override {
    const auto found = contents();
    return found && (*found)->folder && !(*found)->backups.contains(name);
  }

  Result<backup::Listing> set_named(const std::string& name) override { return find(name); }

  bool has_marker() override {
    const auto found = contents();
    return found && !(*found)->markers.empty();
  }

  // Many databases share a bucket, and their backups often start in the same second.
  std::string default_name(const std::string& time) const override {
    return time + "-" + backup::random_suffix();
  }

  Status check_is_free(const std::string& name) override {
    KVHOST_TRY_ASSIGN(const backup::RemoteContents* const found, contents());
    if (!found->backups.contains(name)) return remote_.check_is_writable(*found);
    return {StatusCode::CONFLICT, path_of(name) + " already exists; choose another name"};
  }

  Result<WrittenBackup> write(const std::string& name, uint64_t now_ms,
                              BackupSource& source) override {
    backup::Listing listing = source.listing();
    backup::FileSupplier supply = [&](const backup::ListedFile& file, const std::string& path) {
      return source.fetch(file, path);
    };
    std::unique_ptr<engine::FileLock> lock;
    if (const std::string& from = source.directory(); !from.empty()) {
      KVHOST_TRY_ASSIGN(const auto info, engine::describe_backup(files_, from, name, now_ms));
      // A node that started now would change the files.
      if (files_.exists(from + "/LOCK").value_or(false)) {
        KVHOST_TRY_ASSIGN(lock, files_.lock(from + "/LOCK"));
      }
      listing = listing_of(info, from);
      supply = backup::files_in(from);
    }
    listing.name = name;
    listing.created_at_ms = now_ms;
    listing.pool = backup::kManualPoolPrefix + listing.database;
    *active_ = &source;
    const Result<uint64_t> uploaded = remote_.upload(listing, supply, suspects_of(listing));
    *active_ = nullptr;
    if (uploaded) return WrittenBackup{std::move(listing), *uploaded};
    return uploaded.error();
  }

  Status write_set(const backup::Listing& set) override { return remote_.publish(set); }

  Result<engine::VerifyReport> verify(const std::string& name, const Check& check) override {
    KVHOST_TRY_ASSIGN(const backup::Listing listing, find(name));
    KVHOST_TRY(check_listed_keys(listing, path_of(name)));
    return backup::with_file_errors([&]() -> Result<engine::VerifyReport> {
      const backup::Scratch copy(scratch_);
      KVHOST_TRY_ASSIGN(const auto bad, remote_.download(listing, copy.path()));
      engine::VerifyReport report;
      if (bad.empty()) {
        KVHOST_TRY_ASSIGN(report, engine::verify_database(files_, copy.path()));
        if (check && report.is_whole()) KVHOST_TRY(check(copy.path()));
      }
      for (const backup::BadObject& one : bad) report.damage.push_back({one.path, one.problem});
      return report;
    });
  }

  Result<backup::Listing> restore(const std::string& name, const std::string& data_dir,
                                  const engine::RestoreStep& step, uint64_t jump) override {
    KVHOST_TRY_ASSIGN(backup::Listing listing, find(name));
    KVHOST_TRY(check_listed_keys(listing, path_of(name)));
    const auto download = [&](const std::string& directory) -> Status {
      KVHOST_TRY_ASSIGN(const auto bad, remote_.download(listing, directory));
      if (bad.empty()) return {};
      return {StatusCode::CORRUPTION, bad.front().path + ": " + bad.front().problem};
    };
    KVHOST_TRY(
        engine::restore_received_backup(files_, info_of(listing), download, data_dir, step, jump));
    return listing;
  }

  Result<backup::FileSizes> history_files() override {
    return remote_.objects_below(backup::kHistoryFolder);
  }

  // Starting rclone for each file would take longer than the transfer.
  Result<std::string> fetch(std::span<const engine::ArchivedFile> upcoming) override {
    constexpr uint64_t kFetchBytes = uint64_t{256} << 20;
    const auto object = [&](const engine::ArchivedFile& file) {
      return file.path.substr(path_of("").size());
    };
    return backup::with_file_errors([&]() -> Result<std::string> {
      if (!fetched_.contains(object(upcoming.front()))) {
        fetched_.clear();
        fetched_folder_.reset();
        fetched_folder_ = std::make_unique<backup::Scratch>(scratch_);
        uint64_t bytes = 0;
        for (auto file = upcoming.begin(); file != upcoming.end() && bytes < kFetchBytes; ++file) {
          if (!file->is_empty()) fetched_.insert(object(*file));
          bytes += file->bytes;
        }
        downloaded_ = remote_.download_objects(fetched_, fetched_folder_->path());
      }
      const std::string path = fetched_folder_->path() + "/" + object(upcoming.front());
      if (std::filesystem::exists(path)) return path;
      KVHOST_TRY_ASSIGN(const std::string problem,
                        remote_.problem_of(object(upcoming.front()), downloaded_));
      return Status(StatusCode::CORRUPTION, upcoming.front().path + " " + problem);
    });
  }

  Result<backup::Removal> remove(const std::vector<std::string>& names) override {
    return remote_.remove(names);
  }
  Status withdraw(const std::string& name) override { return remote_.withdraw(name); }

 private:
  // No service verifies the pool of kvctl.
  std::set<std::string> suspects_of(const backup::Listing& next) const {
    if (call_.has("trust-remote")) return {};
    auto [suspects, failure] = remote_.hidden_corruption(next);
    if (!failure) {
      call_.streams.err << "kvctl: the backup shares older objects without checking their content: "
                        << failure.message() << '\n';
    }
    return std::move(suspects);
  }

  // As they were when the command first needed them.
  Result<const backup::RemoteContents*> contents() {
    if (contents_ == nullptr) {
      KVHOST_TRY_ASSIGN(backup::RemoteContents found, remote_.read());
      contents_ = std::make_unique<backup::RemoteContents>(std::move(found));
    }
    return contents_.get();
  }
  Result<backup::Listing> find(const std::string& name) {
    KVHOST_TRY_ASSIGN(const auto all, list());
    if (const auto found = all.find(name); found != all.end()) return found->second;
    return Status(StatusCode::INVALID_ARGUMENT,
                  path_of(name) + " is not a backup; `kvctl backup list " +
                      shell_word(remote_.root().text) + "` shows the names");
  }

  engine::FileSystem& files_ = engine::posix_file_system();
  const Invocation& call_;
  const backup::Remote remote_;
  const std::string scratch_;
  const std::shared_ptr<BackupSource*> active_;
  std::unique_ptr<backup::RemoteContents> contents_;
  std::set<std::string> fetched_;
  Status downloaded_;  // one corrupt object fails the download, but the others are copied
  std::unique_ptr<backup::Scratch> fetched_folder_;
};

}  // namespace

std::string large_temporary_folder(const Streams& streams) {
  const std::string given = streams.variable("TMPDIR");
  return given.empty() ? "/var/tmp" : given;
}

Result<std::unique_ptr<BackupPlace>> make_remote_place(const Invocation& call,
                                                       const backup::RemotePath& root) {
  const auto active = std::make_shared<BackupSource*>(nullptr);
  backup::RcloneSettings settings;
  if (call.has("timeout")) settings.timeout = call.timeout;
  settings.is_cancelled = [active] {
    if (*active != nullptr) (*active)->keep_alive();
    return false;
  };
  KVHOST_TRY_ASSIGN(backup::Rclone rclone, backup::Rclone::find(root, std::move(settings)));
  const std::string scratch = large_temporary_folder(call.streams);
  remove_leftovers(scratch, backup::Scratch::kPrefix, "");
  return std::unique_ptr<BackupPlace>(
      std::make_unique<RemotePlace>(call,
                                    backup::Remote(root, std::move(rclone), scratch,
                                                   [] { return engine::system_clock().wall_ms(); }),
                                    scratch, active));
}

}  // namespace kvhost::kvctl
