// Encodes and decodes the events in a reply to watch_credit. See docs/protocols/tcp.md.
#pragma once

#include <string>

#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"
#include "kvhost/watch.hpp"

namespace kvhost::tcp {

inline constexpr uint8_t kEventHasTime = 0x04;
inline constexpr uint8_t kEventHasPrevious = 0x08;

// `with_history` is whether the client has kFeatureHistory.
inline void encode_event(const EventView& event, bool with_history, std::string& out) {
  const bool has_time = with_history && event.time_ms != 0;
  const bool has_previous = with_history && event.previous_version != 0;
  ByteWriter writer(out);
  writer.u8(static_cast<uint8_t>(event.type));
  writer.u8((event.is_last_of_batch ? 0 : KVH_EVENT_MORE) | (event.has_end ? 0 : KVH_EVENT_TO_END) |
            (has_time ? kEventHasTime : 0) | (has_previous ? kEventHasPrevious : 0));
  writer.u64(event.version);
  writer.u64(event.expires_at_ms);
  writer.counted32(event.key);
  writer.counted32(event.value);
  if (has_time) {
    writer.u64(event.time_ms);
    writer.u64(event.batch_version);
  }
  if (has_previous) {
    writer.u64(event.previous_version);
    writer.u64(event.previous_expires_at_ms);
    writer.counted32(event.previous_value);
  }
}

// The views point into the reader's input. The reader reports errors.
inline EventView decode_event(ByteReader& reader) {
  EventView event;
  const uint8_t type = reader.u8("event type");
  if ((type < KVH_OP_PUT || type > KVH_OP_DELETE_RANGE) && type != KVH_WATCH_PROGRESS) {
    reader.refuse("event type", "must be 1, 2, 3 or 17");
  }
  event.type = static_cast<EventType>(type);
  const uint8_t flags = reader.u8("event flags");
  event.is_last_of_batch = (flags & KVH_EVENT_MORE) == 0;
  event.has_end = (flags & KVH_EVENT_TO_END) == 0;
  event.version = reader.u64("event version");
  event.expires_at_ms = reader.u64("event expiry");
  event.key = reader.counted32("event key");
  event.value = reader.counted32("event value");
  if ((flags & kEventHasTime) != 0) {
    event.time_ms = reader.u64("event time");
    event.batch_version = reader.u64("event batch version");
  }
  if ((flags & kEventHasPrevious) != 0) {
    event.previous_version = reader.u64("previous version");
    event.previous_expires_at_ms = reader.u64("previous expiry");
    event.previous_value = reader.counted32("previous value");
  }
  return event;
}

}  // namespace kvhost::tcp
