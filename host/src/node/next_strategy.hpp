// Reads the configuration again for a change of strategy, and checks all of it as a start would.
//
// Threads:   the control thread.
// Errors:    CONFIG_ERROR, and those of OwnProgram::check().
#pragma once

#include "node/components_owner.hpp"

namespace kvhost::host {

Result<NextStrategy> read_next_strategy(const NodeContext& context,
                                        const MembershipOwner& membership,
                                        const ComponentsOwner& components);

}  // namespace kvhost::host
