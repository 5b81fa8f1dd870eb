#include "kvhost/healing/pulse_file.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"

namespace kvhost::host {
namespace {

struct Slot {
  PulseMark mark;
  PulseMemory memory;
};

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
    if (SlotFile::is_full(payload.size(), id)) continue;
    fields.counted32(id);
    fields.u8(peer.is_refused ? 1 : 0);
    write_mark(fields, peer.mark);
  }
  return payload;
}

std::optional<Slot> decode_slot(std::string_view payload) {
  ByteReader in(payload);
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
Result<std::vector<Slot>> read_slots(const SlotFile& file) {
  KVHOST_TRY_ASSIGN(const std::vector<std::string> payloads, file.read());
  std::vector<Slot> slots;
  for (const std::string& payload : payloads) {
    if (std::optional<Slot> slot = decode_slot(payload)) slots.push_back(std::move(*slot));
  }
  std::ranges::sort(slots, {}, [](const Slot& slot) { return slot.mark.count; });
  return slots;
}

}  // namespace

Result<PulseFile> PulseFile::open(engine::FileSystem& files, std::string data_dir,
                                  const std::function<uint64_t()>& random_id) {
  PulseFile pulse({files, std::move(data_dir), kPulseFile, "KVHPULSE"});
  KVHOST_TRY_ASSIGN(const std::vector<Slot> slots, read_slots(pulse.file_));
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
    return {StatusCode::CORRUPTION, file_.path() + " has a count that cannot rise any further"};
  }
  PulseMark mark{directory_, memory.joined_at, newer_ ? newer_->count + 1 : 1, runs_};
  const std::string payload = encode_slot(mark, memory);
  KVHOST_TRY(newer_ ? file_.write(mark.count, payload) : file_.create(payload));
  if (!newer_) newer_ = mark;
  older_ = std::exchange(newer_, std::move(mark));
  KVHOST_ASSERT(older_->count <= newer_->count, "the pulse went back");
  return {};
}

}  // namespace kvhost::host
