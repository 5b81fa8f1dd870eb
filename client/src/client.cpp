#include "kvhost/client/client.hpp"

#include <algorithm>
#include <utility>

#include "client_impl.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::client {

Client::Client(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Client::Client(Client&&) noexcept = default;
Client& Client::operator=(Client&&) noexcept = default;
Client::~Client() = default;

Result<Client> Client::connect(ClientOptions options) {
  auto impl = std::make_unique<Impl>(std::move(options));
  KVHOST_TRY(impl->routes.home.channel().status());
  // Without a map, the first request that reaches the wrong shard fetches one.
  static_cast<void>(impl->spans_shards({}));
  return Client(std::move(impl));
}

// ---- reads

Result<std::optional<Entry>> Client::get(std::string_view key, const CallOptions& options) {
  auto entry = impl_->call_owner(
      key, options, Effect::kRead,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.read(id, context, {&key, 1});
      },
      to_entry);
  if (entry && *entry) (*entry)->key = key;
  return entry;
}

Result<std::vector<std::optional<Entry>>> Client::multi_get(std::span<const std::string> keys,
                                                            const CallOptions& options) {
  if (keys.empty()) return std::vector<std::optional<Entry>>();
  const std::vector<std::string_view> views(keys.begin(), keys.end());
  auto entries = impl_->call_owner(
      keys.front(), options, Effect::kRead,
      [&](auto& encoder, uint64_t id, const auto& context) { encoder.read(id, context, views); },
      to_entries);
  if (!entries) return entries;
  if (entries->size() != keys.size()) {
    return Status(StatusCode::PROTOCOL_ERROR, "asked for " + count_text(keys.size(), "key") +
                                                  ", but the reply has " +
                                                  std::to_string(entries->size()));
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if ((*entries)[i]) (*entries)[i]->key = keys[i];
  }
  return entries;
}

Result<ResolvedMoment> Client::resolve(std::string_view key, const CallOptions& options) {
  Endpoints& owner = impl_->routes.of_key(options.space, key);
  KVHOST_TRY_ASSIGN(const auto channel, owner.channel(impl_->deadline_of(options)));
  KVHOST_TRY(channel->require_history());
  const Range range = Range::of_key(key);
  return impl_->call_owner(
      key, options, Effect::kRead,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.resolve(id, context, view_of(range));
      },
      to_resolved_moment);
}

Result<uint64_t> Client::open_snapshot(const CallOptions& options) {
  if (options.at) return Status(StatusCode::INVALID_ARGUMENT, "at: a snapshot holds the present");
  std::shared_ptr<Channel> channel;
  const auto encode = [](auto& encoder, uint64_t id, const auto& context) {
    encoder.snapshot_open(id, context);
  };
  KVHOST_TRY_ASSIGN(const uint64_t id, impl_->call(impl_->routes.home, options, Effect::kRead,
                                                   encode, to_handle, &channel));
  return snapshot_id(*channel, id);
}

Status Client::close_snapshot(uint64_t snapshot) {
  KVHOST_TRY_ASSIGN(const auto channel, impl_->routes.home.channel(impl_->deadline_of({})));
  // It has ended with its connection.
  if (!check_snapshot(*channel, snapshot)) return {};
  CallOptions options;
  options.snapshot = snapshot;
  return impl_
      ->call(
          impl_->routes.home, options, Effect::kRead,
          [](auto& encoder, uint64_t id, const auto& context) {
            encoder.snapshot_close(id, context.snapshot);
          },
          to_text)
      .status();
}

// ---- writes

Result<WriteResult> Client::write(const WriteBatch& batch, const CallOptions& options) {
  if (batch.empty()) return Status(StatusCode::INVALID_ARGUMENT, "the batch has no operations");
  const auto raw = Impl::raw(batch);
  const auto encode = [&](auto& encoder, uint64_t id, const auto& context) {
    encoder.write(id, context, raw.ops, raw.conditions);
  };
  if (const auto key = Impl::routing_key(batch)) {
    return impl_->call_owner(*key, options, Effect::kWrite, encode, to_write_result);
  }
  KVHOST_TRY_ASSIGN(const bool spans, impl_->spans_shards(options));
  if (!spans) {
    return impl_->call(impl_->only_shard(options), options, Effect::kWrite, encode,
                       to_write_result);
  }
  const auto is_range = [](const kvh_op& op) { return op.type == KVH_OP_DELETE_RANGE; };
  if (!raw.conditions.empty() || !std::ranges::all_of(raw.ops, is_range)) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "a range spans all shards, so a batch that deletes one cannot have other "
                  "operations or conditions");
  }
  WriteResult result;
  std::map<std::string, uint64_t> versions;
  const auto erase = [&](Endpoints& shard, CallOptions rest, const ShardView& view) -> Status {
    // A shard that has gained slots since an earlier attempt must delete the range again.
    if (!rest.request_id.empty()) {
      rest.request_id = std::to_string(std::hash<std::string>()(rest.request_id)) + "@" +
                        std::to_string(view.version);
    }
    KVHOST_TRY_ASSIGN(result, impl_->call(shard, rest, Effect::kWrite, encode, to_write_result));
    versions[view.ownership.shard] = result.version;
    return {};
  };
  const Status erased = impl_->visit_shards(
      options, [] {}, erase);
  result.shard_versions = std::move(versions);
  if (erased.is_ok()) return result;
  if (result.items.empty()) return erased;
  return Status(
      StatusCode::OUTCOME_UNKNOWN,
      "the range was deleted only on some shards; repeat the delete: " + erased.message());
}

Result<uint64_t> Client::put(std::string_view key, std::string_view value,
                             const PutOptions& options) {
  return to_version(write(WriteBatch().put(key, value, options.ttl), options));
}

Result<EraseResult> Client::erase(std::string_view key, const EraseOptions& options) {
  const auto result = write(WriteBatch().erase(key, options.want_existed), options);
  KVHOST_TRY_ASSIGN(const auto version, to_version(result));
  return EraseResult{version, !result->items.empty() && result->items[0].existed};
}

Result<IncrementResult> Client::increment(std::string_view key, int64_t by,
                                          const CallOptions& options) {
  const auto result = write(WriteBatch().increment(key, by), options);
  KVHOST_TRY_ASSIGN(const auto version, to_version(result));
  if (result->items.size() != 1) {
    return Status(StatusCode::PROTOCOL_ERROR,
                  "the reply to an increment does not contain the new value");
  }
  return IncrementResult{result->items[0].number, version};
}

// ---- the node

Result<std::string> Client::command(std::string_view name, std::string_view arguments,
                                    const CallOptions& options) {
  return impl_->call(
      impl_->routes.home, options, Effect::kWrite,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.command(id, context, name, arguments);
      },
      to_text);
}

Result<std::string> Client::info(std::string_view section, const CallOptions& options) {
  return impl_->call(
      impl_->routes.home, options, Effect::kRead,
      [&](auto& encoder, uint64_t id, const auto&) { encoder.info(id, section); }, to_text);
}

Status Client::ping(const CallOptions& options) {
  return impl_
      ->call(
          impl_->routes.home, options, Effect::kRead,
          [](auto& encoder, uint64_t id, const auto&) { encoder.ping(id, "ping"); }, to_text)
      .status();
}

Result<NodeFacts> Client::node() {
  KVHOST_TRY_ASSIGN(const auto channel, impl_->routes.home.channel());
  return channel->facts();
}

Result<ShardView> Client::shards(const CallOptions& options) {
  KVHOST_TRY_ASSIGN(const auto channel, impl_->routes.home.channel(impl_->deadline_of(options)));
  if (channel->is_sharded()) return impl_->view_at(impl_->routes.home, options);
  return Status(StatusCode::NOT_SUPPORTED,
                "the node " + channel->facts().node_id + " is not sharded");
}

// ---- asynchronous calls

void Client::async_get(std::string_view key, const CallOptions& options, OnEntry done) {
  impl_->call_async(
      key, options, Effect::kRead,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.read(id, context, {&key, 1});
      },
      to_entry, std::move(done));
}

void Client::async_put(std::string_view key, std::string_view value, const PutOptions& options,
                       OnVersion done) {
  kvh_op op{};
  op.type = KVH_OP_PUT;
  op.key = detail::to_bytes(key);
  op.value = detail::to_bytes(value);
  op.ttl_ms = options.ttl.count() > 0 ? static_cast<uint64_t>(options.ttl.count()) : 0;
  impl_->call_async(
      key, options, Effect::kWrite,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.write(id, context, {&op, 1}, {});
      },
      [](const Result<tcp::Frame>& reply) { return to_version(to_write_result(reply)); },
      std::move(done));
}

void Client::async_erase(std::string_view key, const CallOptions& options, OnVersion done) {
  kvh_op op{};
  op.type = KVH_OP_DELETE;
  op.key = detail::to_bytes(key);
  impl_->call_async(
      key, options, Effect::kWrite,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.write(id, context, {&op, 1}, {});
      },
      [](const Result<tcp::Frame>& reply) { return to_version(to_write_result(reply)); },
      std::move(done));
}

void Client::async_write(const WriteBatch& batch, const CallOptions& options, OnWrite done) {
  if (batch.empty()) {
    return done(Status(StatusCode::INVALID_ARGUMENT, "the batch has no operations"));
  }
  const auto key = Impl::routing_key(batch);
  if (!key && options.space == 0 && impl_->routes.has_map()) {
    return done(Status(StatusCode::NOT_SUPPORTED,
                       "a range spans all shards; delete it with write(), not async_write()"));
  }
  const auto raw = Impl::raw(batch);
  impl_->call_async(
      key.value_or(""), options, Effect::kWrite,
      [&](auto& encoder, uint64_t id, const auto& context) {
        encoder.write(id, context, raw.ops, raw.conditions);
      },
      to_write_result, std::move(done));
}

}  // namespace kvhost::client
