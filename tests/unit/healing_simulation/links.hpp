// A model of the plugin's mesh. Both sides dial, a greeting and every ping carry the host's report,
// and a link ends when it is silent or when a host rejects a report.
#pragma once

#include <boost/json/fwd.hpp>
#include <functional>
#include <map>

#include "unit/healing_simulation/machine.hpp"

namespace kvhost::simulation {

class Strategy;

class Links {
 public:
  explicit Links(Strategy& own) : own_(own) {}
  void start();

  void send(lf::NodeKey to, lf::Message message);
  // Runs `then` on the peer, if the link carries it there.
  void call(lf::NodeKey to, std::function<void(Strategy& peer)> then);
  // Null without a link.
  Machine* machine_of(lf::NodeKey peer) const;
  void drop_all();
  void drop_former_members();
  // The kernel closes the sockets of a process that has ended.
  void hang_up();

 private:
  struct Link {
    Machine* peer = nullptr;
    uint64_t session = 0;
    Nanos heard = 0;
  };
  void look();
  void dial(const lf::Member& member);
  void ping(lf::NodeKey to);
  Status take_report(const std::string& id, const boost::json::value& report, bool is_dialed);
  void add(Machine& peer, uint64_t session, const lf::PeerHello& hello);
  void drop(lf::NodeKey peer);

  Strategy& own_;
  std::map<lf::NodeKey, Link> links_;
};

}  // namespace kvhost::simulation
