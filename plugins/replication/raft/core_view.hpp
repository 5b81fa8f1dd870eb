// Converts the status that the core reports into the strategy's view.
//
// Threads:   any.
// Lifetime:  the view owns its strings.
// Errors:    throws if the text is not the JSON of raftnode.nodeStatus.
#pragma once

#include <string_view>

#include "kvhost/strategy_view.hpp"

namespace kvhost::raft {

StrategyView view_of_status(std::string_view text);

}  // namespace kvhost::raft
