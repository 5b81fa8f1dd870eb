#include "kvhost/health/pulse_file.hpp"

#include <algorithm>
#include <boost/crc.hpp>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "kvhost/datadir/strategy_record.hpp"

namespace kvhost::host {
namespace {

constexpr std::string_view kPulseMagic = "KVHPULSE";
constexpr uint32_t kPulseFormat = 1;
constexpr std::size_t kSlotBytes = 16 << 10;
// A slot keeps this much for its frame, and for the numbers of one more peer.
constexpr std::size_t kSlotSlackBytes = 256;

struct Slot {
  PulseMark mark;
  PulseMemory memory;
};

uint32_t crc_of(std::string_view bytes) {
  boost::crc_32_type crc;
  crc.process_bytes(bytes.data(), bytes.size());
  return crc.checksum();
}

void write_mark(ByteWriter& out, const PulseMark& mark) {
  out.u64(mark.directory);
  out.u64(mark.joined_at);
  out.u64(mark.count);
  out.u8(static_cast<uint8_t>(mark.runs.size()));
  for (const PulseRun& run : mark.runs) {
    out.u64(run.id);
    out.u64(run.first);
  }
}

PulseMark read_mark(ByteReader& in) {
  PulseMark mark{in.u64("directory"), in.u64("join index"), in.u64("count"), {}};
  mark.runs.resize(in.u8("runs"));
  if (mark.runs.empty() || mark.runs.size() > kPulseRuns) in.refuse("runs", "is out of range");
  for (PulseRun& run : mark.runs) run = {in.u64("run"), in.u64("first count")};
  return mark;
}

std::string encode_slot(const PulseMark& mark, const PulseMemory& memory) {
  std::string payload;
  ByteWriter fields(payload);
  write_mark(fields, mark);
  fields.u64(memory.cluster);
  fields.u8(memory.is_withdrawn ? 1 : 0);
  fields.u8(memory.may_be_lossy ? 1 : 0);
  for (const auto& [id, peer] : memory.peers) {
    if (payload.size() + id.size() + kSlotSlackBytes > kSlotBytes) continue;
    fields.counted32(id);
    fields.u8(peer.is_refused ? 1 : 0);
    write_mark(fields, peer.mark);
  }
  std::string slot(kPulseMagic);
  ByteWriter out(slot);
  out.u32(kPulseFormat);
  out.counted32(payload);
  out.u32(crc_of(slot));
  KVHOST_ASSERT(slot.size() <= kSlotBytes, "a pulse does not fit into its slot");
  return slot;
}

// Returns none for a slot that is torn or corrupt.
Result<std::optional<Slot>> decode_slot(std::string_view bytes) {
  ByteReader frame(bytes);
  const std::string_view magic = frame.raw("magic", kPulseMagic.size());
  const uint32_t format = frame.u32("format");
  ByteReader in(frame.counted32("payload"));
  const uint32_t crc = crc_of(bytes.substr(0, frame.offset()));
  if (frame.u32("checksum") != crc || !frame.ok() || magic != kPulseMagic) {
    return std::optional<Slot>();
  }
  if (format != kPulseFormat) {
    return Status(StatusCode::FORMAT_UNSUPPORTED,
                  "it has format version " + std::to_string(format) +
                      ", but this program supports version 1; upgrade kvhost");
  }
  Slot slot{read_mark(in), {}};
  slot.memory = {
      in.u64("cluster"), slot.mark.joined_at, in.flag("withdrawn"), in.flag("lossy"), {}};
  while (in.ok() && in.left() != 0) {
    Witnessed& peer = slot.memory.peers[in.text("peer")];
    peer.is_refused = in.flag("refused");
    peer.mark = read_mark(in);
  }
  return in.ok() ? std::optional(std::move(slot)) : std::nullopt;
}

// The older one first.
Result<std::vector<Slot>> read_slots(engine::FileSystem& files, const std::string& path) {
  std::vector<Slot> slots;
  KVHOST_TRY_ASSIGN(const bool exists, files.exists(path));
  if (!exists) return slots;
  KVHOST_TRY_ASSIGN(const std::string bytes, read_small_file(files, path));
  for (std::size_t at = 0; at < std::min(bytes.size(), 2 * kSlotBytes); at += kSlotBytes) {
    auto slot = decode_slot(std::string_view(bytes).substr(at, kSlotBytes));
    if (!slot) return slot.error().with_context(path);
    if (*slot) slots.push_back(std::move(**slot));
  }
  std::ranges::sort(slots, {}, [](const Slot& slot) { return slot.mark.count; });
  return slots;
}

}  // namespace

Result<PulseFile> PulseFile::open(engine::FileSystem& files, std::string data_dir, const std::function<uint64_t()>& random_id) {
  KVHOST_TRY_ASSIGN(const std::vector<Slot> slots, read_slots(files, data_dir + "/" + kPulseFile));
  PulseFile pulse(files, std::move(data_dir));
  pulse.directory_ = random_id();
  if (!slots.empty()) {
    pulse.older_ = slots.front().mark;
    pulse.newer_ = slots.back().mark;
    pulse.found_ = slots.back().memory;
    pulse.directory_ = slots.back().mark.directory;
    pulse.runs_ = slots.back().mark.runs;
  }
  if (pulse.runs_.size() == kPulseRuns) pulse.runs_.erase(pulse.runs_.begin());
  pulse.runs_.push_back({random_id(), slots.empty() ? 1 : slots.back().mark.count + 1});
  return pulse;
}

Status PulseFile::beat(const PulseMemory& memory) {
  if (newer_ && newer_->count == UINT64_MAX) {
    return {StatusCode::CORRUPTION,
            data_dir_ + "/" + kPulseFile + " has a count that cannot rise any further"};
  }
  PulseMark mark{directory_, memory.joined_at, newer_ ? newer_->count + 1 : 1, runs_};
  std::string slot = encode_slot(mark, memory);
  if (!newer_) {
    slot.resize(kSlotBytes);
    KVHOST_TRY(replace_file(*files_, data_dir_, kPulseFile, slot + slot));
    newer_ = mark;
  } else if (Status written = write(mark.count, slot); !written) {
    file_.reset();  // A sync that has failed must not be repeated on the same file.
    return written;
  }
  older_ = std::exchange(newer_, std::move(mark));
  KVHOST_ASSERT(older_->count <= newer_->count, "the pulse went back");
  return {};
}

Status PulseFile::write(uint64_t count, const std::string& slot) {
  if (file_ == nullptr) {
    KVHOST_TRY_ASSIGN(file_, files_->open_positioned(data_dir_ + "/" + kPulseFile));
    // The last run may have ended before it synced the slot that is now to protect the count.
    KVHOST_TRY(file_->sync());
  }
  KVHOST_TRY(file_->write_at(count % 2 * kSlotBytes, slot));
  return file_->sync();
}

}  // namespace kvhost::host
