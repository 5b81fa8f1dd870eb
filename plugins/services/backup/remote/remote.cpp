#include "remote/remote.hpp"

#include <sstream>

#include "kvhost/assert.hpp"
#include "kvhost/read_file.hpp"
#include "remote/scratch.hpp"

namespace kvhost::backup {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kMaxListBytes = uint64_t{64} << 20;
// A supplier that copies needs this much temporary space, and one file more.
constexpr uint64_t kBatchBytes = uint64_t{512} << 20;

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
    contents.folder =
        rclone_
            .run("read " + root_.text, {"copy", "--max-depth=2", "--include=/*/BACKUP",
                                        std::string("--include=/") + kMarkerPrefix + "*",
                                        root_.for_rclone(), copy.path()})
            .status();
    // rclone also reports a folder that vanished while it copied others.
    if (!contents.folder &&
        (contents.folder.reason() != kNoSuchFolder || !fs::is_empty(copy.path()))) {
      return contents.folder;
    }
    for (const fs::directory_entry& entry : fs::directory_iterator(copy.path())) {
      const std::string name = entry.path().filename();
      if (name.starts_with(kMarkerPrefix)) contents.markers.insert(name);
      if (!is_plain_name(name) || !fs::exists(entry.path() / "BACKUP")) continue;
      const Result<std::string> text = read_file(entry.path() / "BACKUP", kMaxListBytes);
      contents.backups.emplace(
          name, text ? decode_listing(*text, (root_ / name / "BACKUP").text) : text.error());
    }
    return contents;
  });
}

Status Remote::put(const std::string& name, const std::string& text) const {
  return with_file_errors([&]() -> Status {
    const Scratch folder(scratch_);
    const RemotePath path = root_ / name;
    KVHOST_TRY(rclone_
                   .run("write " + path.text, {"copyto", "--ignore-times",
                                               folder.write("object", text), path.for_rclone()})
                   .status());
    KVHOST_TRY_ASSIGN(const std::string found,
                      rclone_.run("read " + path.text, {"cat", path.for_rclone()}));
    if (found == text) return {};
    return {StatusCode::IO_ERROR, path.text + " was uploaded, but the remote does not return it"};
  });
}

Result<std::map<std::string, uint64_t>> Remote::objects_in(const std::string& pool) const {
  const RemotePath path = root_ / pool_path(pool);
  const Result<std::string> listed =
      rclone_.run("list " + path.text,
                  {"lsf", "--files-only", "--format=sp", "--separator= ", path.for_rclone()});
  if (!listed && listed.error().reason() != kNoSuchFolder) return listed.error();
  std::map<std::string, uint64_t> sizes;
  std::istringstream lines(listed.value_or(""));
  uint64_t bytes = 0;
  for (std::string name; lines >> bytes && std::getline(lines.ignore(), name);) sizes[name] = bytes;
  return sizes;
}

// rclone is offered every file. It skips those that the pool has with the same size and, where the
// remote knows one, the same hash. So an object that was cut off or overwritten is replaced.
Status Remote::upload_files(const Listing& listing, const FileSupplier& supply) const {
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
                        {"copy", "--checksum", "--copy-links", batch.path(), pool.for_rclone()})
                   .status());
  }
  return {};
}

Result<uint64_t> Remote::upload(const Listing& listing, const FileSupplier& supply) const {
  KVHOST_ASSERT(is_plain_name(listing.name) && is_plain_name(listing.pool),
                "a name could lead out of the remote's folder");
  KVHOST_TRY_ASSIGN(auto before, objects_in(listing.pool));
  KVHOST_TRY(with_file_errors([&] { return upload_files(listing, supply); }));
  // rclone's exit code is 0 even if it has skipped a file.
  KVHOST_TRY_ASSIGN(const auto after, objects_in(listing.pool));
  uint64_t new_bytes = 0;
  for (const ListedFile& file : listing.files) {
    const auto found = after.find(file.object());
    if (found == after.end() || found->second != file.bytes) {
      return Status(StatusCode::IO_ERROR, (root_ / object_path(listing, file)).text +
                                              " is missing or incomplete after its upload");
    }
    if (std::exchange(before[file.object()], file.bytes) != file.bytes) new_bytes += file.bytes;
  }
  KVHOST_TRY(put(listing.name + "/BACKUP", encode_listing(listing)));
  return new_bytes;
}

Result<std::vector<BadObject>> Remote::download(const Listing& listing,
                                                const std::string& directory) const {
  return with_file_errors([&]() -> Result<std::vector<BadObject>> {
    const Scratch copy(directory);
    KVHOST_TRY(rclone_
                   .run("download " + (root_ / listing.name).text,
                        {"copy", "--no-traverse", "--files-from-raw",
                         copy.write("wanted", lines_of(object_paths(listing))), root_.for_rclone(),
                         copy.path()})
                   .status());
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
        bad.push_back({(root_ / object).text,
                       "the object that holds " + file.name +
                           (fs::exists(from) ? " has a wrong size or checksum" : " is missing")});
      }
    }
    return bad;
  });
}

Status Remote::remove_objects(const std::set<std::string>& paths) const {
  if (paths.empty()) return {};
  return with_file_errors([&] {
    const Scratch folder(scratch_);
    return rclone_
        .run("remove files from " + root_.text,
             {"delete", "--no-traverse", "--files-from-raw",
              folder.write("unwanted", lines_of(paths)), root_.for_rclone()})
        .status();
  });
}

Status Remote::remove_unlisted(std::set<std::string> paths, const RemoteContents& contents) const {
  for (const auto& entry : contents.backups) {
    if (!entry.second) continue;
    for (const std::string& path : object_paths(*entry.second)) paths.erase(path);
  }
  for (const auto& [name, listing] : contents.backups) {
    // A copy of a local backup has its own files.
    if (paths.empty() || listing || listing.error().code() == StatusCode::INVALID_ARGUMENT)
      continue;
    return listing.error().with_context(
        "cannot know which files are unused until `kvctl backup remove " + (root_ / name).text +
        "` has run");
  }
  return remove_objects(paths);
}

Status Remote::remove(const std::vector<std::string>& names) const {
  if (names.empty()) return {};
  KVHOST_TRY_ASSIGN(const RemoteContents before, read());
  std::set<std::string> lists;
  std::set<std::string> files;
  for (const std::string& name : names) {
    const auto found = before.backups.find(name);
    if (found == before.backups.end()) continue;
    lists.insert(name + "/BACKUP");
    if (found->second) files.merge(object_paths(*found->second));
  }
  KVHOST_TRY(remove_objects(lists));
  KVHOST_TRY_ASSIGN(const RemoteContents after, read());
  KVHOST_TRY(after.folder);
  for (const std::string& name : names) {
    if (after.backups.contains(name)) {
      return {StatusCode::IO_ERROR, (root_ / name).text + " is still there after its removal"};
    }
    // Only some remotes have folders, and an empty one does no harm.
    static_cast<void>(rclone_.run("remove a folder", {"rmdir", (root_ / name).for_rclone()}));
  }
  return remove_unlisted(std::move(files), after);
}

Status Remote::sweep(const Listing& next) const {
  KVHOST_TRY_ASSIGN(const auto objects, objects_in(next.pool));
  std::set<std::string> paths;
  for (const auto& object : objects) paths.insert(pool_path(next.pool) + "/" + object.first);
  for (const std::string& path : object_paths(next)) paths.erase(path);
  if (paths.empty()) return {};
  KVHOST_TRY_ASSIGN(const RemoteContents contents, read());
  KVHOST_TRY(contents.folder);
  return remove_unlisted(std::move(paths), contents);
}

}  // namespace kvhost::backup
