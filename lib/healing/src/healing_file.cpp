#include "kvhost/healing/healing_file.hpp"

#include <utility>

#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"

namespace kvhost::host {

Result<HealingFile> HealingFile::open(engine::FileSystem& files, std::string data_dir,
                                      uint64_t last_run, uint64_t run) {
  HealingFile file({files, std::move(data_dir), kHealingFile, "KVHHEALS"}, last_run, run);
  KVHOST_TRY_ASSIGN(const std::vector<std::string> payloads, file.file_.read());
  for (const std::string& payload : payloads) {
    ByteReader in(payload);
    const uint64_t count = in.u64("count");
    const uint64_t run_before = in.u64("previous run");
    const uint64_t own_run = in.u64("run");
    HealingNotes notes;
    notes.log_index = in.u64("log index");
    notes.has_stopped = in.flag("stopped");
    notes.ticket = in.u64("ticket");
    while (in.ok() && in.left() != 0) {
      uint64_t& directory = notes.differing[in.text("member")];
      directory = in.u64("directory");
    }
    if (!in.ok() || count < file.count_) continue;
    file.count_ = count;
    // A crash may have come between the first writes of the two files.
    const bool is_current = last_run != 0 && (last_run == own_run || last_run == run_before);
    file.found_ = is_current ? std::optional(std::move(notes)) : std::nullopt;
  }
  return file;
}

Status HealingFile::store(const HealingNotes& notes) {
  if (holds(notes)) return {};
  const uint64_t count = count_.value_or(0) + 1;
  std::string payload;
  ByteWriter out(payload);
  for (const uint64_t number : {count, last_run_, run_, notes.log_index}) out.u64(number);
  out.u8(notes.has_stopped ? 1 : 0);
  out.u64(notes.ticket);
  for (const auto& [id, directory] : notes.differing) {
    if (SlotFile::is_full(payload.size(), id)) continue;
    out.counted32(id);
    out.u64(directory);
  }
  KVHOST_TRY(count_ && count != 0 ? file_.write(count, payload) : file_.create(payload));
  count_ = count;
  stored_ = notes;
  return {};
}

}  // namespace kvhost::host
