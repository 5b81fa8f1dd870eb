// The rules of Redis Cluster that a sharded node applies to commands.
//
// Threads:   the session's.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "command/command.hpp"

namespace kvhost::resp {

inline constexpr std::string_view kCrossSlotError =
    "CROSSSLOT Keys in request don't hash to the same slot";

inline bool may_have_several_keys(const Command& command) {
  return command.first_key != command.last_key || command.has(kMovableKeys);
}

// Checks that the keys of one or more commands share a slot.
class OneSlot {
 public:
  // Returns false if the command has a key of another slot.
  bool add(const Command& command, Arguments words);
  bool is(uint16_t slot) const { return slot_ == slot; }

 private:
  std::optional<uint16_t> slot_;
};

// Whether the client may select the databases 1 to 15.
bool has_other_databases(Session& session);

}  // namespace kvhost::resp
