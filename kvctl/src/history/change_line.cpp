#include "history/change_line.hpp"

#include "kvhost/time_text.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

std::string change_json(const client::Event& event, const std::string& shard) {
  EventView view{event.type,
                 event.key,
                 event.end ? *event.end : event.value,
                 event.version,
                 event.expires_at_ms,
                 event.end.has_value(),
                 event.is_last_of_batch};
  view.time_ms = event.time_ms;
  if (event.previous) {
    view.previous_version = event.previous->version;
    view.previous_expires_at_ms = event.previous->expires_at_ms;
    view.previous_value = event.previous->value;
  }
  std::string line;
  append_event_json(line, view);
  if (shard.empty()) return line;
  line.back() = ',';
  append_bytes_member(line, "shard", shard);
  return line + '}';
}

}  // namespace

std::string change_line(const client::Event& event, Format format, bool with_time,
                        const std::string& shard) {
  if (format == Format::kJson) return change_json(event, shard);
  std::string line;
  if (with_time) line = (event.time_ms == 0 ? "-" : utc_time_text(event.time_ms)) + '\t';
  if (!shard.empty()) line += shard + ':';
  line += std::to_string(event.version);
  const bool is_put = event.type == EventType::kPut;
  line += is_put ? "\tput\t" : event.type == EventType::kDelete ? "\tdelete\t" : "\tdelete_range\t";
  line += printable(event.key);
  if (is_put || event.end || event.previous) {
    line += '\t' + printable(event.end ? *event.end : event.value);
  }
  if (event.previous) line += '\t' + printable(event.previous->value);
  return line;
}

}  // namespace kvhost::kvctl
