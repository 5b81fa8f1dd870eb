#include "lease/uptime.hpp"

#include <algorithm>

#include "kvhost/assert.hpp"
#include "kvhost/byte_reader.hpp"
#include "kvhost/byte_writer.hpp"

namespace kvhost::host {
namespace {

constexpr uint8_t kUptimeFormat = 1;

}  // namespace

Uptime Uptime::decode(std::string_view record) {
  ByteReader in(record);
  if (in.u8("format") != kUptimeFormat) return {};
  Uptime uptime;
  for (auto left = in.count("spans", 2 * sizeof(uint64_t)); left > 0; --left) {
    const uint64_t from_ms = in.u64("start");
    uptime.add(from_ms, in.u64("end"));
  }
  return in.finish("the record of the uptime").is_ok() ? uptime : Uptime();
}

std::string Uptime::encode() const {
  std::string record;
  ByteWriter out(record);
  out.u8(kUptimeFormat);
  out.u32(static_cast<uint32_t>(spans_.size()));
  for (const Span& span : spans_) {
    out.u64(span.from_ms);
    out.u64(span.to_ms);
  }
  return record;
}

void Uptime::add(uint64_t from_ms, uint64_t to_ms) {
  if (to_ms <= std::max(from_ms, end_ms())) return;
  if (spans_.empty() || from_ms > end_ms()) spans_.push_back({from_ms, to_ms});
  spans_.back().to_ms = to_ms;
  if (spans_.size() > kMostSpans) close_smallest_gap();
}

void Uptime::add(const Uptime& later) {
  for (const Span& span : later.spans_) add(span.from_ms, span.to_ms);
}

// Moves a span back to the end of its predecessor. A lease that is older than both keeps its age,
// and so does a short lease, because the newer half of the spans never moves.
void Uptime::close_smallest_gap() {
  const auto gap_before = [](auto span) { return span->from_ms - (span - 1)->to_ms; };
  auto moved = spans_.begin() + 1;
  for (auto span = moved; span != spans_.begin() + kMostSpans / 2; ++span) {
    if (gap_before(span) < gap_before(moved)) moved = span;
  }
  KVHOST_INVARIANT((moved - 1)->to_ms < moved->from_ms, "the spans are in order");
  (moved - 1)->to_ms += moved->to_ms - moved->from_ms;
  spans_.erase(moved);
}

void Uptime::forget_before(uint64_t moment_ms) {
  std::erase_if(spans_, [&](const Span& span) { return span.to_ms <= moment_ms; });
}

uint64_t Uptime::between(uint64_t from_ms, uint64_t to_ms) const {
  uint64_t sum_ms = 0;
  for (auto span = spans_.rbegin(); span != spans_.rend() && span->to_ms > from_ms; ++span) {
    const uint64_t first_ms = std::max(span->from_ms, from_ms);
    sum_ms += std::max(first_ms, std::min(span->to_ms, to_ms)) - first_ms;
  }
  return sum_ms;
}

}  // namespace kvhost::host
