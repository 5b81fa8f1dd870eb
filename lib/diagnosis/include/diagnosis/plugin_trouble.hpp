// A running component that has had a fault, as a node's status lists it.
//
// Threads:   values.
#pragma once

#include <cstdint>
#include <string>

namespace kvhost::support {

struct PluginTrouble {
  std::string plugin;
  std::string component;
  uint64_t faults = 0;     // since this instance was created
  std::string hang{};      // describes a call that has not returned, or is empty
  bool may_block = false;  // that call may take as long as it needs
};

}  // namespace kvhost::support
