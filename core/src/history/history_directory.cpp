#include "history/history_directory.hpp"

#include <algorithm>

#include "file/file_tree.hpp"
#include "history/history_page.hpp"
#include "history/history_recovery.hpp"

namespace kvhost::engine {
namespace {

void add_mark(std::vector<HistoryMark>& marks, const HistoryMark& mark) {
  if (marks.empty() || mark.offset - marks.back().offset >= kHistoryPageBytes / 2) {
    marks.push_back(mark);
  }
}

Result<std::vector<HistoryMark>> read_marks(HistoryReader& reader, const HistoryFile& expected) {
  std::vector<HistoryMark> marks;
  while (!reader.is_at_end()) {
    add_mark(marks, reader.position());
    KVHOST_TRY(reader.next_page().status());
  }
  KVHOST_TRY(reader.check_matches(expected));
  return marks;
}

}  // namespace

std::string HistoryDirectory::open_path() const {
  return path_ + "/" + std::string(kOpenHistoryName);
}

Status HistoryDirectory::recover(const DatabaseIdentity& identity, uint64_t floor,
                                 const HistoryFile& fallback) {
  database_id_ = identity.id;
  KVHOST_TRY_ASSIGN(auto closed, recover_history(files_, path_, identity, floor));
  adopt(std::move(closed), fallback);
  return {};
}

// An empty last file becomes the open one again, so that restarts do not add up files.
void HistoryDirectory::adopt(std::vector<HistoryFile> closed, const HistoryFile& fallback) {
  const HistoryFile next = closed.empty() ? fallback : successor_of(closed.back());
  if (!closed.empty() && closed.back().is_empty() &&
      files_.rename(path_ + "/" + closed.back().name(), open_path()).is_ok()) {
    closed.pop_back();
  }
  chain_.assign(closed, next);
}

Status HistoryDirectory::cut(const HistoryFile& present) {
  if (open_file().last <= present.after && open_file().start <= present.start) return {};
  KVHOST_TRY(close_file());
  replace_open_file(open_file());
  std::vector<HistoryFile> closed = chain_.closed();
  KVHOST_TRY(cut_history(files_, path_, closed, present.after, present.start));
  KVHOST_TRY(files_.sync_directory(path_));
  adopt(std::move(closed), present);
  return {};
}

void HistoryDirectory::begin(const HistoryHead& head, uint64_t now_ms, std::string_view gap_cause) {
  HistoryFile next = head.file;
  const HistoryFile expected = successor_of(open_file());
  if (next.after == expected.after) {
    if (next.start <= expected.start && next.incarnation == expected.incarnation) return;
    next.after_ms = next.last_ms = expected.after_ms;
  } else {
    report_gap(gap_cause);
  }
  // Even an empty file is worth keeping if a reader may be at the version to which it has jumped.
  HistoryFile& file = chain_.open().file;
  const bool is_worth_keeping =
      !file.is_empty() || (file.start != file.after && file.start != next.start);
  if (is_worth_keeping && sync_log_().is_ok()) {
    if (file.is_empty()) file.last_ms = now_ms;
    switch_to(next);
  } else {
    replace_open_file(next);
  }
  database_id_ = head.database_id;
}

void HistoryDirectory::skip_to(uint64_t version, uint64_t time_ms, std::string_view cause) {
  const HistoryFile next = empty_history_file(open_file().incarnation, version, version, time_ms);
  begin({database_id_, next}, time_ms, cause);
}

void HistoryDirectory::abandon_open_file() noexcept {
  writer_.reset();
  chain_.begin(successor_of(open_file()), false);
}

Status HistoryDirectory::create_open_file() {
  if (writer_) return {};
  KVHOST_TRY(files_.create_directories(path_));
  KVHOST_TRY_ASSIGN(writer_,
                    HistoryWriter::create(files_, open_path(), {database_id_, open_file()}, key_));
  chain_.open().file.bytes = writer_->bytes();
  is_name_durable_ = false;
  return {};
}

void HistoryDirectory::add_page(std::string_view page) {
  Status written = create_open_file();
  auto& [file, marks] = chain_.open();
  if (written.is_ok()) {
    add_mark(marks, {file.bytes, file.last, successor_of(file).after_ms});
    written = writer_->add(page);
    file.bytes = writer_->bytes();
  }
  extend_by_page(file, page);
  if (!written.is_ok()) discard(file, written.message());
}

Status HistoryDirectory::sync_open_file() {
  KVHOST_TRY(create_open_file());
  KVHOST_TRY(writer_->sync());
  if (is_name_durable_) return {};
  KVHOST_TRY(files_.sync_directory(path_));
  KVHOST_TRY(files_.sync_directory(parent_directory(path_)));
  is_name_durable_ = true;
  return {};
}

void HistoryDirectory::sync() {
  if (const Status synced = sync_open_file(); !synced) discard(open_file(), synced.message());
}

Status HistoryDirectory::close_file() {
  if (open_file().is_empty()) return {};
  KVHOST_TRY(sync_log_());
  switch_to(successor_of(open_file()));
  return {};
}

Status HistoryDirectory::set_key(KeyId key) {
  if (key == key_) return {};
  KVHOST_TRY(close_file());
  key_ = key;
  // An empty file on the disk has only a head, which may record a jump.
  writer_.reset();
  sync();
  return {};
}

void HistoryDirectory::switch_to(const HistoryFile& next) {
  const std::string closed_path = path_ + "/" + open_file().name();
  const auto close = [&]() -> Status {
    KVHOST_TRY(sync_open_file());
    KVHOST_TRY(writer_->close());
    KVHOST_TRY(files_.rename(open_path(), closed_path));
    return files_.sync_directory(path_);
  };
  if (const Status closed = close(); !closed) {
    if (!open_file().is_empty()) report_gap(closed.message());
    static_cast<void>(files_.remove(closed_path));
    return replace_open_file(next);
  }
  writer_.reset();
  is_in_gap_ = is_in_gap_ && next.after != open_file().last;
  chain_.begin(next, true);
}

void HistoryDirectory::replace_open_file(const HistoryFile& next) {
  writer_.reset();
  static_cast<void>(files_.remove(open_path()));
  chain_.begin(next, false);
}

bool HistoryDirectory::is_missing(const HistoryFile& file) {
  const std::string path = file == open_file() ? open_path() : path_ + "/" + file.name();
  return !files_.exists(path).value_or(true);
}

void HistoryDirectory::discard(const HistoryFile& file, std::string_view cause) {
  if (!cause.empty() && !file.is_empty()) report_gap(cause);
  if (file == open_file()) return replace_open_file(successor_of(file));
  // If the file survives, the floor in the MANIFEST makes the next start remove it.
  static_cast<void>(files_.remove(path_ + "/" + file.name()));
  chain_.erase(file);
}

void HistoryDirectory::report_gap(std::string_view cause) {
  if (std::exchange(is_in_gap_, true)) return;
  ++gaps_;
  logger_.log(
      LogLevel::kError,
      "changes were dropped from the history, but the data is not affected: " + std::string(cause));
}

Result<HistoryReader> HistoryDirectory::open_at(HistoryChain::Entry& entry, Moment moment) {
  const bool is_open = &entry == &chain_.open();
  KVHOST_TRY_ASSIGN(
      HistoryReader reader,
      HistoryReader::open(files_, is_open ? open_path() : path_ + "/" + entry.file.name()));
  if (entry.marks.empty()) {
    KVHOST_TRY_ASSIGN(entry.marks, read_marks(reader, entry.file));
  }
  const auto next = std::partition_point(
      entry.marks.begin() + 1, entry.marks.end(), [moment](const HistoryMark& mark) {
        return (moment.is_time() ? mark.after_ms : mark.after) <= moment.value;
      });
  reader.seek(*std::prev(next));
  return reader;
}

}  // namespace kvhost::engine
