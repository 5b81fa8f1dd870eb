// The results of a benchmark as JSON rows, and what is shown of them: a table on the terminal, one
// in Markdown, and the rows of several runs merged into one.
//
// Errors:    std::runtime_error, by merge_files() with the file's name, by compare() when the
//            engines have read different things.
#pragma once

#include <boost/json.hpp>
#include <string>
#include <vector>

#include "calibration.hpp"
#include "profile.hpp"

namespace kvbench {

using Samples = std::vector<boost::json::object>;  // one engine's rounds of a row

double number(const boost::json::object& object, const char* name);

// One row: the ratio of the rounds with its interval, and medians of both sides; of stalls the
// worst round. A figure that does not apply to the row is 0.
boost::json::object compare(const Row& row, const std::string& peer, const Samples& ours,
                            const Samples& theirs, const Machine& machine);

boost::json::object to_json(const Machine& machine);

void print_machine(const Machine& machine);
void print_head();
void print_row(const boost::json::object& row);
std::string markdown_table(const boost::json::array& rows);

// {"machine", "rows", "left_out"} of all files; of rows with the same workload, keys, codec and
// peer the last one stays.
boost::json::object merge_files(const std::vector<std::string>& files);

}  // namespace kvbench
