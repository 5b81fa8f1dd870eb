#include "replica/replica_monitor.hpp"

#include <string>

#include "replica/seal.hpp"

namespace kvhost::host {

std::string_view comparison_entry() {
  static const std::string entry = [] {
    engine::WriteBatch batch;
    batch.require_version(kSealSpace, "c", 0);  // This key never exists.
    return std::string(batch.bytes());
  }();
  return entry;
}

}  // namespace kvhost::host
