// history: lists the changes of an interval, merged by time over all shards.
#include <algorithm>
#include <vector>

#include "command_table.hpp"
#include "history/change_line.hpp"
#include "history/change_reader.hpp"

namespace kvhost::kvctl {

Status run_history(Invocation& call) {
  KVHOST_TRY_ASSIGN(const client::Range range, range_to_read(call));
  KVHOST_TRY_ASSIGN(const auto limit, call.integer_option("limit"));
  if (limit && *limit < 1) return call.usage("--limit: expected 1 or more");
  KVHOST_TRY_ASSIGN(const std::vector<Interval> intervals, resolve_intervals(call, range));
  std::vector<ChangeReader> readers;
  for (const Interval& interval : intervals) {
    KVHOST_TRY_ASSIGN(ChangeReader reader,
                      ChangeReader::open(interval, range, call.has("previous")));
    readers.push_back(std::move(reader));
  }
  const auto next_time = [](const ChangeReader& reader) {
    return reader.next() == nullptr ? UINT64_MAX : reader.next()->time_ms;
  };
  int64_t listed = 0;
  for (; listed < limit.value_or(INT64_MAX) && call.streams.out; ++listed) {
    for (ChangeReader& reader : readers) KVHOST_TRY(reader.fill());
    const auto first = std::ranges::min_element(readers, {}, next_time);
    if (first == readers.end() || first->next() == nullptr) break;
    call.streams.out << change_line(*first->next(), call.format, true, first->shard()) << '\n';
    first->skip();
  }
  if (listed == 0 && call.is_read_by_person()) call.streams.err << "no changes in this interval\n";
  return {};
}

}  // namespace kvhost::kvctl
