#include "engine/scrubber.hpp"

#include <chrono>
#include <utility>
#include <vector>

#include "engine/memory_guard.hpp"
#include "file/fault_records.hpp"
#include "sstable/table_reader.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {

namespace {

uint64_t now_ns() {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::nanoseconds>(
                                   std::chrono::steady_clock::now().time_since_epoch())
                                   .count());
}

}  // namespace

// A table's file whose reads wait for their turn.
class ThrottledFile final : public RandomAccessFile {
 public:
  ThrottledFile(std::unique_ptr<RandomAccessFile> file, Scrubber& scrubber,
                const ScrubOptions& options)
      : file_(std::move(file)), scrubber_(scrubber), options_(options) {}

  Result<std::size_t> read_at(uint64_t offset, std::span<char> out) const override {
    KVHOST_TRY(scrubber_.pace(out.size(), options_));
    return file_->read_at(offset, out);
  }
  Result<uint64_t> size() const override { return file_->size(); }
  void will_need(uint64_t offset, uint64_t length) const override {
    file_->will_need(offset, length);
  }

 private:
  const std::unique_ptr<RandomAccessFile> file_;
  Scrubber& scrubber_;
  const ScrubOptions& options_;
};

Result<ScrubReport> Scrubber::run(const ScrubOptions& options) {
  if (!options.only_table.empty()) {
    KVHOST_TRY(or_out_of_memory([&] { return check_one(options.only_table); }));
    return ScrubReport();
  }
  if (is_running_.exchange(true)) {
    return Status(StatusCode::CONFLICT,
                  "a scrub is already running; its findings appear in the log and the metrics");
  }
  auto report = or_out_of_memory([&] { return check_all(options); });
  is_running_ = false;
  return report;
}

Result<ScrubReport> Scrubber::check_all(const ScrubOptions& options) {
  begin_ns_ = now_ns();
  bytes_ = 0;
  ScrubReport report;
  // Each table stays on disk until it was checked, and no longer: a scrub takes hours, in which
  // merges may replace the whole tree.
  std::vector<TableFilePtr> tables;
  versions_.current()->for_each_file(
      [&](const SortedRun&, const TableFilePtr& table) { tables.push_back(table); });
  for (TableFilePtr& entry : tables) {
    const TableFilePtr table = std::move(entry);
    const Status checked = check(*table, options);
    if (checked.code() == StatusCode::CANCELLED) return checked;
    if (checked.code() == StatusCode::FORMAT_UNSUPPORTED) return checked;
    if (checked.code() == StatusCode::ENCRYPTION_KEY_MISSING) return checked;
    ++report.tables;
    report.bytes += table->metadata().bytes;
    count(counters_.scrub_tables);
    if (checked.is_ok()) continue;
    const std::string path = table_path(versions_.directory(), table->number());
    if (!files_.exists(path).value_or(true)) note_corrupt_table(path);
    count(counters_.scrub_damaged_tables);
    logger_.log(LogLevel::kError, "scrub found a corrupt table: " + checked.to_string());
    report.damage.push_back({path, checked.message()});
  }
  count(counters_.scrub_runs);
  note_scrub(report.damage.empty());
  return report;
}

Status Scrubber::check_one(const std::string& name) {
  TableFilePtr found;
  std::string path;
  versions_.current()->for_each_file([&](const SortedRun&, const TableFilePtr& table) {
    std::string own = table_path(versions_.directory(), table->number());
    if (!own.ends_with("/" + name)) return;
    found = table;
    path = std::move(own);
  });
  if (found == nullptr) return {};
  if (!files_.exists(path).value_or(true)) return {StatusCode::CORRUPTION, path + " is missing"};
  KVHOST_TRY_ASSIGN(auto file, files_.open_for_reading(path));
  KVHOST_TRY_ASSIGN(const auto reader,
                    TableReader::open(std::move(file), path, {}, found->metadata().identity));
  return reader->verify_all();
}

Status Scrubber::check(const TableFile& table, const ScrubOptions& options) {
  const std::string path = table_path(versions_.directory(), table.number());
  KVHOST_TRY_ASSIGN(auto file, files_.open_for_reading(path));
  auto throttled = std::make_unique<ThrottledFile>(std::move(file), *this, options);
  KVHOST_TRY_ASSIGN(const auto reader,
                    TableReader::open(std::move(throttled), path, {}, table.metadata().identity));
  return reader->verify_all();
}

Status Scrubber::pace(uint64_t bytes, const ScrubOptions& options) {
  bytes_ += bytes;
  count(counters_.scrub_bytes, bytes);
  const uint64_t due_ns =
      options.bytes_per_second == 0
          ? 0
          : static_cast<uint64_t>(static_cast<double>(bytes_) * 1e9 /
                                  static_cast<double>(options.bytes_per_second));
  MutexLock lock(mutex_);
  while (!is_stopped_) {
    const uint64_t elapsed_ns = now_ns() - begin_ns_;
    if (elapsed_ns >= due_ns) return Status::ok();
    stopped_changed_.wait_for(mutex_, std::chrono::nanoseconds(due_ns - elapsed_ns));
  }
  return {StatusCode::CANCELLED, "the scrub was stopped because the engine is closing"};
}

void Scrubber::stop() {
  MutexLock lock(mutex_);
  is_stopped_ = true;
  stopped_changed_.notify_all();
}

}  // namespace kvhost::engine
