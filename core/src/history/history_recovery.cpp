#include "history/history_recovery.hpp"

#include <algorithm>
#include <tuple>

#include "history/history_page.hpp"
#include "history/history_reader.hpp"
#include "history/history_writer.hpp"

namespace kvhost::engine {
namespace {

constexpr std::string_view kRewrittenName = "rewritten.tmp";

// Copies the intact batches of `source` up to `last_write` into a new closed file. It does not
// truncate the source, because a backup may have linked it.
Result<HistoryFile> rewrite(FileSystem& files, const std::string& directory,
                            const std::string& source, uint64_t last_write) {
  KVHOST_TRY_ASSIGN(HistoryReader reader, HistoryReader::open(files, source));
  const std::string path = directory + "/" + std::string(kRewrittenName);
  KVHOST_TRY_ASSIGN(HistoryWriter writer,
                    HistoryWriter::create(files, path, reader.head(), reader.key()));
  HistoryFile file = reader.head().file;
  while (!reader.is_at_end() && reader.position().after < last_write) {
    const Result<std::string_view> page = reader.next_page();
    if (!page) break;
    std::size_t kept = 0;
    for (std::string_view rest = *page;
         !rest.empty() && last_sequence_of(take_batch(rest)) <= last_write;) {
      kept = page->size() - rest.size();
    }
    if (kept == 0) break;
    KVHOST_TRY(writer.add(page->substr(0, kept)));
    extend_by_page(file, page->substr(0, kept));
  }
  KVHOST_TRY(writer.sync());
  KVHOST_TRY(writer.close());
  file.bytes = writer.bytes();
  KVHOST_TRY(files.rename(path, directory + "/" + file.name()));
  KVHOST_TRY(files.sync_directory(directory));
  return file;
}

// The node must start on a full or failing disk, for which it accepts a gap. A newer release can
// still read its own file, and so can a node that has the file's key.
Status unless_intact(const Status& rewritten) {
  if (rewritten.code() == StatusCode::ENCRYPTION_KEY_MISSING) return rewritten;
  if (rewritten.code() != StatusCode::FORMAT_UNSUPPORTED) return {};
  return rewritten.with_message(
      rewritten.message() + "; upgrade kvhost, or move that file aside to do without its history");
}

// A crash during a rewrite can leave two files that begin at the same place.
bool begins_like(const HistoryFile& one, const HistoryFile& other) {
  return one.after == other.after && one.start == other.start;
}

}  // namespace

Result<std::vector<HistoryFile>> recover_history(FileSystem& files, const std::string& directory,
                                                 const DatabaseIdentity& identity, uint64_t floor) {
  std::vector<HistoryFile> found;
  KVHOST_TRY_ASSIGN(const bool is_there, files.exists(directory));
  if (!is_there) return found;
  const std::string open_path = directory + "/" + std::string(kOpenHistoryName);
  KVHOST_TRY(unless_intact(rewrite(files, directory, open_path, UINT64_MAX).status()));

  KVHOST_TRY_ASSIGN(const auto names, files.list(directory));
  const std::string prefix = directory + "/";
  for (const std::string& name : names) {
    std::optional<HistoryFile> file = HistoryFile::parse(name);
    if (file && file->after >= floor &&
        std::ranges::count(identity.incarnations, file->incarnation) != 0) {
      KVHOST_TRY_ASSIGN(file->bytes, files.file_size(prefix + name));
      found.push_back(*file);
    } else if (file || name == kOpenHistoryName || name == kRewrittenName) {
      KVHOST_TRY(files.remove(prefix + name));
    }
  }
  std::ranges::sort(found, {}, [](const HistoryFile& file) {
    return std::tuple(file.start, file.after, file.last, file.last_ms);
  });
  std::vector<HistoryFile> closed;
  for (const HistoryFile& file : found) {
    if (!closed.empty() && begins_like(closed.back(), file)) {
      KVHOST_TRY(files.remove(prefix + closed.back().name()));
      closed.pop_back();
    }
    closed.push_back(file);
  }
  KVHOST_TRY(files.sync_directory(directory));
  return closed;
}

Status cut_history(FileSystem& files, const std::string& directory,
                   std::vector<HistoryFile>& closed, uint64_t last_write, uint64_t version) {
  const auto is_lost = [&](const HistoryFile& file) {
    return file.last > last_write || file.start > version;
  };
  if (closed.empty() || !is_lost(closed.back())) return {};
  while (!closed.empty() && is_lost(closed.back())) {
    const HistoryFile file = closed.back();
    closed.pop_back();
    const std::string path = directory + "/" + file.name();
    if (file.after <= last_write && file.start <= version) {
      const auto kept = rewrite(files, directory, path, last_write);
      KVHOST_TRY(unless_intact(kept.status()));
      if (kept) closed.push_back(*kept);
    }
    KVHOST_TRY(files.remove(path));
  }
  return files.sync_directory(directory);
}

}  // namespace kvhost::engine
