// `kvctl init --add-node`: the configuration of a node that joins a running cluster.
//
// Threads:   pure functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "init/init_layout.hpp"

namespace kvhost::kvctl {

// The option `peers`, with all of `group` but `node`.
std::string peers_option(const NewNode& node, const std::vector<NewNode>& group);

// Turns the node.toml of `model` into that of `joiner`, and so keeps the operator's roles and other
// settings. Returns nothing if the id or the addresses are not as `kvctl init` wrote them.
std::optional<std::string> adapt_node_file(std::string text, const NewNode& model,
                                           const NewNode& joiner,
                                           const std::vector<NewNode>& group);

// The commands that make a member of the running node.
std::string joining_steps(const NewNode& joiner);

// The lines of an adapted file with listeners that an operator has added, and that cannot stay.
std::vector<std::string> unadapted_listeners(const std::string& text, const NewNode& model,
                                             const NewNode& joiner);

}  // namespace kvhost::kvctl
