// Makes a sound database from the intact parts of a corrupt one: every table block and every WAL
// record whose checksum holds. The corrupt directory is only read. Unless the companions are kept,
// the new database continues with sequence numbers far above the old ones.
//
// Where the MANIFEST can be read, the tables keep their places in the tree. Where it cannot, they
// are merged anew by sequence number, the only order that then is left.
//
// Threads:   any.
// Errors:    LOCKED (a node has it open), INVALID_ARGUMENT (no database there), CONFLICT (the
//            target exists), ENCRYPTION_KEY_MISSING, IO_ERROR, NO_SPACE. After an error the target
//            does not exist; what was begun of it, .TARGET.unfinished, is removed now or by the next
//            attempt.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/file_system.hpp"

namespace kvhost::engine {

struct RepairReport {
  // Of the repaired database.
  std::string directory;
  // False: the tables' places in the tree were lost, and they were merged anew.
  bool had_tree = true;
  uint64_t tables_kept = 0;
  uint64_t tables_lost = 0;
  // Records of the tables that were kept, and of the log.
  uint64_t records_kept = 0;
  uint64_t log_batches_kept = 0;
  uint64_t last_sequence = 0;

  // Exactly what is gone, one thing a line: tables with their keys, stretches of the log with their
  // sequence numbers.
  std::vector<std::string> lost;
  // What the losses may mean for what is still there.
  std::vector<std::string> notes;

  // Corrupt tables whose intact blocks were saved. They also count as kept.
  uint64_t tables_salvaged = 0;
  // Whether the repaired database knows which entries of a strategy's log its tables hold.
  bool has_position = true;
};

struct RepairOptions {
  Clock* clock = nullptr;  // null: system_clock()
  // Of tables that are written anew.
  uint64_t target_file_size = uint64_t{64} << 20;
  // Records of the log gathered in memory before they become a table.
  uint64_t memtable_size = uint64_t{32} << 20;
  // Files and folders that go on where the tables end: the log of a node that keeps one of its own.
  // If nothing is lost, they are copied into the repaired database under their names. Otherwise
  // they are left out, because a replica must not rejoin with other data than its peers have.
  std::vector<std::string> companions = {};
  // If the companions are left out, this may apply their entries to the unfinished database in
  // `directory`, and it reports what it cannot save. Without it, they are reported as lost.
  std::function<Status(const std::string& directory, RepairReport& report)> salvage_companions = {};
  // Leave the companions out in any case, for example because they are corrupt.
  bool drops_companions = false;
};

// `target` must not exist. On the same file system whole tables are linked, not copied.
Result<RepairReport> repair_database(FileSystem& files, const std::string& directory,
                                     const std::string& target, const RepairOptions& options = {});

}  // namespace kvhost::engine
