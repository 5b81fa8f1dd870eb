// Receives the rows of an import from any source, writes them in batches, and counts every row as
// written, skipped or left out.
//
// After the first invalid row or failed write, nothing more is written. A source may continue, so
// that the remaining rows are counted and checked.
//
// Threads:   one.
// Lifetime:  borrows the invocation and the client.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "invocation.hpp"
#include "progress_bar.hpp"
#include "transfer/import_writer.hpp"
#include "transfer/text_input.hpp"

namespace kvhost::kvctl {

struct ImportRow {
  std::string key;
  std::string value;
  // Empty if the key never expires, and zero or negative if it has expired.
  std::optional<std::chrono::milliseconds> ttl{};
  uint32_t space = 0;
};

class Importer {
 public:
  // `input` and `input_bytes` drive the progress bar, and may be null and 0.
  Importer(Invocation& call, client::Client& client, std::size_t rows_per_batch,
           const TextInput* input, uint64_t input_bytes);

  // `place` is "FILE:LINE", or a description without a colon.
  void add(const ImportRow& row, const std::string& place);
  // The row cannot be imported, but the import continues.
  void leave_out(const std::string& place, const std::string& why);
  // The row is invalid.
  void reject(const std::string& place, const std::string& why);
  void warn(const std::string& text);
  bool has_failed() const { return !failure_.is_ok(); }
  // Whether --ignore names this member or column.
  bool ignores(std::string_view name) const;

  // Waits for the writes, prints the counts, and returns the first failure. `reading` is not OK if
  // the source could not be read to its end.
  Status finish(const Status& reading);

 private:
  void send_batch();
  void note_failure(const Status& status);

  Invocation& call_;
  const std::size_t rows_per_batch_;
  const TextInput* const input_;
  const std::vector<std::string> ignored_;
  ImportWriter writer_;
  std::optional<ProgressBar> progress_;
  ImportBatch batch_;
  std::string first_place_;
  std::string last_place_;
  uint64_t rows_ = 0;
  uint64_t skipped_ = 0;
  uint64_t warnings_ = 0;
  Status failure_;
  bool has_write_failed_ = false;
};

// The sources. Each returns an error only if it cannot continue to the next row.

// JSON Lines, an array of such objects, or the output of `etcdctl get -w json`.
Status read_json_rows(TextInput& input, Importer& importer);
Status read_csv_rows(TextInput& input, Importer& importer);
// `default_password` applies if the URL has none.
Status read_redis_rows(const std::string& url, const std::string& default_password,
                       std::chrono::milliseconds timeout, Importer& importer);

// The members of a row in JSON, which are also the columns in CSV.
const std::vector<std::string>& row_members();
// Explains that the member or column `name` is unknown.
std::string unknown_member_text(std::string_view noun, const std::string& name);
// Adds or rejects a row that has the form of one line of an export.
void add_json_row(const boost::json::object& row, const std::string& place, Importer& importer);

}  // namespace kvhost::kvctl
