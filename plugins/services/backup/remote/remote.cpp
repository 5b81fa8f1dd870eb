#include "remote/remote.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <cstdlib>
#include <optional>
#include <random>
#include <sstream>

#include "kvhost/assert.hpp"
#include "kvhost/read_file.hpp"
#include "kvhost/shell_text.hpp"
#include "remote/scratch.hpp"

namespace kvhost::backup {
namespace {

namespace fs = std::filesystem;

// A supplier that copies needs this much temporary space, and one file more.
constexpr uint64_t kBatchBytes = uint64_t{512} << 20;
// An older claim on a name is that of a process that was killed.
constexpr uint64_t kClaimSeconds = 3600;
constexpr std::string_view kClaimPrefix = "claim-";

std::vector<std::string> with_lists_and_markers(std::vector<std::string> arguments) {
  arguments.insert(arguments.end(), {"--max-depth=2", "--include=/*/BACKUP",
                                     std::string("--include=/") + kMarkerPrefix + "*"});
  return arguments;
}

// Such a backup has its own files.
bool is_copy_of_local_backup(const Result<Listing>& listing) {
  return !listing && listing.error().code() == StatusCode::INVALID_ARGUMENT;
}

std::string pool_path(const std::string& pool) { return ".files/" + pool; }

std::string object_path(const Listing& listing, const ListedFile& file) {
  return pool_path(listing.pool) + "/" + file.object();
}

std::set<std::string> object_paths(const Listing& listing) {
  std::set<std::string> paths;
  for (const ListedFile& file : listing.files) paths.insert(object_path(listing, file));
  return paths;
}

std::string lines_of(const std::set<std::string>& paths) {
  std::string text;
  for (const std::string& path : paths) text.append(path).push_back('\n');
  return text;
}

}  // namespace

std::string random_suffix() {
  return checksum_text(std::to_string(std::random_device()())).substr(0, 8);
}

FileSupplier files_in(const std::string& directory) {
  return [directory](const ListedFile& file, const std::string& path) {
    fs::create_symlink(fs::absolute(directory) / file.name, path);
    return Status();
  };
}

Result<RemoteContents> Remote::read() const {
  return with_file_errors([&]() -> Result<RemoteContents> {
    const Scratch copy(scratch_);
    RemoteContents contents;
    const Status copied =
        rclone_
            .run("read " + root_.text,
                 with_lists_and_markers({"copy", root_.for_rclone(), copy.path()}))
            .status();
    // rclone also reports a folder that vanished while it copied others.
    if (copied.reason() == kNoSuchFolder && fs::is_empty(copy.path())) {
      contents.folder = copied;
      return contents;
    }
    for (const fs::directory_entry& entry : fs::directory_iterator(copy.path())) {
      const std::string name = entry.path().filename();
      if (name.starts_with(kMarkerPrefix)) contents.markers.insert(name);
      if (!is_plain_name(name) || !fs::exists(entry.path() / "BACKUP")) continue;
      const Result<std::string> text = read_file(entry.path() / "BACKUP", kMaxListBytes);
      contents.backups.emplace(
          name, text ? decode_listing(*text, (root_ / name / "BACKUP").text) : text.error());
    }
    if (!copied) KVHOST_TRY(read_one_by_one(contents, copied));
    return contents;
  });
}

Status Remote::read_one_by_one(RemoteContents& contents, const Status& failure) const {
  if (failure.code() == StatusCode::CANCELLED) return failure;
  const auto objects = objects_in("", with_lists_and_markers({"--recursive"}));
  if (!objects || objects->empty()) return failure;
  for (const auto& object : *objects) {
    const std::string name = object.first.substr(0, object.first.find('/'));
    if (name.starts_with(kMarkerPrefix)) contents.markers.insert(name);
    if (!is_plain_name(name) || contents.backups.contains(name)) continue;
    const RemotePath path = root_ / object.first;
    const Result<std::string> text = rclone_.run("read " + path.text, {"cat", path.for_rclone()});
    if (!text && text.error().code() == StatusCode::CANCELLED) return text.error();
    contents.backups.emplace(name, text ? decode_listing(*text, path.text) : text.error());
  }
  return {};
}

Result<boost::json::value> Remote::features() const {
  KVHOST_TRY_ASSIGN(
      const std::string text,
      rclone_.run("examine " + root_.text, {"backend", "features", root_.for_rclone()}));
  boost::system::error_code ignored;
  return boost::json::parse(text, ignored);
}

// Only a missing bucket makes an object store report a missing folder.
Status Remote::check_is_writable(const RemoteContents& contents) const {
  if (contents.folder.is_ok()) return {};
  KVHOST_TRY_ASSIGN(const boost::json::value facts, features());
  boost::system::error_code ignored;  // the member is then missing
  const auto* const has_buckets = facts.find_pointer("/Features/BucketBased", ignored);
  if (has_buckets != nullptr && *has_buckets == false) return {};
  return {StatusCode::IO_ERROR, root_.text + ": the bucket does not exist, so create it first"};
}

Status Remote::put(const std::string& name, const std::string& text) const {
  return with_file_errors([&]() -> Status {
    const Scratch folder(scratch_);
    const RemotePath path = root_ / name;
    KVHOST_TRY(rclone_
                   .run("write " + path.text, {"copyto", "--no-check-dest",
                                               folder.write("object", text), path.for_rclone()})
                   .status());
    KVHOST_TRY_ASSIGN(const std::string found,
                      rclone_.run("read " + path.text, {"cat", path.for_rclone()}));
    if (found == text) return {};
    return {StatusCode::IO_ERROR, path.text + " was uploaded, but the remote does not return it"};
  });
}

// Object stores have no lock in common. Each writer puts a claim and then looks for others, so at
// least the later one sees the earlier one's claim or list.
Status Remote::publish(const Listing& listing) const {
  const std::string claim =
      std::string(kClaimPrefix) + std::to_string(now_ms_() / 1000) + "-" + random_suffix();
  const RemotePath path = root_ / listing.name / claim;
  Status published = with_file_errors([&]() -> Status {
    const Scratch folder(scratch_);
    KVHOST_TRY(rclone_
                   .run("write " + path.text, {"copyto", "--no-check-dest",
                                               folder.write("claim", claim), path.for_rclone()})
                   .status());
    KVHOST_TRY(check_is_only_claim(listing.name, claim));
    return put(listing.name + "/BACKUP", encode_listing(listing));
  });
  // A claim that stays expires.
  static_cast<void>(rclone_.run("remove " + path.text, {"deletefile", path.for_rclone()}));
  return published;
}

Status Remote::check_is_only_claim(const std::string& name, const std::string& claim) const {
  KVHOST_TRY_ASSIGN(const auto objects, objects_in(name));
  const std::string path = (root_ / name).text;
  if (objects.contains("BACKUP")) {
    return {StatusCode::CONFLICT, path + " already exists; choose another name"};
  }
  for (const auto& object : objects) {
    if (object.first == claim || !object.first.starts_with(kClaimPrefix)) continue;
    const uint64_t made = std::strtoull(&object.first[kClaimPrefix.size()], nullptr, 10);
    if (made < now_ms_() / 1000 - kClaimSeconds) continue;
    return {StatusCode::CONFLICT, "another backup is being written to " + path +
                                      "; choose another name, or wait an hour if it was killed"};
  }
  return {};
}

Result<std::set<std::string>> Remote::paths_in(const std::string& folder) const {
  KVHOST_TRY_ASSIGN(const auto objects, objects_in(folder, {"--recursive"}));
  std::set<std::string> paths;
  for (const auto& object : objects) paths.insert(folder + "/" + object.first);
  return paths;
}

Result<std::map<std::string, uint64_t>> Remote::objects_in(const std::string& folder,
                                                           std::vector<std::string> flags) const {
  const RemotePath path = root_ / folder;
  flags.insert(flags.begin(),
               {"lsf", "--files-only", "--format=sp", "--separator= ", path.for_rclone()});
  const Result<std::string> listed = rclone_.run("list " + path.text, std::move(flags));
  if (!listed && listed.error().reason() != kNoSuchFolder) return listed.error();
  std::map<std::string, uint64_t> sizes;
  std::istringstream lines(listed.value_or(""));
  uint64_t bytes = 0;
  for (std::string name; lines >> bytes && std::getline(lines.ignore(), name);) sizes[name] = bytes;
  return sizes;
}

// rclone is offered every file. With --checksum, it skips those that the pool has with the same
// size and, where the remote knows one, the same hash. With --ignore-times, it skips none.
Status Remote::upload_files(const Listing& listing, const FileSupplier& supply,
                            const char* comparison) const {
  const RemotePath pool = root_ / pool_path(listing.pool);
  std::set<std::string> supplied;
  for (auto file = listing.files.begin(); file != listing.files.end();) {
    const Scratch batch(scratch_);
    for (uint64_t bytes = 0; file != listing.files.end() && bytes < kBatchBytes; ++file) {
      if (!supplied.insert(file->object()).second) continue;
      const std::string path = batch.path() + "/" + file->object();
      KVHOST_TRY(supply(*file, path));
      if (fs::is_symlink(path)) continue;
      bytes += file->bytes;
      if (has_listed_content(path, *file)) continue;
      return {StatusCode::CORRUPTION, "the copy of " + file->name + " has a wrong checksum"};
    }
    KVHOST_TRY(rclone_
                   .run("upload to " + root_.text,
                        {"copy", comparison, "--copy-links", batch.path(), pool.for_rclone()})
                   .status());
  }
  return {};
}

Status Remote::overwrite(const std::string& pool, const ListedFile& file,
                         const FileSupplier& supply) const {
  Listing one;
  one.pool = pool;
  one.files = {file};
  return with_file_errors([&] { return upload_files(one, supply, "--ignore-times"); });
}

Status Remote::replace(const std::string& pool, const ListedFile& file,
                       const FileSupplier& supply) const {
  KVHOST_TRY(overwrite(pool, file, supply));
  return check(pool, file);
}

// rclone has the same exit code for a failed decryption as for a failed transfer. The former
// repeats at the same offset, although the encrypted bytes can be read in between.
Status Remote::check(const std::string& pool, const ListedFile& file) const {
  const RemotePath path = root_ / pool_path(pool) / file.object();
  const std::string action = "read " + path.text;
  std::optional<uint64_t> failed_at;
  while (true) {
    ContentCheck content;
    Status fetched = rclone_
                         .run(action, {"cat", path.for_rclone()},
                              [&](std::string_view piece) { content.add(piece); })
                         .status();
    if (fetched && content.matches(file)) return {};
    KVHOST_TRY_ASSIGN(const auto sizes, objects_in(pool_path(pool)));
    const auto size = sizes.find(file.object());
    if (size == sizes.end()) return {StatusCode::CORRUPTION, path.text + " is missing"};
    if (size->second != file.bytes || (fetched && content.bytes() == file.bytes)) {
      return {StatusCode::CORRUPTION, path.text + " has a wrong size or checksum"};
    }
    if (fetched) return {StatusCode::IO_ERROR, "cannot " + action + ": the transfer is incomplete"};
    if (failed_at == content.bytes())
      return {StatusCode::CORRUPTION, path.text + " cannot be decrypted"};
    if (failed_at) return fetched;
    failed_at = content.bytes();
    uint64_t raw_bytes = 0;
    const auto raw = rclone_.run(action, {"cat", "--crypt-no-data-encryption", path.for_rclone()},
                                 [&](std::string_view piece) { raw_bytes += piece.size(); });
    KVHOST_TRY(raw.status());
    // Encryption adds a header, so this object is not encrypted.
    if (raw_bytes <= file.bytes) return fetched;
  }
}

// A bucket archives its oldest objects, and each failed read is slow. So the newest objects come
// first, and the first one that cannot be read ends the search.
Remote::HiddenCorruption Remote::hidden_corruption(const Listing& next) const {
  HiddenCorruption found;
  const auto search = [&]() -> Status {
    KVHOST_TRY_ASSIGN(const auto stored, objects_in(pool_path(next.pool)));
    std::vector<ListedFile> shared = next.files;
    std::erase_if(shared, [&](const ListedFile& file) { return !stored.contains(file.object()); });
    if (shared.empty()) return {};
    KVHOST_TRY_ASSIGN(const boost::json::value facts, features());
    boost::system::error_code ignored;  // the member is then missing
    if (facts.find_pointer("/Hashes/0", ignored) != nullptr) return {};
    std::ranges::sort(shared, std::greater<>(), &ListedFile::name);
    for (const ListedFile& file : shared) {
      const Status checked = check(next.pool, file);
      if (checked.code() != StatusCode::CORRUPTION) KVHOST_TRY(checked);
      if (!checked) found.suspects.insert(content_id(next.pool, file));
    }
    return {};
  };
  found.failure = search();
  return found;
}

Result<uint64_t> Remote::upload(const Listing& listing, const FileSupplier& supply,
                                const std::set<std::string>& suspects) const {
  KVHOST_ASSERT(is_plain_name(listing.name) && is_plain_name(listing.pool),
                "a name could lead out of the remote's folder");
  KVHOST_TRY_ASSIGN(auto before, objects_in(pool_path(listing.pool)));
  for (const ListedFile& file : listing.files) {
    if (!suspects.contains(content_id(listing.pool, file))) continue;
    KVHOST_TRY(overwrite(listing.pool, file, supply));
    // Like any other new object, this one may be impossible to read back.
    if (Status read = check(listing.pool, file); read.code() == StatusCode::CORRUPTION) return read;
    before.erase(file.object());
  }
  KVHOST_TRY(with_file_errors([&] { return upload_files(listing, supply, "--checksum"); }));
  // rclone's exit code is 0 even if it has skipped a file.
  KVHOST_TRY_ASSIGN(const auto after, objects_in(pool_path(listing.pool)));
  uint64_t new_bytes = 0;
  for (const ListedFile& file : listing.files) {
    const auto found = after.find(file.object());
    if (found == after.end() || found->second != file.bytes) {
      return Status(StatusCode::IO_ERROR, (root_ / object_path(listing, file)).text +
                                              " is missing or incomplete after its upload");
    }
    if (std::exchange(before[file.object()], file.bytes) != file.bytes) new_bytes += file.bytes;
  }
  KVHOST_TRY(publish(listing));
  return new_bytes;
}

// The download may have failed for a local reason, such as a full disk, or because the remote was
// away. Neither says anything about the object.
Result<std::string> Remote::problem_of(const std::string& object, const Status& failure) const {
  if (failure.is_ok()) return std::string("is missing");
  const RemotePath path = root_ / object;
  const Status fetched = rclone_.run("read it", {"cat", "--discard", path.for_rclone()}).status();
  const auto objects = objects_in(fs::path(object).parent_path());
  if (objects && !objects->contains(fs::path(object).filename())) return std::string("is missing");
  if (!objects || fetched.is_ok()) return failure;
  return "is corrupt or inaccessible: " + fetched.message();
}

Result<std::vector<BadObject>> Remote::download(const Listing& listing,
                                                const std::string& directory) const {
  return with_file_errors([&]() -> Result<std::vector<BadObject>> {
    const Scratch copy(directory);
    // With --no-traverse, one forbidden object would keep rclone from copying the others.
    const Status copied =
        rclone_
            .run("download " + (root_ / listing.name).text,
                 {"copy", "--files-from-raw", copy.write("wanted", lines_of(object_paths(listing))),
                  root_.for_rclone(), copy.path()})
            .status();
    std::vector<BadObject> bad;
    std::map<std::string, fs::path> moved;
    for (const ListedFile& file : listing.files) {
      const std::string object = object_path(listing, file);
      const fs::path from = fs::path(copy.path()) / object;
      const fs::path to = fs::path(directory) / file.name;
      fs::create_directories(to.parent_path());
      if (moved.contains(object)) {
        fs::copy_file(moved[object], to);
      } else if (has_listed_content(from, file)) {
        fs::rename(from, moved[object] = to);
      } else {
        Result<std::string> problem = std::string("has a wrong size or checksum");
        if (!fs::exists(from)) problem = problem_of(object, copied);
        KVHOST_TRY(problem.status());
        bad.push_back(
            {(root_ / object).text, "the object that holds " + file.name + " " + *problem});
      }
    }
    return bad;
  });
}

Status Remote::upload_directory(const std::string& directory, const std::string& folder) const {
  KVHOST_TRY_ASSIGN(const FileSizes files, local_files_below(directory));
  const RemotePath path = root_ / folder;
  KVHOST_TRY(rclone_
                 .run("upload to " + path.text,
                      {"copy", "--no-check-dest", "--no-traverse", directory, path.for_rclone()})
                 .status());
  KVHOST_TRY_ASSIGN(const FileSizes found, objects_in(folder));
  for (const auto& [name, bytes] : files) {
    if (found.contains(name) && found.at(name) == bytes) continue;
    return {StatusCode::IO_ERROR,
            (path / name).text + " is missing or incomplete after its upload"};
  }
  return {};
}

Status Remote::download_objects(const std::set<std::string>& paths,
                                const std::string& directory) const {
  return with_file_errors([&] {
    const Scratch folder(scratch_);
    return rclone_
        .run("download files from " + root_.text,
             {"copy", "--files-from-raw", folder.write("wanted", lines_of(paths)),
              root_.for_rclone(), directory})
        .status();
  });
}

Status Remote::remove_objects(const std::set<std::string>& paths) const {
  if (paths.empty()) return {};
  return with_file_errors([&] {
    const Scratch folder(scratch_);
    return rclone_
        .run("remove files from " + root_.text,
             {"delete", "--files-from-raw", folder.write("unwanted", lines_of(paths)),
              root_.for_rclone()})
        .status();
  });
}

Status Remote::remove_unlisted(std::set<std::string> paths, const RemoteContents& contents) const {
  for (const auto& entry : contents.backups) {
    if (!entry.second) continue;
    for (const std::string& path : object_paths(*entry.second)) paths.erase(path);
  }
  for (const auto& [name, listing] : contents.backups) {
    if (paths.empty() || listing || is_copy_of_local_backup(listing)) continue;
    return listing.error().with_context(
        "cannot know which files are unused until `kvctl backup remove " +
        shell_word((root_ / name).text) + "` has run");
  }
  return remove_objects(paths);
}

// Besides the listed files, this takes those that earlier removals and uploads have left. A pool
// that a service still uses is that service's to sweep.
Status Remote::remove_files_of(const std::vector<Result<Listing>>& removed,
                               const RemoteContents& rest) const {
  std::set<std::string> paths;
  std::set<std::string> pools;
  bool has_unknown_files = false;
  for (const Result<Listing>& listing : removed) {
    has_unknown_files = has_unknown_files || !listing;
    if (!listing || listing->files.empty()) continue;
    paths.merge(object_paths(*listing));
    // All databases without an id share one pool.
    if (listing->database.empty()) continue;
    const bool is_in_use = std::ranges::any_of(rest.backups, [&](const auto& other) {
      return other.second && other.second->pool == listing->pool;
    });
    if (!is_in_use || listing->pool.starts_with(kManualPoolPrefix)) pools.insert(listing->pool);
  }
  for (const std::string& pool : pools) {
    KVHOST_TRY_ASSIGN(auto found, paths_in(pool_path(pool)));
    paths.merge(found);
  }
  if (has_unknown_files) {
    KVHOST_TRY_ASSIGN(auto found, paths_in(".files"));
    std::erase_if(found, [](const std::string& path) {
      return !path.starts_with(pool_path(kManualPoolPrefix));
    });
    paths.merge(found);
  }
  return remove_unlisted(std::move(paths), rest);
}

Result<Removal> Remote::remove(const std::vector<std::string>& names) const {
  if (names.empty()) return Removal{};
  KVHOST_TRY_ASSIGN(const RemoteContents before, read());
  std::set<std::string> lists;
  std::vector<Result<Listing>> removed;
  for (const std::string& name : names) {
    const auto found = before.backups.find(name);
    if (found == before.backups.end()) continue;
    if (is_copy_of_local_backup(found->second)) {
      const RemotePath folder = root_ / name;
      KVHOST_TRY(rclone_.run("remove " + folder.text, {"purge", folder.for_rclone()}).status());
      continue;
    }
    lists.insert(name + "/BACKUP");
    removed.push_back(found->second);
  }
  KVHOST_TRY(remove_objects(lists));
  KVHOST_TRY_ASSIGN(const RemoteContents after, read());
  KVHOST_TRY(after.folder);
  for (const std::string& name : names) {
    if (after.backups.contains(name)) {
      return Status(StatusCode::IO_ERROR,
                    (root_ / name).text + " is still there after its removal");
    }
    // Only some remotes have folders, and an empty one does no harm.
    static_cast<void>(rclone_.run("remove a folder", {"rmdir", (root_ / name).for_rclone()}));
  }
  return Removal{remove_files_of(removed, after)};
}

Status Remote::sweep(const Listing& next) const {
  KVHOST_TRY_ASSIGN(std::set<std::string> paths, paths_in(pool_path(next.pool)));
  for (const std::string& path : object_paths(next)) paths.erase(path);
  if (paths.empty()) return {};
  KVHOST_TRY_ASSIGN(const RemoteContents contents, read());
  KVHOST_TRY(contents.folder);
  return remove_unlisted(std::move(paths), contents);
}

}  // namespace kvhost::backup
