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
#include <set>
#include <string>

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

  // Reports the revision of a dump of etcd, before its rows. See the option --continue-revisions.
  Status begin_dump(std::optional<int64_t> revision);
  // `place` is "FILE:LINE", or a description without a colon.
  void add(const ImportRow& row, const std::string& place);
  // The row cannot be imported, but the import continues.
  void leave_out(const std::string& place, const std::string& why);
  // The row is invalid.
  void reject(const std::string& place, const std::string& why);
  // The import as a whole has failed, although its rows were valid.
  void fail(const std::string& why);
  void warn(const std::string& text);
  void warn_once(const std::string& topic, const std::string& text);
  bool has_failed() const { return !failure_.is_ok(); }
  // No valid row holds more data than this.
  std::size_t most_row_bytes() const { return most_row_bytes_; }

  // Waits for the writes, prints the counts, and returns the first failure. `reading` is not OK if
  // the source could not be read to its end.
  Status finish(const Status& reading);

 private:
  void send_batch();
  void note_failure(const Status& status);

  Invocation& call_;
  const std::size_t rows_per_batch_;
  const TextInput* const input_;
  const std::size_t most_row_bytes_;
  ImportWriter writer_;
  std::optional<ProgressBar> progress_;
  ImportBatch batch_;
  std::string first_place_;
  std::string last_place_;
  uint64_t rows_ = 0;
  uint64_t skipped_ = 0;
  uint64_t warnings_ = 0;
  std::set<std::string> warned_topics_;
  bool needs_revision_;
  int64_t continued_above_ = 0;
  Status failure_;
  bool has_write_failed_ = false;
};

}  // namespace kvhost::kvctl
