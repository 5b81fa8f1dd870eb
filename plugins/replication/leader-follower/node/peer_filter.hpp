// Protected mode on the replication port: admits connections only from loopback and from the hosts
// of known nodes. Host names are resolved in the background, and again after a refusal. A peer
// whose address has changed is therefore admitted when it retries.
//
// Threads:   the loop's.
// Lifetime:  close() before the loop ends.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "protocol/members.hpp"

namespace kvhost::leader_follower {

class PeerFilter {
 public:
  // `configured` stay admitted, whatever set_members() says.
  PeerFilter(boost::asio::io_context& loop, std::vector<Member> configured)
      : resolver_(loop), configured_(std::move(configured)) {}

  void set_members(const std::vector<Member>& members);
  bool admits(boost::asio::ip::address source);
  void close() { resolver_.cancel(); }

 private:
  void resolve();

  boost::asio::ip::tcp::resolver resolver_;
  const std::vector<Member> configured_;
  std::map<std::string, std::set<boost::asio::ip::address>> addresses_;  // by host
  std::size_t lookups_in_flight_ = 0;
  std::chrono::steady_clock::time_point resolved_at_;
};

}  // namespace kvhost::leader_follower
