#include "watch_table.hpp"

#include <utility>

#include "release.hpp"
#include "wire/event.hpp"
#include "wire/handshake.hpp"
#include "wire/reply.hpp"

namespace kvhost::tcp {
namespace {

// The size of the whole events at the start of `events` that fit into `limit`. One always fits.
std::size_t fitting_bytes(std::string_view events, uint64_t limit) {
  if (events.size() <= limit) return events.size();
  ByteReader reader(events);
  std::size_t bytes = 0;
  do {
    bytes = events.size() - reader.left();
    decode_event(reader);
  } while (bytes == 0 || events.size() - reader.left() <= limit);
  return bytes;
}

}  // namespace

WatchTable::Entry::Entry(ReplyBox& box, std::atomic<bool>& table_has_news)
    : watch(
          Store(&box.store()),
          [this, with_history = (box.features() & kFeatureHistory) != 0](const EventView& event,
                                                                         std::string& out) {
            if (event.type != EventType::kBegin) return encode_event(event, with_history, out);
            start_version = event.version;
          },
          [this, &box, &table_has_news] {
            has_news = true;
            if (!table_has_news.exchange(true)) box.wake();
          }) {}

void WatchTable::run(Opcode opcode, uint64_t id, const DecodedRequest& request) {
  Status status = Store(&box_.store()).authorize(box_.session(), 0, "watch");
  if (status.is_ok() && opcode == Opcode::kWatchClose) {
    if (const auto found = entries_.find(request.handle); found != entries_.end()) {
      remove(found, {StatusCode::CANCELLED, "the watch was closed"});
    }
    return reply(opcode, id, {});
  }
  if (status.is_ok()) {
    status = opcode == Opcode::kWatchOpen ? open(id, request) : credit(id, request.handle);
  }
  if (!status.is_ok()) fail(opcode, id, status);
}

Status WatchTable::open(uint64_t id, const DecodedRequest& request) {
  // Waiting requests must leave slots for the request that closes a watch.
  if (entries_.size() >= max_watches_) {
    return {StatusCode::OVERLOADED, "this connection has reached its limit of " +
                                        std::to_string(max_watches_) +
                                        " watches, which is half of max_in_flight"};
  }
  const uint8_t flags = request.range.flags;
  WatchRequest wanted{{request.range.start,
                       {},
                       (flags & KVH_RANGE_REVERSE) != 0,
                       (flags & KVH_RANGE_KEYS_ONLY) != 0},
                      request.from};
  if ((flags & KVH_RANGE_TO_END) == 0) wanted.range.end = request.range.end;
  wanted.previous = (flags & KVH_RANGE_PREVIOUS) != 0;
  if (wanted.previous && (box_.features() & kFeatureHistory) == 0) {
    return {StatusCode::NOT_SUPPORTED, "previous values need feature bit 2 in the handshake"};
  }
  Call call;
  call.session = box_.session();
  call.space = request.context.space;
  const auto added = entries_.try_emplace(++last_handle_, box_, has_news_).first;
  added->second.waiting_id = id;
  Status opened = added->second.watch.open(call, wanted);
  if (!opened.is_ok()) entries_.erase(added);
  return opened;
}

Status WatchTable::credit(uint64_t id, uint64_t handle) {
  const auto found = entries_.find(handle);
  if (found == entries_.end()) {
    return {StatusCode::INVALID_ARGUMENT, "the watch is not open on this connection"};
  }
  if (found->second.waiting_id != 0) {
    return {StatusCode::INVALID_ARGUMENT, "another request is already waiting for this watch"};
  }
  found->second.waiting_opcode = Opcode::kWatchCredit;
  found->second.waiting_id = id;
  answer(found);
  return {};
}

void WatchTable::cancel(uint64_t id) {
  for (auto found = entries_.begin(); found != entries_.end() && id != 0; ++found) {
    if (found->second.waiting_id != id) continue;
    return remove(found, {StatusCode::CANCELLED, "the watch was cancelled"});
  }
}

void WatchTable::collect() {
  if (!has_news_.exchange(false)) return;
  for (auto next = entries_.begin(); next != entries_.end();) {
    const auto found = next++;
    if (!found->second.has_news.exchange(false)) continue;
    take_news(found->second);
    answer(found);
  }
}

void WatchTable::drain() {
  for (const auto& [handle, entry] : entries_) entry.watch.drain();
}

void WatchTable::take_news(Entry& entry) {
  BufferedWatch::Taken news = entry.watch.take();
  held_bytes_ -= entry.unsent.bytes.size();
  if (!entry.unsent.bytes.empty() && news.end.code() != StatusCode::OVERLOADED) {
    news.bytes = std::move(entry.unsent.bytes += news.bytes);
  }
  news.cost += entry.unsent.cost;
  release(entry.unsent.bytes);
  entry.unsent = std::move(news);
  held_bytes_ += entry.unsent.bytes.size();
}

void WatchTable::answer(Entries::iterator found) {
  Entry& entry = found->second;
  if (entry.waiting_id == 0) return;
  if (entry.waiting_opcode == Opcode::kWatchOpen && entry.unsent.has_begun) {
    std::string payload;
    ByteWriter(payload).u64(found->first);
    ByteWriter(payload).u64(entry.start_version);
    reply(Opcode::kWatchOpen, std::exchange(entry.waiting_id, 0), payload);
  } else if (!entry.unsent.bytes.empty()) {
    send_events(entry);
  } else if (!entry.unsent.end.is_ok()) {
    remove(found, entry.unsent.end);
  }
}

void WatchTable::send_events(Entry& entry) {
  std::string& events = entry.unsent.bytes;
  const std::size_t bytes = fitting_bytes(events, max_frame_bytes_ - kHeaderBytes);
  reply(Opcode::kWatchCredit, std::exchange(entry.waiting_id, 0), {events.data(), bytes});
  held_bytes_ -= bytes;
  if (!events.erase(0, bytes).empty()) return;
  release(events);
  entry.watch.add_credit(std::exchange(entry.unsent.cost, 0));
}

void WatchTable::remove(Entries::iterator found, const Status& why) {
  const Entry& entry = found->second;
  if (entry.waiting_id != 0) {
    fail(entry.waiting_opcode, entry.waiting_id, why,
         why.code() == StatusCode::COMPACTED ? entry.unsent.version : 0);
  }
  held_bytes_ -= entry.unsent.bytes.size();
  entries_.erase(found);
}

// The time that a request waits for events is not latency, so these record none.
void WatchTable::reply(Opcode opcode, uint64_t id, std::string_view payload) {
  std::string frame;
  encode_text_reply(frame, opcode, id, payload);
  box_.put(frame);
  metrics_.request_finished(static_cast<uint16_t>(opcode), StatusCode::OK, 0);
}

void WatchTable::fail(Opcode opcode, uint64_t id, const Status& why, uint64_t version) {
  std::string frame;
  kvh_result result{};
  result.version = version;
  encode_error_reply(frame, static_cast<uint16_t>(opcode), id, why, box_.features(), &result);
  box_.put(frame);
  metrics_.request_finished(static_cast<uint16_t>(opcode), why.code(), 0);
}

}  // namespace kvhost::tcp
