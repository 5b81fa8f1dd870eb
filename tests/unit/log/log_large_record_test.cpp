// Records that are too large to be copied into the writer's buffer.
#include <catch2/catch.hpp>

#include "log_world.hpp"
#include "support/fault_file_system.hpp"
#include "support/recording_file_system.hpp"

namespace kvhost::engine::testing {
namespace {

std::string large_payload(std::size_t extra_bytes) {
  std::string payload((std::size_t{4} << 20) + extra_bytes, '\0');
  for (std::size_t i = 0; i < payload.size(); ++i) payload[i] = static_cast<char>(1 + i % 251);
  return payload;
}

TEST_CASE("a large record is written from the caller's memory") {
  LogWorld world;
  world.options.syncs = GENERATE(LogSyncs::kEachGroup, LogSyncs::kSeldom);
  RecordingFileSystem recorder(world.files, "/wal");
  world.log = std::move(LogWriter::open(recorder, "/wal", world.options, LogEnd{})).value();
  const std::string large = large_payload(GENERATE(1, 8, 4099));
  const std::vector<std::string_view> group{"before", large, large, "after"};
  const uint64_t bytes = record_size(6) + 2 * record_size(large.size()) + record_size(5);
  CHECK(world.log->append_group(group).value() == LogPosition{2, kSegmentHeaderSize + bytes});
  const uint64_t payload_at = kSegmentHeaderSize + record_size(6) + kRecordHeaderSize;
  CHECK_THAT(recorder.take_text(),
             Catch::Contains("write 000002.log " + std::to_string(payload_at) + " "));
  world.append_synced("later");
  world.lose_power();
  const bool is_recovered =
      world.start().payloads == Payloads{"before", large, large, "after", "later"};
  CHECK(is_recovered);
}

TEST_CASE("a large record does not count if any of its writes fails") {
  LogWorld world;
  world.options.segment_size = 8 << 20;
  FaultFileSystem faults(world.files);
  world.log = std::move(LogWriter::open(faults, "/wal", world.options, LogEnd{})).value();
  world.append_synced("acknowledged");
  faults.fail("write *.log nth=" + std::to_string(GENERATE(1, 2, 3)) + " once EIO");
  CHECK(world.log->append(large_payload(8)).status().code() == StatusCode::IO_ERROR);
  world.kill();
  const bool is_absent = world.start().payloads == Payloads{"acknowledged"};
  CHECK(is_absent);
}

}  // namespace
}  // namespace kvhost::engine::testing
