// Backups in a local directory. The engine does the work, and this file adds the sets.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>

#include "backup/place.hpp"
#include "encryption/offline_keys.hpp"
#include "kvhost/engine/encryption.hpp"
#include "kvhost/engine/identity.hpp"
#include "kvhost/read_file.hpp"
#include "kvhost/shell_text.hpp"
#include "remote/scratch.hpp"

namespace kvhost::kvctl {
namespace {

class FolderPlace final : public BackupPlace {
 public:
  explicit FolderPlace(std::string root) : root_(std::move(root)) {}

  std::string path_of(const std::string& name) const override {
    return root_.empty() ? name : root_ + "/" + name;
  }

  Result<Listings> list() override {
    KVHOST_TRY_ASSIGN(const auto entries,
                      engine::list_backups(files_, root_.empty() ? "." : root_));
    Listings all;
    for (const engine::BackupEntry& entry : entries) {
      if (entry.status.is_ok()) {
        all.emplace(entry.name, listing_of(entry.info, path_of(entry.name)));
      } else {
        const Status local = check_is_not_remote(entry.name);
        all.emplace(entry.name, local ? entry.status : local);
      }
    }
    KVHOST_TRY_ASSIGN(const auto names, files_.list(root_.empty() ? "." : root_));
    for (const std::string& name : names) {
      if (engine::check_backup_name(name) && has(name, "SET")) all.emplace(name, read_set(name));
    }
    return all;
  }

  bool is_missing(const std::string& name) override {
    return !files_.exists(path_of(name)).value_or(true) &&
           files_.exists(path_of(".")).value_or(false);
  }

  Result<backup::Listing> set_named(const std::string& name) override {
    KVHOST_TRY(check_is_not_remote(name));
    return has(name, "SET") ? read_set(name) : backup::Listing();
  }

  bool has_marker() override {
    return std::ranges::any_of(
        files_.list(root_.empty() ? "." : root_).value_or(std::vector<std::string>()),
        [](const std::string& name) { return name.starts_with(backup::kMarkerPrefix); });
  }

  std::string default_name(const std::string& time) const override { return time; }

  Status check_is_free(const std::string& name) override {
    KVHOST_TRY_ASSIGN(const bool is_taken, files_.exists(path_of(name)));
    if (!is_taken) return {};
    return {StatusCode::CONFLICT, path_of(name) + " already exists; choose another name"};
  }

  Result<WrittenBackup> write(const std::string& name, uint64_t now_ms,
                              BackupSource& source) override {
    remove_leftovers(root_, ".", ".unfinished");
    if (!source.directory().empty()) {
      KVHOST_TRY_ASSIGN(const auto info,
                        engine::create_backup(files_, source.directory(), root_, name, now_ms));
      return WrittenBackup{listing_of(info, path_of(name))};
    }
    backup::Listing listing = source.listing();
    listing.name = name;
    listing.created_at_ms = now_ms;
    const auto fetch = [&](const std::string& directory) -> Status {
      for (const backup::ListedFile& file : listing.files) {
        KVHOST_TRY(source.fetch(file, directory + "/" + file.name));
      }
      return {};
    };
    KVHOST_TRY(engine::receive_backup(files_, info_of(listing), fetch, root_));
    return WrittenBackup{std::move(listing)};
  }

  Status write_set(const backup::Listing& set) override {
    const std::string partial = unfinished(set.name);
    std::error_code ignored;  // create() reports it
    std::filesystem::remove_all(partial, ignored);
    KVHOST_TRY(files_.create_directories(partial));
    KVHOST_TRY_ASSIGN(const auto file, files_.create(partial + "/SET"));
    KVHOST_TRY(file->append(backup::encode_listing(set)));
    KVHOST_TRY(file->sync());
    KVHOST_TRY(file->close());
    KVHOST_TRY(files_.sync_directory(partial));
    KVHOST_TRY(files_.rename(partial, path_of(set.name)));
    return files_.sync_directory(root_);
  }

  Result<engine::VerifyReport> verify(const std::string& name, const Check& check) override {
    auto report = engine::verify_backup(files_, path_of(name));
    if (check && report && report->is_whole()) KVHOST_TRY(check(path_of(name)));
    return report;
  }

  Result<backup::Listing> restore(const std::string& name, const std::string& data_dir,
                                  const engine::RestoreStep& step, uint64_t jump) override {
    KVHOST_TRY_ASSIGN(const auto info,
                      engine::restore_backup(files_, path_of(name), data_dir, step, jump));
    return listing_of(info, path_of(name));
  }

  Result<backup::FileSizes> history_files() override {
    return backup::local_files_below(path_of(backup::kHistoryFolder));
  }
  Result<std::string> fetch(std::span<const engine::ArchivedFile> upcoming) override {
    return upcoming.front().path;
  }

  Result<backup::Removal> remove(const std::vector<std::string>& names) override {
    for (const std::string& name : names) KVHOST_TRY(withdraw(name));
    return backup::Removal{};
  }

  Status withdraw(const std::string& name) override {
    KVHOST_TRY(check_is_not_remote(name));
    KVHOST_TRY_ASSIGN(const bool is_backup, files_.exists(path_of(name) + "/BACKUP"));
    if (!is_backup && !has(name, "SET")) return {};
    return backup::with_file_errors([&] {
      // A crash must not leave half a backup under the name of a complete one.
      std::filesystem::remove_all(unfinished(name));
      std::filesystem::rename(path_of(name), unfinished(name));
      std::filesystem::remove_all(unfinished(name));
      return Status();
    });
  }

 private:
  std::string unfinished(const std::string& name) const {
    return path_of("." + name + ".unfinished");
  }
  bool has(const std::string& name, const char* file) const {
    return files_.exists(path_of(name) + "/" + file).value_or(false);
  }
  Status check_is_not_remote(const std::string& name) const {
    std::string first_line;
    std::ifstream in(path_of(name) + "/BACKUP");
    if (!std::getline(in, first_line) || !first_line.starts_with(backup::kListMagic)) return {};
    return {StatusCode::INVALID_ARGUMENT, path_of(name) + " has the layout of a remote; use " +
                                              shell_word(":local:" + path_of(name))};
  }
  Result<backup::Listing> read_set(const std::string& name) const {
    const std::string path = path_of(name) + "/SET";
    const Result<std::string> text = read_file(path, uint64_t{1} << 20);
    if (!text) return Status(StatusCode::IO_ERROR, text.error().message());
    return backup::decode_listing(*text, path);
  }

  engine::FileSystem& files_ = engine::posix_file_system();
  const std::string root_;
};

}  // namespace

std::unique_ptr<BackupPlace> make_folder_place(std::string root) {
  return std::make_unique<FolderPlace>(std::move(root));
}

engine::BackupInfo info_of(const backup::Listing& listing) {
  engine::BackupInfo info{listing.name, listing.created_at_ms, listing.last_sequence, {}};
  for (const backup::ListedFile& file : listing.files) {
    info.files.push_back({file.name, file.bytes, file.checksum});
  }
  return info;
}

backup::Listing listing_of(const engine::BackupInfo& info, const std::string& directory) {
  backup::Listing listing;
  listing.name = info.name;
  listing.created_at_ms = info.created_at_ms;
  listing.last_sequence = info.last_sequence;
  std::set<engine::KeyId> keys;
  for (const engine::BackupFile& file : info.files) {
    listing.files.push_back({file.name, file.bytes, file.checksum});
    const auto header =
        engine::read_file_header(engine::posix_file_system(), directory + "/" + file.name)
            .value_or(std::optional<engine::FileHeader>());
    if (header) keys.insert(header->key);
  }
  if (keys != std::set{engine::kPlaintext}) {
    for (const engine::KeyId key : keys) listing.keys.push_back(engine::key_id_text(key));
  }
  // `backup verify` reports a header or a MANIFEST that cannot be read.
  const auto identity = engine::stored_identity(engine::posix_file_system(), directory);
  if (identity && identity->id != 0) {
    listing.database = engine::identity_text(identity->id);
    listing.incarnation = engine::identity_text(identity->incarnation());
  }
  return listing;
}

Status check_identities_are_known(const BackupPlace& place, const Listings& backups,
                                  uint64_t least_version) {
  // Names usually sort by time, and the newest backup has the most useful key.
  for (auto entry = backups.rbegin(); entry != backups.rend(); ++entry) {
    const Result<backup::Listing>& listing = entry->second;
    if (!listing || !listing->database.empty() || listing->last_sequence < least_version) continue;
    KVHOST_TRY(check_listed_keys(*listing, place.path_of(entry->first)));
  }
  return {};
}

}  // namespace kvhost::kvctl
