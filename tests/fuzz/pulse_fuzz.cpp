// Feeds arbitrary bytes to the reader of PULSE: as the file, and as the payloads of slots whose
// checksums fit. The line "--" separates the two payloads. The node then beats and starts again.
#include <boost/crc.hpp>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/property.hpp"
#include "kvhost/byte_writer.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/healing/pulse_file.hpp"
#include "kvhost/healing/witness.hpp"
#include "support/crash_file_system.hpp"

namespace kvhost::host {
namespace {

using fuzz::require;

constexpr std::size_t kSlotBytes = 16 << 10;

std::string slot_with(std::string_view payload) {
  std::string slot = "KVHPULSE";
  ByteWriter out(slot);
  out.u32(1);
  out.counted32(payload);
  boost::crc_32_type crc;
  crc.process_bytes(slot.data(), slot.size());
  out.u32(crc.checksum());
  slot.resize(kSlotBytes);
  return slot;
}

// A slot that is almost full may lose peers when it is written again.
void check_file(const std::string& bytes, bool may_be_full) {
  engine::testing::CrashFileSystem files;
  require(files.create_directories("/d") && replace_file(files, "/d", kPulseFile, bytes), "setup");
  Result<PulseFile> pulse = PulseFile::open(files, "/d");
  if (!pulse) {
    return require(pulse.error().code() == StatusCode::FORMAT_UNSUPPORTED, "the error code");
  }
  const PulseMemory memory = pulse->found().value_or(PulseMemory());
  WitnessedPeers peers = memory.peers;
  for (const auto& [id, peer] : memory.peers) {
    require(!Witness().has_gone_back(peers, id, peer.mark, 0) || peer.is_refused,
            "the remembered mark does not prove a rollback");
  }
  for (int beats = 0; beats < 3; ++beats) {
    const uint64_t before = pulse->reportable().value_or(PulseMark()).count;
    if (const Status beaten = pulse->beat(memory); !beaten) {
      return require(beaten.code() == StatusCode::CORRUPTION, "the error code");
    }
    const PulseMark mark = pulse->reportable().value_or(PulseMark());
    require(mark.count >= before, "the reported count never falls");
    require(!mark.runs.empty() && mark.runs.size() <= kPulseRuns, "the peers accept the mark");
  }
  const Result<PulseFile> again = PulseFile::open(files, "/d");
  require(again && again->reportable() == pulse->reportable(), "a restart finds the reported mark");
  require(may_be_full || again->found() == memory, "a restart finds the memory");
}

void check_input(std::string_view bytes) {
  const bool may_be_full = bytes.size() > kSlotBytes / 2;
  check_file(std::string(bytes), may_be_full);
  constexpr std::string_view kSeparator = "\n--\n";
  const std::size_t end = bytes.find(kSeparator);
  std::string slots = slot_with(bytes.substr(0, end));
  if (end != std::string_view::npos) slots += slot_with(bytes.substr(end + kSeparator.size()));
  check_file(slots, may_be_full);
}

}  // namespace
}  // namespace kvhost::host

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kvhost::host::check_input({reinterpret_cast<const char*>(data), size});
  return 0;
}
