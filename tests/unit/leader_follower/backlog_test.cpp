// What happens while large messages wait for a slow link.
#include <algorithm>
#include <catch2/catch.hpp>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "unit/leader_follower/story_cluster.hpp"
#include "wire/frame.hpp"
#include "wire/message_codec.hpp"
#include "wire/outbox.hpp"

namespace kvhost::leader_follower::testing {
namespace {

// Both ends of a link.
struct OutboxLink {
  Outbox outbox;
  FrameReader frames{1 << 30};
  FrameReader pieces{1 << 30};
  std::vector<std::string> received;
  int piece_count = 0;

  void write_once() {
    const std::string_view bytes = outbox.begin_write();
    CHECK(bytes.size() < 2 * Outbox::kPieceBytes + 1000);
    frames.feed(bytes);
    outbox.end_write();
    for (auto frame = next_of(frames); frame; frame = next_of(frames)) {
      if (frame->type != kPieceFrame) {
        received.push_back(*frame->payload);
        continue;
      }
      ++piece_count;
      pieces.feed(*frame->payload);
      for (auto inner = next_of(pieces); inner; inner = next_of(pieces)) {
        received.push_back(*inner->payload);
      }
    }
  }

  // Sends the messages after the first write of `large`. Returns the order in which they arrive,
  // with 0 for `large`, and -1 for anything that was not sent.
  std::vector<int> order_behind(const Message& large, std::vector<Message> messages) {
    outbox.add(large);
    write_once();
    for (const Message& message : messages) outbox.add(message);
    while (outbox.bytes() != 0) write_once();
    messages.insert(messages.begin(), large);
    std::vector<int> order(received.size(), -1);
    for (std::size_t i = 0; i < messages.size(); ++i) {
      std::string payload;
      encode(messages[i], payload);
      for (std::size_t at = 0; at < received.size(); ++at) {
        if (received[at] == payload) order[at] = static_cast<int>(i);
      }
    }
    return order;
  }

  static std::optional<Frame> next_of(FrameReader& reader) {
    auto frame = reader.next();
    REQUIRE(frame.has_value());
    return *frame;
  }
};

Append append_of_sizes(const std::vector<std::size_t>& sizes) {
  Append append;
  for (const std::size_t size : sizes) {
    const uint64_t index = append.entries.size() + 1;
    const std::string body(size, static_cast<char>('a' + index));
    append.entries.push_back(
        Entry::order(index, {1, 1}, EntryKind::kBatch, 1, draft_payload(body)));
  }
  return append;
}

std::vector<Message> messages_of_both_kinds() {
  return {
      Append{.commit = 1},
      Append{.commit = 2, .may_overtake = true},
      Forward{.request = 3, .batches = {draft_payload("write")}},
      Forward{.request = 4, .kind = ForwardKind::kBarrier},
      ForwardReply{.request = 5, .outcomes = {std::string(100'000, 'x')}},
      ForwardReply{.request = 6},
      append_of_sizes({300'000, 7}),
      PositionAsk{.round = 8},
      AppendReply{.match = 9},
  };
}

}  // namespace

TEST_CASE("backlog: small urgent messages overtake a large one, and the others keep their order") {
  // The first batch is copied, and the second one is shared with the log.
  const std::size_t size = GENERATE(200'000, 3'000'000);
  OutboxLink link;
  link.outbox.use_pieces();
  CHECK(link.order_behind(append_of_sizes({10, size, 10}), messages_of_both_kinds()) ==
        std::vector{2, 4, 6, 8, 9, 0, 1, 3, 5, 7});
}

TEST_CASE("backlog: a peer of an earlier release gets whole frames in their order") {
  OutboxLink link;
  CHECK(link.order_behind(append_of_sizes({3'000'000}), messages_of_both_kinds()) ==
        std::vector{0, 1, 2, 3, 4, 5, 6, 7, 8, 9});
  CHECK(link.piece_count == 0);
}

TEST_CASE("backlog: small messages become pieces only when they pile up") {
  OutboxLink link;
  link.outbox.use_pieces();
  CHECK(link.order_behind(append_of_sizes({1000}), {Append{}}) == std::vector{0, 1});
  CHECK(link.piece_count == 0);

  link.received.clear();
  for (int i = 0; i < 1000; ++i) link.outbox.add(append_of_sizes({1000}));
  link.outbox.add_frame(kPingFrame, "ping");
  link.write_once();
  CHECK(std::ranges::count(link.received, "ping") == 1);
  while (link.outbox.bytes() != 0) link.write_once();
  CHECK(link.received.size() == 1001);
}

TEST_CASE("backlog: the leader overtakes it with heartbeats, and does not send the entries again") {
  uint64_t queued_bytes = 0;
  Cluster cluster({}, [&](ReplicaSettings& settings) {
    settings.window_bytes = 16 << 20;
    settings.queued_bytes = [&](NodeKey) { return queued_bytes; };
  });
  cluster.simulation.run_for(100 * kMillisecond);
  const NodeKey slow = cluster.node(1).key;
  const uint64_t stored = cluster.node(0).replica->match_index(slow);
  queued_bytes = 1 << 20;
  cluster.simulation.block(0, 1, true);
  REQUIRE(cluster.put(0, "k", "v").status.is_ok());

  std::vector<std::pair<uint64_t, bool>> heartbeats;
  cluster.simulation.feed(cluster.node(0), [&](Replica& leader, Actions& out) {
    const Nanos later = cluster.simulation.now() + 5 * kSecond;
    leader.tick(later, out);
    leader.settle(later, out);
    for (const Send& send : out.sends) {
      if (send.to != slow) continue;
      const auto& append = std::get<Append>(send.message);
      if (append.entries.empty()) heartbeats.emplace_back(append.prev.index, append.may_overtake);
    }
  });
  // A stream that restarts would probe at `stored`, and in order.
  REQUIRE_FALSE(heartbeats.empty());
  CHECK(heartbeats.back() == std::pair(stored, true));
  CHECK(std::ranges::count(heartbeats, std::pair(stored, false)) == 0);
}

TEST_CASE("backlog: the cluster survives faults of every kind while backlogs come and go") {
  for (uint64_t seed = 8001; seed <= 8040; ++seed) {
    Simulation simulation({.seed = seed});
    simulation.set_settings([&](ReplicaSettings& settings) {
      settings.window_bytes = 16 << 20;
      settings.queued_bytes = [&](NodeKey peer) -> uint64_t {
        return (simulation.now() / (300 * kMillisecond) + peer) % 2 == 0 ? 1 << 20 : 0;
      };
    });
    INFO("seed " << seed);
    REQUIRE(simulation.run().empty());
  }
}

}  // namespace kvhost::leader_follower::testing
