// How the client keeps its shard map current, and reaches all shards.
#include <algorithm>
#include <thread>

#include "client_impl.hpp"

namespace kvhost::client {
namespace {

// Between two attempts that had the same map.
constexpr int kRoutePauseMs = 20;
// For a map that asynchronous calls wait for.
constexpr std::chrono::milliseconds kRefreshTimeout{1000};

}  // namespace

CallOptions Client::Impl::until(CallOptions options, TimePoint deadline) {
  const auto left = deadline - std::chrono::steady_clock::now();
  options.timeout =
      std::max(std::chrono::ceil<std::chrono::milliseconds>(left), std::chrono::milliseconds(1));
  return options;
}

Result<ShardView> Client::Impl::view_at(Endpoints& endpoints, const CallOptions& options,
                                        std::string* source) {
  std::shared_ptr<Channel> channel;
  Result<ShardView> view = call(
      endpoints, options, Effect::kRead,
      [](auto& encoder, uint64_t id, const auto&) { encoder.shard_view(id); }, to_shard_view,
      &channel);
  if (view && source != nullptr) *source = channel->facts().endpoint;
  return view;
}

Result<bool> Client::Impl::learn_from(Endpoints& endpoints, const CallOptions& options) {
  std::string source;
  KVHOST_TRY_ASSIGN(const ShardView view, view_at(endpoints, options, &source));
  if (!view.ownership.is_suspended) return routes.learn(view, source);
  // A group that has been replaced does not know where its successor is, but the others do.
  const bool is_first_map = !routes.has_map() && routes.learn(view, source);
  for (const ShardRoutes::Route& route : routes.all()) {
    if (route.shard == view.ownership.shard) continue;
    const Result<ShardView> other = view_at(*route.endpoints, options, &source);
    if (other && !other->ownership.is_suspended)
      return routes.learn(*other, source) || is_first_map;
  }
  return is_first_map;
}

Result<bool> Client::Impl::spans_shards(const CallOptions& options) {
  if (options.snapshot != 0 || !routes.home.options().routes) return false;
  if (!routes.has_map()) {
    KVHOST_TRY_ASSIGN(const auto channel, routes.home.channel(deadline_of(options)));
    if (channel->is_sharded()) KVHOST_TRY(learn_from(routes.home, options).status());
  }
  return routes.has_map() && options.space == 0;
}

bool Client::Impl::reroute(const Status& failure, Endpoints& endpoints, TimePoint deadline) {
  const auto has_time = [&] {
    return std::chrono::steady_clock::now() + std::chrono::milliseconds(2 * kRoutePauseMs) <
           deadline;
  };
  const auto learns = [&](Endpoints& source) { return learn_from(source, until({}, deadline)); };
  if (!routes.home.options().routes || !has_time()) return false;
  if (failure.code() == StatusCode::WRONG_SHARD) {
    if (!learns(endpoints).value_or(false)) {
      std::this_thread::sleep_for(std::chrono::milliseconds(kRoutePauseMs));
    }
    return true;
  }
  if (failure.code() != StatusCode::CONNECTION_FAILED || !routes.has_map()) return false;
  // The shard may have been removed, or its nodes replaced.
  for (const ShardRoutes::Route& route : routes.all()) {
    if (route.endpoints == &endpoints || !has_time()) continue;
    if (const Result<bool> has_changed = learns(*route.endpoints)) return *has_changed;
  }
  return &endpoints != &routes.home && has_time() && learns(routes.home).value_or(false);
}

void Client::Impl::refresh(const Status& failure, Endpoints& endpoints) {
  reroute(failure, endpoints, std::chrono::steady_clock::now() + kRefreshTimeout);
}

void Client::Impl::send(const AsyncCall& call, Endpoints& owner, bool may_block, OnReply on_reply) {
  const auto channel =
      call.is_write ? owner.channel_in_order(call.deadline) : owner.channel(call.deadline);
  if (!channel) return on_reply(channel.error());
  Channel::Terms sending =
      terms(call.deadline, call.is_write ? Effect::kWrite : Effect::kRead, false);
  sending.may_block = may_block;
  (*channel)->submit(sending, std::move(on_reply), [&](tcp::RequestEncoder& encoder, uint64_t id) {
    encoder.repeat(id, context({}, call.deadline).deadline_ms, call.frame);
  });
}

// A shard's answer covers the slots of its ownership record if that record has the same version
// before and after the answer.
Status Client::Impl::visit_shards(const CallOptions& options, const std::function<void()>& reset,
                                  const Visit& visit) {
  const TimePoint deadline = deadline_of(options);
  // The copy for a drill is the only shard of its map, and has only its own slots.
  bool is_alone = false;
  const auto visit_one = [&](const ShardRoutes::Route& route) -> Result<SlotSet> {
    Endpoints& shard = *route.endpoints;
    KVHOST_TRY_ASSIGN(const ShardView before, view_at(shard, until({}, deadline)));
    if (before.ownership.is_suspended) {
      return Status(StatusCode::WRONG_SHARD, "it is suspended; see `kvctl shard status`");
    }
    if (before.ownership.served() != route.slots) return SlotSet();
    KVHOST_TRY(visit(shard, until(options, deadline), before));
    KVHOST_TRY_ASSIGN(const ShardView after, view_at(shard, until({}, deadline)));
    is_alone = after.map.shards.size() == 1;
    return after.version == before.version ? after.ownership.served() : SlotSet();
  };
  for (;; reset()) {
    Status failure(StatusCode::WRONG_SHARD,
                   "some slots are moving, or no shard serves them; see `kvctl shard status`");
    Endpoints* failed = &routes.home;
    SlotSet covered;
    for (const ShardRoutes::Route& route : routes.all()) {
      if (route.slots.empty()) continue;
      const Result<SlotSet> served = visit_one(route);
      if (served && *served == route.slots) {
        covered = covered | *served;
        continue;
      }
      if (!served) failure = served.error().with_context("shard " + route.shard);
      failed = route.endpoints;
      break;
    }
    if (covered.count() == kSlotCount || (is_alone && routes.all().size() == 1 && !covered.empty()))
      return {};
    if (!reroute(failure, *failed, deadline)) return failure;
  }
}

Status Client::Impl::visit_range(const Range& range, const CallOptions& options,
                                 const std::function<void()>& reset, const Visit& visit) {
  if (!options.at || options.at->is_time()) return visit_shards(options, reset, visit);
  const std::optional<uint32_t> slot = range.slot();
  const auto visit_owner = [&](Endpoints& shard, const CallOptions& rest, const ShardView& view) {
    const SlotSet served = view.ownership.served();
    if (slot && !served.contains(*slot)) return Status();
    if (slot || served == SlotSet::all()) return visit(shard, rest, view);
    return Status(StatusCode::INVALID_ARGUMENT,
                  "each shard has its own versions, but the range spans all shards; name a time, "
                  "or read one key or a range with one hash tag")
        .with_reason(KVH_REASON_SHARD_REQUIRED);
  };
  return visit_shards(options, reset, visit_owner);
}

}  // namespace kvhost::client
