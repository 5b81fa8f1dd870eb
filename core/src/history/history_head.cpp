#include "history/history_head.hpp"

#include "base/coding.hpp"

namespace kvhost::engine {
namespace {

constexpr std::string_view kHistoryMagic = "KVHOSTHI";
constexpr uint64_t kHistoryVersion = 1;

}  // namespace

std::string HistoryHead::encode() const {
  std::string bytes(kHistoryMagic);
  for (const uint64_t number :
       {kHistoryVersion, database_id, file.incarnation, file.after, file.start, file.after_ms}) {
    append_fixed64(bytes, number);
  }
  return bytes;
}

Result<HistoryHead> HistoryHead::decode(std::string_view bytes) {
  const Status malformed(StatusCode::CORRUPTION, "the first record is not a history file's head");
  if (!bytes.starts_with(kHistoryMagic)) return malformed;
  Decoder in(bytes.substr(kHistoryMagic.size()));
  if (const uint64_t version = in.fixed64(); in.ok() && version != kHistoryVersion) {
    return Status(StatusCode::FORMAT_UNSUPPORTED,
                  "the history file has format " + std::to_string(version) +
                      ", but this release reads only format " + std::to_string(kHistoryVersion));
  }
  const uint64_t database_id = in.fixed64();
  const uint64_t incarnation = in.fixed64();
  const uint64_t after = in.fixed64();
  const uint64_t start = in.fixed64();
  const uint64_t after_ms = in.fixed64();
  if (!in.ok() || !in.finished() || start < after) return malformed;
  return HistoryHead{database_id, empty_history_file(incarnation, after, start, after_ms)};
}

}  // namespace kvhost::engine
