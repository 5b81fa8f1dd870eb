// clock rewind, and the rows of the commands on a stopped node's files.
#include "encryption/offline_keys.hpp"
#include "kvhost/shell_text.hpp"
#include "offline/commands.hpp"
#include "offline/data_owner.hpp"
#include "offline/offline_node.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

Status run_clock_rewind(Invocation& call) {
  const std::string& data_dir = call.arguments[0];
  KVHOST_TRY_ASSIGN(const auto node, OfflineNode::open(call, data_dir));
  KVHOST_TRY(node.marker_failure);
  if (node.log) {
    return {StatusCode::INVALID_ARGUMENT,
            data_dir +
                " belongs to a cluster, and one member's clock cannot be rewound. Stop all members "
                "and run `kvctl cluster recover " +
                shell_path(data_dir) + "` first"};
  }
  KVHOST_TRY_ASSIGN(const auto report, host::rewind_store_time(node.database));
  KVHOST_TRY(give_to_owner_of(data_dir, data_dir));
  call.print(report.rewound_ms == 0
                 ? "The store's clock is not ahead of the system clock, so it was not changed."
                 : "The store's clock was set back by " + human_duration(report.rewound_ms) +
                       ". Expired keys deleted: " + std::to_string(report.expired_keys) +
                       ". Keys whose remaining TTL grew by the same amount: " +
                       std::to_string(report.keys_with_ttl) + ". The history, if any, was deleted.",
             {{"rewound_ms", report.rewound_ms},
              {"expired_keys", report.expired_keys},
              {"keys_with_ttl", report.keys_with_ttl}});
  return {};
}

}  // namespace

std::vector<CommandSpec> offline_commands() {
  constexpr std::string_view kGroup = "offline";
  return {
      {kGroup,
       "inspect wal",
       "FILE",
       "print the records of a WAL segment",
       1,
       1,
       {{"limit", "N", "print at most N records"}, kConfigForKeys},
       &run_inspect_wal},
      {kGroup,
       "inspect sst",
       "FILE",
       "print the blocks of an SSTable",
       1,
       1,
       {{"records", "", "also print every record"},
        {"verify", "", "read and verify the whole file"},
        kConfigForKeys},
       &run_inspect_sst},
      {kGroup,
       "inspect manifest",
       "FILE",
       "print the edits in a MANIFEST",
       1,
       1,
       {kConfigForKeys},
       &run_inspect_manifest},
      {kGroup,
       "verify",
       "DATA_DIR",
       "verify all data of a stopped node",
       1,
       1,
       {kConfigForPlugin},
       &run_verify,
       "Checks checksums, key order, block indexes, filters, table statistics, file references, "
       "the WAL and the replication log. Reports every problem, and exits with code 5 if anything "
       "is corrupt."},
      {kGroup,
       "repair",
       "DATA_DIR",
       "build a new database from the intact parts of a corrupt one",
       1,
       1,
       {{"in-place", "",
         "replace DATA_DIR with the result, and keep the original as DATA_DIR.damaged"},
        {"to", "DIR", "the directory for the new database (default: DATA_DIR.repaired)"},
        kConfigForPlugin},
       &run_repair,
       "Lists exactly what was lost. The files of the corrupt database are not modified."},
      {kGroup,
       "clock rewind",
       "DATA_DIR",
       "set the clock that a stopped node uses for key expiry back to the system time. That "
       "deletes the history",
       1,
       1,
       {kConfigForKeys},
       &run_clock_rewind,
       "Use this after the node has run with a system clock that was too far ahead. Keys that have "
       "expired stay deleted."},
  };
}

}  // namespace kvhost::kvctl
