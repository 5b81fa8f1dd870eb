// history: lists the changes of an interval, merged by time over all shards.
#include <algorithm>
#include <vector>

#include "history/change_line.hpp"
#include "history/change_reader.hpp"
#include "history/commands.hpp"

namespace kvhost::kvctl {
namespace {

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

}  // namespace

std::vector<CommandSpec> history_commands() {
  constexpr std::string_view kGroup = "data";
  constexpr OptionSpec kPrevious = {"previous", "", "also print the value that a change replaced"};
  constexpr OptionSpec kUntil = {"until", "MOMENT",
                                 "the changes up to and including this moment (default: now)"};
  constexpr OptionSpec kShard = {"shard", "SHARD", "in a sharded cluster, only this shard"};
  return {
      {kGroup,
       "watch",
       "",
       "print changes as they happen, until interrupted",
       0,
       0,
       {{"prefix", "P", "only keys with this prefix"},
        {"start", "A", "start at this key"},
        {"end", "B", "stop before this key"},
        {"from", "VERSION", "print the changes after this version (default: the newest)"},
        {"count", "N", "stop after N changes"},
        {"time", "", "begin each line with the time of the change"},
        kPrevious,
        {"shard", "SHARD",
         "in a sharded cluster, the shard to watch; a prefix with a hash tag needs none"}},
       &run_watch,
       "Prints the version, the type, the key and the value of each change; with --output json, "
       "one "
       "object per line. When a node fails, the watch resumes on the next endpoint."},
      {kGroup,
       "history",
       "[KEY]",
       "list past changes with their times",
       0,
       1,
       {{"prefix", "P", "only keys with this prefix"},
        {"start", "A", "start at this key"},
        {"end", "B", "stop before this key"},
        {"since", "MOMENT", "the changes after this moment (default: the start of the history)"},
        kUntil,
        {"limit", "N", "list at most N changes"},
        kPrevious,
        kShard},
       &run_history,
       "A MOMENT is a version, a time such as 2026-03-01T12:00:05Z, or a duration before now such "
       "as 10m. Prints the time, the version, the type, the key and the value of each change, "
       "oldest first; with --output json, one object per line."},
      {kGroup,
       "undo",
       "[KEY]",
       "give keys the values that they had at an earlier moment",
       0,
       1,
       {{"prefix", "P", "the keys with this prefix"},
        {"start", "A", "with --end, the range that starts at this key"},
        {"end", "B", "with --start, stop before this key"},
        {"all", "", "all keys"},
        {"since", "MOMENT", "undo the changes after this moment (required)"},
        kUntil,
        {"dry-run", "", "only list what would change"},
        kShard},
       &run_undo,
       "A MOMENT is a version, a time such as 2026-03-01T12:00:05Z, or a duration before now such "
       "as 10m. Keys that were written after --until are left alone and listed. An undo is not "
       "atomic. You can interrupt and repeat it, and it prints the command that reverses it."},
  };
}

}  // namespace kvhost::kvctl
