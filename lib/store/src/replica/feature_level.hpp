// The feature levels, and the releases that understand them.
//
// A node can return to an earlier release for as long as its level is one of that release. So a
// level above kLastAutomaticLevel comes into force only when a feature asks for it, and the feature
// writes nothing in a new format before that.
//
// Threads:   values.
// Format:    docs/protocols/member-reports.md
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "kvhost/version.h"

namespace kvhost::host {

// Raise this with every new operation or format that a node stores or sends to its peers.
inline constexpr uint64_t kFeatureLevel = 8;
// A cluster rises up to this level as soon as all its members support it.
inline constexpr uint64_t kLastAutomaticLevel = 7;
// From this level on, batches and checkpoints may be encrypted.
inline constexpr uint64_t kEncryptionLevel = 8;
// From this level on, the leader stores the uptime by which leases age.
inline constexpr uint64_t kLeaseUptimeLevel = 6;
// From this level on, members read SSTables of version 2, which travel in checkpoints.
inline constexpr uint64_t kTableFormat2Level = 5;
// From this level on, a digest of the state covers the key space of services.
inline constexpr uint64_t kServiceSpaceLevel = 3;

// The release that began each level from kLastAutomaticLevel on.
inline constexpr std::array<std::string_view, 2> kFirstReleases = {"0.5.0", "0.6.0"};
static_assert(kFirstReleases.size() == kFeatureLevel - kLastAutomaticLevel + 1,
              "each feature level needs the release that began it");

// The oldest release to which a node at this level can return. No return is promised to the
// releases before 0.5.0.
constexpr std::string_view oldest_release(uint64_t level) {
  if (level > kFeatureLevel) return KVHOST_VERSION;
  return kFirstReleases.at(std::max(level, kLastAutomaticLevel) - kLastAutomaticLevel);
}

// A member whose last report is older counts as silent.
inline constexpr int64_t kReportLifetimeMs = 10'000;

struct NodeLevels {
  uint64_t supported = kFeatureLevel;
  // The highest one that this node's configuration and its files need.
  uint64_t wanted = kLastAutomaticLevel;
};

}  // namespace kvhost::host
