// The encryption keys of the commands that read stored data themselves.
//
// Threads:   one.
// Lifetime:  a key stays until the process ends.
// Errors:    those of kvhost/host/configured_keys.hpp, and ENCRYPTION_KEY_MISSING from the checks.
#pragma once

#include <string>

#include "command_table.hpp"
#include "remote/listing.hpp"

namespace kvhost::kvctl {

inline constexpr OptionSpec kConfigForKeys = {
    "config", "FILE", "the node's configuration file, if the data is encrypted"};

// Adds the keys of the provider that --config names. If there are any, it also turns off core
// dumps, which would contain them.
Status add_configured_keys(const Invocation& call);

// Both fail if one of the files has a key that was not added, and change nothing.
Status check_stored_keys(const std::string& database);
Status check_listed_keys(const backup::Listing& listing, const std::string& path);

// What to do after ENCRYPTION_KEY_MISSING from a command that takes its keys from --config.
std::string missing_key_remedy(const Invocation& call);

}  // namespace kvhost::kvctl
