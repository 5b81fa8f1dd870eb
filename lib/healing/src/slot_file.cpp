#include "kvhost/healing/slot_file.hpp"

#include <algorithm>
#include <boost/crc.hpp>

#include "kvhost/assert.hpp"
#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "kvhost/datadir/strategy_record.hpp"

namespace kvhost::host {
namespace {

constexpr uint32_t kSlotFormat = 1;
constexpr std::size_t kSlotBytes = 16 << 10;
// A slot keeps this much for its frame, and for the numbers of one more peer.
constexpr std::size_t kSlotSlackBytes = 256;

uint32_t crc_of(std::string_view bytes) {
  boost::crc_32_type crc;
  crc.process_bytes(bytes.data(), bytes.size());
  return crc.checksum();
}

}  // namespace

bool SlotFile::is_full(std::size_t payload_bytes, std::string_view id) {
  return payload_bytes + id.size() + kSlotSlackBytes > kSlotBytes;
}

Result<std::vector<std::string>> SlotFile::read() const {
  std::vector<std::string> payloads;
  KVHOST_TRY_ASSIGN(const bool exists, files_->exists(path()));
  if (!exists) return payloads;
  KVHOST_TRY_ASSIGN(const std::string bytes, read_small_file(*files_, path()));
  for (std::size_t at = 0; at < std::min(bytes.size(), 2 * kSlotBytes); at += kSlotBytes) {
    const std::string_view slot = std::string_view(bytes).substr(at, kSlotBytes);
    ByteReader frame(slot);
    const std::string_view magic = frame.raw("magic", magic_.size());
    const uint32_t format = frame.u32("format");
    const std::string_view payload = frame.counted32("payload");
    const uint32_t crc = crc_of(slot.substr(0, frame.offset()));
    if (frame.u32("checksum") != crc || !frame.ok() || magic != magic_) continue;
    if (format != kSlotFormat) {
      return Status(StatusCode::FORMAT_UNSUPPORTED,
                    path() + ": it has format version " + std::to_string(format) +
                        ", but this program supports version 1; upgrade kvhost");
    }
    payloads.emplace_back(payload);
  }
  return payloads;
}

std::string SlotFile::slot_of(std::string_view payload) const {
  std::string slot(magic_);
  ByteWriter out(slot);
  out.u32(kSlotFormat);
  out.counted32(payload);
  out.u32(crc_of(slot));
  KVHOST_ASSERT(slot.size() <= kSlotBytes, "a payload does not fit into its slot");
  return slot;
}

Status SlotFile::create(std::string_view payload) {
  std::string slot = slot_of(payload);
  slot.resize(kSlotBytes);
  return replace_file(*files_, folder_, name_, slot + slot);
}

Status SlotFile::write(uint64_t count, std::string_view payload) {
  Status written = overwrite(count, slot_of(payload));
  if (!written) file_.reset();  // A sync that has failed must not be repeated on the same file.
  return written;
}

Status SlotFile::overwrite(uint64_t count, const std::string& slot) {
  if (file_ == nullptr) {
    KVHOST_TRY_ASSIGN(file_, files_->open_positioned(path()));
    // The last run may have ended before it synced the slot that is now to protect the other.
    KVHOST_TRY(file_->sync());
  }
  KVHOST_TRY(file_->write_at(count % 2 * kSlotBytes, slot));
  return file_->sync();
}

}  // namespace kvhost::host
