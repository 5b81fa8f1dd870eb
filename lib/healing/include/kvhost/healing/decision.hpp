// Every outcome of the Arbiter. A simulation counts them, and fails if it never reaches one.
#pragma once

#include <boost/describe/enum.hpp>
#include <cstdint>

namespace kvhost::host {

// The first six allow a step, and the others make it wait.
BOOST_DEFINE_FIXED_ENUM_CLASS(Decision, uint8_t, kRebuild, kReplace, kAdd, kHandOver, kWithdraw,
                              kRefillLog, kReplicasDiffer, kNoSource, kNoSpace, kNotItsTurn,
                              kLeaderIsCorrupt, kNotAMember, kMemberIsConnected, kOtherAddress,
                              kRemovedByOperator, kQuorumBelowMajority, kEvenVoters,
                              kNoQuorumWithout, kOtherIsJoining, kQuorumNeedsIt)

}  // namespace kvhost::host
