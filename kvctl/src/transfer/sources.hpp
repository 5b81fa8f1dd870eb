// The sources of an import. Each passes its rows to the Importer as it reads them.
//
// Threads:   one.
// Errors:    a source returns an error only if it cannot continue to the next row.
#pragma once

#include <chrono>
#include <string>

#include "transfer/importer.hpp"
#include "transfer/row_layout.hpp"
#include "transfer/text_input.hpp"

namespace kvhost::kvctl {

// JSON Lines, an array of such objects, or the output of `etcdctl get -w json`.
Status read_json_rows(TextInput& input, const RowLayout& layout, Importer& importer);
Status read_csv_rows(TextInput& input, const RowLayout& layout, Importer& importer);

struct RedisSource {
  std::string url;
  std::string default_password;  // applies if the URL has none
  std::chrono::milliseconds timeout;
  bool is_single_node = false;  // if so, the other primaries of a cluster are not read
};
Status read_redis_rows(const RedisSource& source, Importer& importer);

}  // namespace kvhost::kvctl
