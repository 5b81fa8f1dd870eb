// Whether the tree hides a record from every reader, by a newer version, a delete or a range
// delete in any SSTable. An ordinary merge sees only what its own inputs hide.
//
// Such a record can be dropped even while other jobs run: they keep the newer record, or one that
// hides it in turn, for as long as an older SSTable may hold its key.
//
// Threads:   any.
// Lifetime:  borrows the version and the tables.
// Errors:    none. An SSTable that cannot be read hides nothing.
#pragma once

#include "compaction/compaction_host.hpp"
#include "format/record.hpp"
#include "version/table_cache.hpp"
#include "version/version.hpp"

namespace kvhost::engine {

// Returns the oldest sequence number that a reader may use. Take the Version before you call it.
SequenceNumber oldest_reader_of(CompactionHost& host);

struct NewerData {
  const Version& version;
  TableCache& tables;
  SequenceNumber oldest_reader;

  bool hides(const Record& record) const;
};

}  // namespace kvhost::engine
