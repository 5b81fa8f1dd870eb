// How bytes and tables look on a terminal and in JSON.
//
// Threads:   pure functions.
#pragma once

#include <boost/json.hpp>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "document/replies.hpp"
#include "kvhost/client/types.hpp"
#include "kvhost/shell_text.hpp"

namespace kvhost::kvctl {

// NOLINTBEGIN(misc-unused-using-decls): the files that include this one use them.
using http::plain_json;
using http::put_bytes;
// NOLINTEND(misc-unused-using-decls)

// On one line: control bytes, backslashes and what is no UTF-8 as \xNN.
std::string printable(std::string_view bytes);
// The same for the engine's words, whose keys are printable already: backslashes stay.
std::string one_line(std::string_view words);
// Characters of UTF-8 text; each is taken to be one column wide.
std::size_t display_width(std::string_view text);
std::string human_duration(uint64_t ms);

// The bytes of `name` or `name_base64`; nothing when neither is there or it is no text.
std::optional<std::string> take_bytes(const boost::json::object& object, const std::string& name);
// All that `in` gives. IO_ERROR, with `place`, where reading fails, as it does from a directory.
// Stops reading, with TOO_LARGE, as soon as the input exceeds `max_bytes`, and also the result of
// `raised_limit`, which is not called for smaller input.
Result<std::string> read_all(std::istream& in, const std::string& place, uint64_t max_bytes,
                             const std::function<Result<uint64_t>()>& raised_limit = {});
// Input of up to this size is read before kvctl connects, because its producer may take long.
inline constexpr uint64_t kUnaskedInputBytes = uint64_t{64} << 20;
boost::json::object entry_json(const client::Entry& entry, bool with_value = true);

// Columns as wide as their longest cell, two blanks apart; the first row is the head.
std::string table(const std::vector<std::vector<std::string>>& rows);
// One line per leaf: "engine.levels[0].bytes  123".
std::vector<std::vector<std::string>> flatten(const boost::json::value& value);
std::string flat_text(const boost::json::value& value);

}  // namespace kvhost::kvctl
