#include "unit/healing_simulation/links.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <utility>
#include <vector>

#include "protocol/host_contact.hpp"
#include "unit/healing_simulation/process.hpp"

namespace kvhost::simulation {
namespace {

constexpr Nanos kPing = 500 * kMillisecond;
constexpr Nanos kSilence = 4 * kSecond;

}  // namespace

void Links::start() {
  own_.after(own_.world.time.below(kPing), [this] { look(); });
}

void Links::look() {
  own_.after(kPing, [this] { look(); });
  for (const auto& [key, link] : std::map(links_)) {
    own_.world.time.now() - link.heard > kSilence ? drop(key) : ping(key);
  }
  for (const lf::Member& member : own_.replica().targets()) {
    if (!links_.contains(member.key())) dial(member);
  }
}

void Links::dial(const lf::Member& member) {
  World& world = own_.world;
  Machine& there = *world.at(member.address);
  if (there.process == nullptr || !world.reaches(own_.machine, there) ||
      !world.reaches(there, own_.machine)) {
    return own_.replica().unreachable(member.key(), world.time.now());
  }
  if (there.is_paused) return;
  Strategy& peer = there.process->strategy();
  // Both sides send their greetings before they read the other's.
  const auto greet = [&](Strategy& from, Strategy& to, bool is_dialed) {
    return [&to, &world, is_dialed, hello = from.replica().own_hello(""),
            report = from.keys.with_keys(from.monitor().report())](lf::PeerHello& admitted) {
      Status verdict;
      to.feed([&](lf::Replica& replica, lf::Actions& out) {
        replica.greeted(admitted = hello, world.time.now(), out);
        verdict = lf::admit_peer(
            replica, hello, [&] { return to.links.take_report(hello.id, report, is_dialed); }, out);
      });
      return verdict.is_ok();
    };
  };
  const auto greet_peer = greet(own_, peer, false);
  const auto greet_own = greet(peer, own_, true);
  lf::PeerHello of_own;
  lf::PeerHello of_peer;
  const bool is_admitted = greet_peer(of_own);
  const bool admits = greet_own(of_peer);
  world.record.greeted(own_.machine, there, is_admitted && admits);
  if (!is_admitted || !admits) return;
  const uint64_t session = world.time.number();
  peer.links.add(own_.machine, session, of_own);
  add(there, session, of_peer);
}

void Links::add(Machine& peer, uint64_t session, const lf::PeerHello& hello) {
  drop(hello.key());
  const Nanos now = own_.world.time.now();
  links_[hello.key()] = {&peer, session, now};
  own_.feed([&](lf::Replica& replica, lf::Actions& out) { replica.peer_up(hello, now, out); });
}

Status Links::take_report(const std::string& id, const boost::json::value& report, bool is_dialed) {
  KVHOST_TRY(own_.keys.take_report(id, report));
  const std::vector<lf::Member> others = own_.replica().others();
  return own_.monitor().take_report(
      id, &report, {std::ranges::count(others, id, &lf::Member::id) != 0, is_dialed});
}

void Links::ping(lf::NodeKey to) {
  const boost::json::value report = own_.keys.with_keys(own_.monitor().report());
  call(to, [id = own_.machine.id, report](Strategy& peer) {
    if (!peer.links.take_report(id, report, false)) return peer.links.drop(lf::node_key(id));
    Timeline& time = peer.world.time;
    if (!peer.world.are_reports_late || !time.one_in(4)) return;
    peer.after(time.below(8 * kSecond), [&peer, id, report] {
      static_cast<void>(peer.links.take_report(id, report, false));
    });
  });
}

void Links::call(lf::NodeKey to, std::function<void(Strategy&)> then) {
  const auto link = links_.find(to);
  if (link == links_.end()) return;
  Machine& there = *link->second.peer;
  if (there.process == nullptr || !own_.world.reaches(own_.machine, there)) return;
  Strategy& peer = there.process->strategy();
  peer.after(kMillisecond, [&peer, from = own_.replica().self(), session = link->second.session,
                            then = std::move(then)] {
    const auto back = peer.links.links_.find(from);
    if (back == peer.links.links_.end() || back->second.session != session) return;
    back->second.heard = peer.world.time.now();
    then(peer);
  });
}

void Links::send(lf::NodeKey to, lf::Message message) {
  call(to, [from = own_.replica().self(), message = std::move(message)](Strategy& peer) mutable {
    peer.feed([&](lf::Replica& replica, lf::Actions& out) {
      replica.receive(from, std::move(message), peer.world.time.now(), out);
    });
  });
}

Machine* Links::machine_of(lf::NodeKey peer) const {
  const auto link = links_.find(peer);
  return link == links_.end() ? nullptr : link->second.peer;
}

void Links::drop(lf::NodeKey peer) {
  call(peer, [from = own_.replica().self()](Strategy& other) { other.links.drop(from); });
  if (links_.erase(peer) == 0) return;
  own_.feed([&](lf::Replica& replica, lf::Actions& out) {
    replica.peer_down(peer, own_.world.time.now(), out);
  });
}

void Links::drop_all() {
  while (!links_.empty()) drop(links_.begin()->first);
}

void Links::drop_former_members() {
  for (const auto& [key, link] : std::map(links_)) {
    const auto peer = own_.replica().peers().find(key);
    if (!own_.replica().is_welcome(peer->second.hello)) drop(key);
  }
}

void Links::hang_up() {
  for (const auto& [key, link] : links_) {
    call(key, [from = own_.replica().self()](Strategy& other) { other.links.drop(from); });
  }
}

}  // namespace kvhost::simulation
