// import and export: one JSON object a line, as GET /v1/kv gives with application/x-ndjson.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "command_table.hpp"
#include "import_writer.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/size_text.hpp"
#include "progress_bar.hpp"
#include "real_path.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

// A node takes no ttl above this, a thousand years. Redis's clients can set times of expiry beyond
// it.
constexpr std::chrono::milliseconds kLongestTtl = std::chrono::hours(24) * 366 * 1000;

// False: it has expired since it was exported.
Result<bool> add_line(ImportBatch& batch, const std::string& line, const std::string& place) {
  const auto wrong = [&](const std::string& why) {
    return Status(StatusCode::INVALID_ARGUMENT, place + ": " + why);
  };
  boost::system::error_code failure;
  const json::value value = json::parse(line, failure);
  if (failure || !value.is_object()) return wrong("expected a JSON object");
  const auto key = take_bytes(value.get_object(), "key");
  const auto text = take_bytes(value.get_object(), "value");
  if (!key || !text) {
    return wrong(
        "expected the strings \"key\" and \"value\", or \"key_base64\" and \"value_base64\"");
  }
  std::chrono::milliseconds ttl(0);
  if (const auto* given = value.get_object().if_contains("expires_at_ms")) {
    const auto at_ms = given->to_number<uint64_t>(failure);
    if (failure) return wrong("\"expires_at_ms\" must be a Unix time in milliseconds");
    const uint64_t now_ms = engine::system_clock().wall_ms();
    if (at_ms <= now_ms) return false;
    ttl = std::min(std::chrono::milliseconds(at_ms - now_ms), kLongestTtl);
  } else if (const auto* left = value.get_object().if_contains("ttl")) {
    const auto seconds = left->to_number<double>(failure);
    if (failure || !(seconds > 0)) return wrong("\"ttl\" must be a number of seconds above 0");
    const double ms = std::min(seconds * 1000, static_cast<double>(kLongestTtl.count()));
    ttl = std::chrono::milliseconds(std::max<int64_t>(1, std::llround(ms)));
  }
  batch.put(*key, *text, ttl);
  return true;
}

constexpr std::size_t kBatchBytes = std::size_t{1} << 20;
// What is under way together may take its time on a slow link: only --timeout shortens it.
constexpr std::chrono::milliseconds kImportTimeout = std::chrono::minutes(10);

std::string place_of(const std::string& path, uint64_t first, uint64_t last) {
  const std::string begin = path + ":" + std::to_string(first);
  return first == last ? begin : begin + "-" + std::to_string(last);
}

// How many there were.
Result<uint64_t> write_entries(const Invocation& call, client::Cursor& cursor, std::ostream& out,
                               const std::string& place) {
  ProgressBar progress(call.streams, "export", 0);
  uint64_t entries = 0;
  while (out) {
    KVHOST_TRY_ASSIGN(const auto rows, cursor.next());
    if (rows.empty()) break;
    for (const auto& row : rows) {
      json::object line = entry_json(row);
      if (row.expires_at_ms != 0) line["expires_at_ms"] = row.expires_at_ms;
      out << plain_json(line) << '\n';
    }
    entries += rows.size();
    progress.at(0, entries);
  }
  out.flush();
  if (!out) return Status(StatusCode::IO_ERROR, place + ": cannot be written");
  return entries;
}

// Nobody else looks into it before it has the rights of the export that it will replace.
Status make_private(const std::string& path) {
  std::error_code failure;
  std::filesystem::remove(path, failure);
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (fd < 0) {
    return {StatusCode::INVALID_ARGUMENT,
            path + " cannot be written: " + std::generic_category().message(errno)};
  }
  ::close(fd);
  return {};
}

Status take_over_rights(const std::string& old, const std::string& written) {
  struct stat facts {};
  if (::stat(old.c_str(), &facts) != 0) return {};  // there is none
  const bool is_given = ::chown(written.c_str(), facts.st_uid, facts.st_gid) == 0;
  // What was open to its group is not to be open to another one.
  const mode_t rights = facts.st_mode & (is_given ? 0777 : 0707);
  if (::chmod(written.c_str(), rights) == 0) return {};
  return {StatusCode::IO_ERROR, written + ": chmod: " + std::generic_category().message(errno)};
}

// A power cut leaves the old export or the new one, whole.
Status put_in_place(const std::string& written, const std::string& target) {
  auto& files = engine::posix_file_system();
  KVHOST_TRY_ASSIGN(const auto file, files.open_positioned(written));
  KVHOST_TRY(take_over_rights(target, written));
  KVHOST_TRY(file->sync());
  KVHOST_TRY(file->close());
  KVHOST_TRY(files.rename(written, target));
  return files.sync_directory(std::filesystem::path(target).parent_path().string());
}

}  // namespace

Status run_import(Invocation& call) {
  KVHOST_TRY_ASSIGN(const auto per_batch, call.integer_option("batch"));
  const int64_t most = per_batch.value_or(100);
  if (most < 1 || most > 10'000) return call.usage("--batch: expected 1 to 10000");
  const std::string& path = call.arguments[0];
  std::ifstream file;
  uint64_t total = 0;
  if (path != "-") {
    file.open(path, std::ios::binary);
    if (!file) {
      return {StatusCode::IO_ERROR,
              path + ": cannot be opened: " + std::generic_category().message(errno)};
    }
    std::error_code unknown;
    total = std::filesystem::file_size(path, unknown);
    if (unknown) total = 0;  // a pipe
  }
  std::istream& in = path == "-" ? call.streams.in : file;
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  ImportWriter writer(*client, call.has("timeout") ? call.timeout : kImportTimeout);
  ProgressBar progress(call.streams, "import", total);
  ImportBatch batch;
  uint64_t entries = 0;
  uint64_t lines = 0;
  uint64_t first = 0;  // of the batch's lines
  uint64_t bytes = 0;
  for (std::string line; std::getline(in, line);) {
    ++lines;
    bytes += line.size() + 1;
    if (line.empty()) continue;
    if (batch.keys.empty()) first = lines;
    KVHOST_TRY_ASSIGN(const bool is_added, add_line(batch, line, place_of(path, lines, lines)));
    if (is_added) ++entries;
    progress.at(bytes, entries);
    const bool is_full =
        batch.keys.size() >= static_cast<std::size_t>(most) || batch.puts.bytes() >= kBatchBytes;
    if (!is_full) continue;
    KVHOST_TRY(writer.write(std::exchange(batch, {}), place_of(path, first, lines)));
  }
  if (!batch.keys.empty()) {
    KVHOST_TRY(writer.write(std::move(batch), place_of(path, first, lines)));
  }
  KVHOST_TRY(writer.finish());
  if (in.bad()) return {StatusCode::IO_ERROR, path + ": reading failed before the end of the file"};
  call.print("imported " + count_text(entries, "entry", "entries"), {{"imported", entries}});
  return {};
}

Status run_export(Invocation& call) {
  const std::string& path = call.arguments[0];
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(
      auto cursor,
      client->open_cursor(client::Range::with_prefix(call.option("prefix").value_or(""))));
  if (path == "-") return write_entries(call, cursor, call.streams.out, "stdout").status();
  // An older export stays until the new one is whole. What is no ordinary file is written to.
  std::error_code failure;
  const auto there = std::filesystem::status(path, failure);
  const bool replaces = !std::filesystem::exists(there) || std::filesystem::is_regular_file(there);
  std::string target = path;
  if (replaces) {
    KVHOST_TRY_ASSIGN(target, real_path(path));
  }
  const std::string written = replaces ? target + ".part" : target;
  if (std::filesystem::is_regular_file(there)) KVHOST_TRY(make_private(written));
  std::ofstream file(written, std::ios::binary | std::ios::trunc);
  if (!file) {
    const std::string why = std::generic_category().message(errno);
    return {StatusCode::INVALID_ARGUMENT, path + " cannot be written: " + why};
  }
  const auto entries = write_entries(call, cursor, file, path);
  file.close();
  Status done = entries.status();
  if (done && !file)
    done = Status(StatusCode::IO_ERROR, path + ": writing failed before the export was complete");
  if (done && replaces) done = put_in_place(written, target);
  if (!done) {
    if (replaces) std::filesystem::remove(written, failure);
    return done;
  }
  call.print("exported " + count_text(*entries, "entry", "entries"), {{"exported", *entries}});
  return {};
}

}  // namespace kvhost::kvctl
