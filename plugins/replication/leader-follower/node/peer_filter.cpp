#include "node/peer_filter.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/address.hpp"

namespace kvhost::leader_follower {

void PeerFilter::set_members(const std::vector<Member>& members) {
  auto earlier = std::exchange(addresses_, {});
  for (const std::vector<Member>* const list : {&configured_, &members}) {
    for (const Member& member : *list) {
      const auto address = Address::parse(member.address);
      if (address) addresses_[address->host].merge(earlier[address->host]);
    }
  }
  resolve();
}

void PeerFilter::resolve() {
  resolved_at_ = std::chrono::steady_clock::now();
  for (auto& [host, addresses] : addresses_) {
    boost::system::error_code is_name;
    const auto numeric = boost::asio::ip::make_address(host, is_name);
    if (!is_name) addresses = {numeric};
    if (!is_name || host.empty()) continue;
    ++lookups_in_flight_;
    resolver_.async_resolve(
        host, "", [this, name = host](boost::system::error_code failure, const auto& found) {
          --lookups_in_flight_;
          const auto known = addresses_.find(name);
          if (failure || known == addresses_.end()) return;
          known->second.clear();
          for (const auto& entry : found) known->second.insert(entry.endpoint().address());
        });
  }
}

bool PeerFilter::admits(boost::asio::ip::address source) {
  if (source.is_v6() && source.to_v6().is_v4_mapped()) {
    source = boost::asio::ip::make_address_v4(boost::asio::ip::v4_mapped, source.to_v6());
  }
  const auto has_source = [&](const auto& host) { return host.second.contains(source); };
  if (source.is_loopback() || std::ranges::any_of(addresses_, has_source)) return true;
  constexpr std::chrono::milliseconds kPause(500);
  if (lookups_in_flight_ == 0 && std::chrono::steady_clock::now() > resolved_at_ + kPause)
    resolve();
  return false;
}

}  // namespace kvhost::leader_follower
