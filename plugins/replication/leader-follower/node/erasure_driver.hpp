// Follows kvh_state_facts.erase_through: it has the replica cut its log until the journal confirms
// the erasure. The journal is asked first, so a restart after an erasure keeps the retained log.
//
// Threads:   the loop's.
// Lifetime:  borrows its arguments, and must outlive the loop's last handler.
// Errors:    a failed attempt is logged, and repeated a second later.
#pragma once

#include <boost/asio/io_context.hpp>
#include <cstdint>

#include "kvhost/context.hpp"
#include "kvhost/replication.hpp"
#include "node/journal_driver.hpp"
#include "protocol/replica.hpp"

namespace kvhost::leader_follower {

class ErasureDriver {
 public:
  ErasureDriver(boost::asio::io_context& loop, Replica& replica, JournalDriver& journal,
                StateMachine machine, Log log)
      : loop_(loop), replica_(replica), journal_(journal), machine_(machine), log_(log) {}

  void tick(Nanos now);
  // The value for kvh_view.erased_through.
  uint64_t erased_through() const { return erased_through_; }

 private:
  void answered(uint64_t index, const Result<bool>& is_complete);

  boost::asio::io_context& loop_;
  Replica& replica_;
  JournalDriver& journal_;
  const StateMachine machine_;
  const Log log_;
  uint64_t erased_through_ = 0;
  Nanos next_attempt_ = 0;
  bool is_in_flight_ = false;
  StatusCode last_outcome_ = StatusCode::OK;
};

}  // namespace kvhost::leader_follower
