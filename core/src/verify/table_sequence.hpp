// Reads tables one after the other, and keeps only the current one open. A check or a repair then
// needs memory and descriptors for each sorted run, not for each table.
//
// Threads:   one.
// Lifetime:  borrows the file system.
// Errors:    those of opening and reading a table, in the iterator's status().
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "format/record_iterator.hpp"
#include "kvhost/engine/file_system.hpp"

namespace kvhost::engine {

// Requires tables in key order that do not overlap. The iterator supports only seek_to_first() and
// steps forward.
std::unique_ptr<RecordIterator> make_table_sequence(FileSystem& files,
                                                    std::vector<std::string> paths);

}  // namespace kvhost::engine
