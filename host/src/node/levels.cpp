#include "node/levels.hpp"

#include <cstdlib>
#include <string_view>

#include "kvhost/assert.hpp"
#include "kvhost/datadir/strategy_record.hpp"

namespace kvhost::host {
namespace {

void put_in_force(Members& members, uint64_t level, const std::string& owner, ComponentLog& log) {
  KVHOST_ASSERT(level > members.level() && level <= members.own_levels().supported,
                "the feature level would fall, or rise above what this node supports");
  const std::string before(oldest_release(members.level()));
  const std::string after(oldest_release(level));
  members.set_level(level);
  if (after == before) return;
  log.warning("a feature that is turned on needs kvhost " + after + " or later, so this " + owner +
              " can no longer return to " + before);
}

}  // namespace

NodeLevels configured_levels() {
  NodeLevels levels;
  const char* const test = ::secure_getenv("KVHOST_TEST_FEATURE");
  if (KVHOST_CHECKS_INVARIANTS == 0 || test == nullptr) return levels;
  ++levels.supported;
  if (std::string_view(test) == "on") levels.wanted = levels.supported;
  return levels;
}

void raise_cluster_level(Members& members, bool is_leader, const std::string& data_dir,
                         ComponentLog& log) {
  const uint64_t level = members.reachable_level(is_leader);
  if (level <= members.level()) return;
  if (!write_feature_level(engine::posix_file_system(), data_dir, level)) return;
  put_in_force(members, level, "cluster", log);
  log.info("the cluster's feature level is now " + std::to_string(level) +
           "; versions of kvhost that lack this level can no longer join");
}

void raise_standalone_level(Members& members, ComponentLog& log) {
  const uint64_t wanted = members.own_levels().wanted;
  if (wanted > kLastAutomaticLevel) put_in_force(members, wanted, "node", log);
}

}  // namespace kvhost::host
