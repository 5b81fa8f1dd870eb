// The store, as a transport serves it: asynchronous calls with callbacks.
//
// Threads:   any; a callback runs inside the call, or later on a thread of the host's. It must not
//            block; hand over to your own loop.
// Lifetime:  inputs are borrowed until the call returns; what a callback gets, until it returns.
//            The Store is good until the component is destroyed.
// Errors:    callbacks get a Status; the status table says what each code promises. An exception
//            from the last callback of a call is logged, and closes the session's connection.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/abi/store.h"
#include "kvhost/context.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/detail/store_calls.hpp"
#include "kvhost/moment.hpp"

namespace kvhost {

enum class ReadLevel : uint32_t {
  kDefault = KVH_READ_DEFAULT,
  kLocal = KVH_READ_LOCAL,
  kLeader = KVH_READ_LEADER,
  kLinearizable = KVH_READ_LINEARIZABLE,
};

// The circumstances of one request.
struct Call {
  uint64_t session = 0;
  uint32_t space = 0;
  ReadLevel read_level = ReadLevel::kDefault;
  uint64_t deadline_ns = 0;  // absolute CLOCK_MONOTONIC; 0 = the node's request_timeout
  uint64_t token = 0;        // to cancel by
  uint64_t snapshot = 0;
  std::string_view request_id;  // a retry with the same id is applied once
  std::string_view trace;
  // For read(), open_cursor() and estimate_keys(): the past state to read. It overrides `snapshot`.
  std::optional<Moment> at{};
  bool is_tracked = false;       // see KVH_CALL_TRACKED, and tracking.hpp
  bool keeps_preceding = false;  // see KVH_CALL_KEEP_PRECEDING
  bool reads_on_follower = false;  // see KVH_CALL_READS_ON_FOLLOWER

  kvh_call to_abi() const {
    const uint32_t at_flag = at && at->is_time() ? KVH_CALL_AT_TIME : KVH_CALL_AT_VERSION;
    return {sizeof(kvh_call),
            space,
            static_cast<uint32_t>(read_level),
            (at ? at_flag : 0) | (is_tracked ? KVH_CALL_TRACKED : 0) |
                (keeps_preceding ? KVH_CALL_KEEP_PRECEDING : 0) |
                (reads_on_follower ? KVH_CALL_READS_ON_FOLLOWER : 0),
            session,
            deadline_ns,
            token,
            at ? at->value : snapshot,
            detail::to_bytes(request_id),
            detail::to_bytes(trace)};
  }
};

// One key's answer; views are borrowed.
struct EntryView {
  bool found = false;
  std::string_view key;
  std::string_view value;
  uint64_t version = 0;
  uint64_t expires_at_ms = 0;
  uint64_t ttl_ms = 0;  // what is left; 0 = no ttl
  // With Call::is_tracked.
  kvh_key_facts facts{};
  uint64_t state_revision = 0;
};

// See KVH_IF_COMPARE. It borrows its keys and its value.
struct Comparison {
  std::string_view key;
  uint16_t field = KVH_FIELD_REVISION;
  uint16_t relation = KVH_RELATION_EQUAL;
  int64_t number = 0;
  std::string_view value{};  // for KVH_FIELD_VALUE
  uint32_t flags = 0;        // KVH_COMPARE_…
  std::string_view end{};
};

// Operations and conditions that happen together. Borrows keys and values.
class WriteRequest {
 public:
  void put(std::string_view key, std::string_view value, uint64_t ttl_ms = 0, uint32_t flags = 0) {
    add(KVH_OP_PUT, flags, key, value).ttl_ms = ttl_ms;
  }
  void put_until(std::string_view key, std::string_view value, uint64_t expires_at_ms,
                 uint32_t flags = 0) {
    add(KVH_OP_PUT, flags, key, value).expires_at_ms = expires_at_ms;
  }
  // The key is deleted when the lease ends (lease.hpp). Needs ABI 1.2.
  void put_leased(std::string_view key, std::string_view value, int64_t lease, uint32_t flags = 0) {
    add(KVH_OP_PUT, flags | KVH_OP_LEASED, key, value).by = lease;
    has_leases_ = true;
  }
  void erase(std::string_view key, uint32_t flags = 0) { add(KVH_OP_DELETE, flags, key, {}); }
  // Without `end`: to the end of the space.
  void erase_range(std::string_view start, std::optional<std::string_view> end) {
    add(KVH_OP_DELETE_RANGE, end ? 0 : KVH_OP_TO_END, start, end.value_or(std::string_view()));
  }
  void increment(std::string_view key, int64_t by) { add(KVH_OP_INCREMENT, 0, key, {}).by = by; }
  // Changes only the TTL of an existing key; 0 removes the TTL. Needs ABI 1.1.
  void expire(std::string_view key, uint64_t ttl_ms) {
    add(KVH_OP_EXPIRE, 0, key, {}).ttl_ms = ttl_ms;
  }
  void expire_at(std::string_view key, uint64_t expires_at_ms) {
    add(KVH_OP_EXPIRE, 0, key, {}).expires_at_ms = expires_at_ms;
  }

  void require_absent(std::string_view key) { require(KVH_IF_ABSENT, key, 0, {}); }
  void require_present(std::string_view key) { require(KVH_IF_PRESENT, key, 0, {}); }
  // The version 0 matches an absent key.
  void require_version(std::string_view key, uint64_t version) {
    require(KVH_IF_VERSION, key, version, {});
  }
  void require_value(std::string_view key, std::string_view value) {
    require(KVH_IF_VALUE, key, 0, value);
  }
  // Needs ABI 1.2.
  void require(const Comparison& that) {
    conditions_.push_back({KVH_IF_COMPARE, 0, detail::to_bytes(that.key),
                           static_cast<uint64_t>(that.number), detail::to_bytes(that.value),
                           that.field, that.relation, that.flags, detail::to_bytes(that.end)});
  }

  bool has_leases() const { return has_leases_; }
  std::span<const kvh_op> ops() const { return ops_; }
  std::span<const kvh_condition> conditions() const { return conditions_; }

 private:
  kvh_op& add(uint32_t type, uint32_t flags, std::string_view key, std::string_view value) {
    return ops_.emplace_back(
        kvh_op{type, flags, detail::to_bytes(key), detail::to_bytes(value), 0, 0, 0});
  }
  void require(uint32_t type, std::string_view key, uint64_t version, std::string_view value) {
    conditions_.push_back(
        {type, 0, detail::to_bytes(key), version, detail::to_bytes(value), 0, 0, 0, kvh_bytes{}});
  }
  std::vector<kvh_op> ops_;
  std::vector<kvh_condition> conditions_;
  bool has_leases_ = false;
};

// What a write came to; owned.
struct WriteReply {
  uint64_t version = 0;
  uint64_t now_ms = 0;
  std::vector<kvh_op_result> items;
  std::vector<kvh_failed_condition> failed;
  uint64_t preceding = 0;  // with Call::keeps_preceding: a snapshot that the caller must close
};

struct RangeRequest {
  std::string_view start;
  std::optional<std::string_view> end;  // exclusive; none = to the end of the space
  bool reverse = false;
  bool keys_only = false;
  bool granted_only = false;  // skips the keys that the session may not read, instead of failing
  bool measures_bytes = false;  // see KVH_RANGE_BYTES

  kvh_range to_abi() const {
    return {sizeof(kvh_range),
            (end ? 0 : KVH_RANGE_TO_END) | (reverse ? KVH_RANGE_REVERSE : 0) |
                (keys_only ? KVH_RANGE_KEYS_ONLY : 0) | (granted_only ? KVH_RANGE_GRANTED_ONLY : 0) |
                (measures_bytes ? KVH_RANGE_BYTES : 0),
            detail::to_bytes(start), detail::to_bytes(end.value_or(std::string_view()))};
  }
};

// The first key after all keys that begin with `prefix`, or nothing if there is no such key.
inline std::optional<std::string> prefix_end(std::string_view prefix) {
  std::string end(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
  if (end.empty()) return std::nullopt;
  end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  return end;
}

struct KeyCount {
  uint64_t keys = 0;
  uint64_t keys_with_ttl = 0;
  bool is_exact = false;
  uint64_t bytes = 0;  // with RangeRequest::measures_bytes, on a host with ABI 1.3
};

// The oldest version and the earliest time that a node can read.
struct HistoryFloor {
  uint64_t version = 0;
  uint64_t time_ms = 0;
};

struct SessionUser {
  std::string name;
  uint64_t group = 0;  // sessions with the same group have the same permissions
};

namespace detail {

inline EntryView to_entry(const kvh_entry& entry) {
  return {entry.lookup == KVH_LOOKUP_FOUND,
          to_view(entry.key),
          to_view(entry.value),
          entry.version,
          entry.expires_at_ms,
          entry.ttl_ms,
          entry.facts,
          entry.state_revision};
}

inline WriteReply to_reply(const kvh_result& result) {
  WriteReply reply;
  reply.version = result.version;
  reply.now_ms = result.now_ms;
  if (KVH_COVERS(&result, kvh_result, preceding)) reply.preceding = result.preceding;
  for (uint64_t i = 0; i < result.item_count; ++i) {
    reply.items.push_back(strided(result.items, result.item_stride, i));
  }
  for (uint64_t i = 0; i < result.failed_count; ++i) {
    reply.failed.push_back(strided(result.failed, result.failed_stride, i));
  }
  return reply;
}

}  // namespace detail

class Store {
 public:
  // NOT_SUPPORTED when the host offers no store to this component.
  static Result<Store> from(const Context& context) {
    const auto* table = context.service<kvh_store>(KVH_SERVICE_STORE);
    if (table == nullptr) {
      return Status(StatusCode::NOT_SUPPORTED,
                    "the host does not provide the store service to this component");
    }
    return Store(table);
  }
  explicit Store(const kvh_store* table) : table_(table) {}
  const kvh_store* table() const { return table_; }

  Result<uint64_t> open_session(std::string_view transport, std::string_view peer) const {
    return open_session(transport, peer, nullptr);
  }
  // For a client of the network service. See kvh_session_info.
  Result<uint64_t> open_session(std::string_view transport, std::string_view peer,
                                kvh_net_connection* connection, uint64_t flags = 0) const {
    return open_session(transport, peer, connection, flags, {});
  }
  Result<uint64_t> open_session(std::string_view transport, std::string_view peer,
                                kvh_net_connection* connection, uint64_t flags,
                                std::string_view forwarded_for) const {
    const kvh_session_info info{
        sizeof(info), 0,     detail::to_bytes(transport),    detail::to_bytes(peer),
        connection,   flags, detail::to_bytes(forwarded_for)};
    uint64_t session = 0;
    return opened(session, [&](kvh_error* error) {
      return table_->session_open(table_->self, &info, &session, error);
    });
  }
  void close_session(uint64_t session) const { table_->session_close(table_->self, session); }
  Status authenticate(uint64_t session, std::string_view user, std::string_view secret) const {
    kvh_error error = detail::make_error();
    return detail::read_status(table_->authenticate(table_->self, session, detail::to_bytes(user),
                                                    detail::to_bytes(secret), &error),
                               &error);
  }

  // on_done(Status). NOT_SUPPORTED on a node without authentication.
  template <typename OnDone>
  void log_in(const Call& call, std::string_view user, std::string_view secret,
              OnDone on_done) const {
    if (!has_logins()) return on_done(authenticate(call.session, user, secret));
    using State = detail::PendingCall<std::nullptr_t, OnDone>;
    const kvh_call abi_call = call.to_abi();
    detail::start_call(std::unique_ptr<State>(
                           new State{nullptr, std::move(on_done), {}, {table_, call.session}}),
                       [&](State& state, kvh_error* error) {
                         return table_->log_in(table_->self, &abi_call, detail::to_bytes(user),
                                               detail::to_bytes(secret), state.to_done(), error);
                       });
  }
  void log_out(uint64_t session) const {
    if (has_logins()) table_->log_out(table_->self, session);
  }
  // UNAUTHENTICATED if the session must log in first.
  Result<SessionUser> user_of(uint64_t session) const {
    SessionUser user;
    if (!has_logins()) return user;
    kvh_error error = detail::make_error();
    KVHOST_TRY(detail::read_status(
        table_->user_of(table_->self, session, &user.group, detail::string_sink(user.name), &error),
        &error));
    return user;
  }
  bool is_logged_in(uint64_t session) const { return user_of(session).has_value(); }
  // For what a transport does without the store. `rights` is KVH_RIGHT_…, or 0 for any user.
  Status authorize(uint64_t session, uint32_t rights, std::string_view action) const {
    if (!has_logins()) return {};
    kvh_error error = detail::make_error();
    return detail::read_status(
        table_->authorize(table_->self, session, rights, detail::to_bytes(action), &error), &error);
  }

  // on_entries(EntryView) for each key in order, then on_done(Status).
  template <typename OnEntry, typename OnDone>
  void read(const Call& call, std::span<const std::string_view> keys, OnEntry on_entry,
            OnDone on_done) const {
    if (!understands(call)) return on_done(refuse_old_host());
    std::vector<kvh_bytes> raw;
    raw.reserve(keys.size());
    for (const auto key : keys) raw.push_back(detail::to_bytes(key));
    start_entries(call, std::move(on_entry), std::move(on_done),
                  [&](kvh_entry_sink sink, kvh_done done, kvh_error* error) {
                    const kvh_call abi_call = call.to_abi();
                    return table_->read(table_->self, &abi_call, raw.data(), raw.size(), sink, done,
                                        error);
                  });
  }

  // on_done(Status, WriteReply); the reply is filled on OK and on CONDITION_FAILED.
  template <typename OnDone>
  void write(const Call& call, const WriteRequest& request, OnDone on_done) const {
    if ((request.has_leases() || call.is_tracked) && !KVH_HAS(table_, kvh_store, track)) {
      return on_done(refuse_old_host(), WriteReply());
    }
    struct State {
      OnDone on_done;
      WriteReply reply;
      detail::CallOrigin origin;
      static void done(void* ctx, int32_t code, const kvh_error* error) noexcept {
        detail::finish_call<State>(ctx, [&](State& self) {
          self.on_done(detail::read_status(code, error), std::move(self.reply));
        });
      }
    };
    const kvh_call abi_call = call.to_abi();
    detail::start_call(
        std::unique_ptr<State>(new State{std::move(on_done), {}, {table_, call.session}}),
        [&](State& state, kvh_error* error) {
          const kvh_result_sink sink{[](void* ctx, const kvh_result* result) noexcept {
                                       detail::swallowed([&] {
                                         static_cast<State*>(ctx)->reply =
                                             detail::to_reply(*result);
                                       });
                                     },
                                     &state};
          return table_->write(table_->self, &abi_call, request.ops().data(), request.ops().size(),
                               sizeof(kvh_op), request.conditions().data(),
                               request.conditions().size(), sizeof(kvh_condition), sink,
                               kvh_done{&State::done, &state}, error);
        });
  }

  Result<uint64_t> open_snapshot(const Call& call) const {
    const kvh_call abi_call = call.to_abi();
    uint64_t snapshot = 0;
    return opened(snapshot, [&](kvh_error* error) {
      return table_->snapshot_open(table_->self, &abi_call, &snapshot, error);
    });
  }
  void close_snapshot(uint64_t session, uint64_t snapshot) const {
    table_->snapshot_close(table_->self, session, snapshot);
  }

  Result<uint64_t> open_cursor(const Call& call, const RangeRequest& range) const {
    if (!understands(call)) return refuse_old_host();
    const kvh_call abi_call = call.to_abi();
    const kvh_range raw = range.to_abi();
    uint64_t cursor = 0;
    return opened(cursor, [&](kvh_error* error) {
      return table_->cursor_open(table_->self, &abi_call, &raw, &cursor, error);
    });
  }
  // on_entry(EntryView) per row, then on_done(Status). No row: the end.
  template <typename OnEntry, typename OnDone>
  void next_rows(const Call& call, uint64_t cursor, uint64_t max_rows, uint64_t max_bytes,
                 OnEntry on_entry, OnDone on_done) const {
    start_entries(call, std::move(on_entry), std::move(on_done),
                  [&](kvh_entry_sink sink, kvh_done done, kvh_error* error) {
                    const kvh_call abi_call = call.to_abi();
                    return table_->cursor_next(table_->self, &abi_call, cursor, max_rows, max_bytes,
                                               sink, done, error);
                  });
  }
  void close_cursor(uint64_t session, uint64_t cursor) const {
    table_->cursor_close(table_->self, session, cursor);
  }
  // The version of the cursor's state, once next_rows() has succeeded. 0 before ABI 1.1.
  uint64_t cursor_version(uint64_t session, uint64_t cursor) const {
    if (!KVH_HAS(table_, kvh_store, cursor_version)) return 0;
    return table_->cursor_version(table_->self, session, cursor);
  }

  // Returns nothing if the node has no [history] retention.
  std::optional<HistoryFloor> history_floor() const {
    HistoryFloor floor;
    if (!KVH_HAS(table_, kvh_store, history_floor) ||
        table_->history_floor(table_->self, &floor.version, &floor.time_ms) == 0) {
      return std::nullopt;
    }
    return floor;
  }

  // on_done(Status, KeyCount). Counts a small range and samples a large one.
  template <typename OnDone>
  void estimate_keys(const Call& call, const RangeRequest& range, OnDone on_done) const {
    if (!KVH_HAS(table_, kvh_store, estimate_keys)) {
      return on_done(Status(StatusCode::NOT_SUPPORTED, "counting keys needs plugin ABI 1.1"),
                     KeyCount());
    }
    if (!understands(call)) return on_done(refuse_old_host(), KeyCount());
    struct State {
      OnDone on_done;
      KeyCount count;
      detail::CallOrigin origin;
      static void take(void* ctx, const kvh_key_count* raw) noexcept {
        static_cast<State*>(ctx)->count = {raw->keys, raw->keys_with_ttl, raw->is_exact != 0,
                                           KVH_COVERS(raw, kvh_key_count, bytes) ? raw->bytes : 0};
      }
      static void done(void* ctx, int32_t code, const kvh_error* error) noexcept {
        detail::finish_call<State>(
            ctx, [&](State& self) { self.on_done(detail::read_status(code, error), self.count); });
      }
    };
    const kvh_call abi_call = call.to_abi();
    const kvh_range raw = range.to_abi();
    detail::start_call(std::unique_ptr<State>(
                           new State{std::move(on_done), {}, {table_, call.session}}),
                       [&](State& state, kvh_error* error) {
                         return table_->estimate_keys(table_->self, &abi_call, &raw,
                                                      {&State::take, &state},
                                                      {&State::done, &state}, error);
                       });
  }

  // on_done(Status, std::string json).
  template <typename OnDone>
  void command(const Call& call, std::string_view name, std::string_view arguments,
               OnDone on_done) const {
    struct State {
      OnDone on_done;
      std::string answer;
      detail::CallOrigin origin;
      static void done(void* ctx, int32_t code, const kvh_error* error) noexcept {
        detail::finish_call<State>(ctx, [&](State& self) {
          self.on_done(detail::read_status(code, error), std::move(self.answer));
        });
      }
    };
    const kvh_call abi_call = call.to_abi();
    detail::start_call(std::unique_ptr<State>(
                           new State{std::move(on_done), {}, {table_, call.session}}),
                       [&](State& state, kvh_error* error) {
                         return table_->command(table_->self, &abi_call, detail::to_bytes(name),
                                                detail::to_bytes(arguments),
                                                detail::string_sink(state.answer),
                                                kvh_done{&State::done, &state}, error);
                       });
  }
  // A JSON text: "health", "ready", "status", "stats", "lsm", "plugins", "config".
  Result<std::string> info(std::string_view section) const {
    std::string json;
    kvh_error error = detail::make_error();
    const int32_t code =
        table_->info(table_->self, detail::to_bytes(section), detail::string_sink(json), &error);
    if (code != KVH_OK) return detail::read_status(code, &error);
    return json;
  }
  // The same for a client's session, whose rights are checked, or for KVH_NO_CLIENT.
  Result<std::string> session_info(uint64_t session, std::string_view section) const {
    if (!has_logins()) return info(section);
    std::string json;
    kvh_error error = detail::make_error();
    const int32_t code = table_->session_info(table_->self, session, detail::to_bytes(section),
                                              detail::string_sink(json), &error);
    if (code != KVH_OK) return detail::read_status(code, &error);
    return json;
  }
  // The time that decides expiry, in Unix milliseconds; 0 if the host does not know or report it.
  uint64_t now_ms() const {
    return KVH_HAS(table_, kvh_store, now_ms) ? table_->now_ms(table_->self) : 0;
  }
  bool is_sharded() const {
    return KVH_HAS(table_, kvh_store, shard_id) && table_->shard_id(table_->self, {}) != 0;
  }
  // The id of this node's shard. Empty if the node is not sharded.
  std::string shard_id() const {
    std::string id;
    if (is_sharded()) table_->shard_id(table_->self, detail::string_sink(id));
    return id;
  }
  // For ShardView::decode().
  Result<std::string> shard_view(uint64_t session) const {
    if (!is_sharded()) return Status(StatusCode::NOT_SUPPORTED, "this node is not sharded");
    std::string bytes;
    kvh_error error = detail::make_error();
    const int32_t code =
        table_->shard_view(table_->self, session, detail::string_sink(bytes), &error);
    if (code != KVH_OK) return detail::read_status(code, &error);
    return bytes;
  }

  // See kvh_store.group_begin. Both do nothing before ABI 1.2. A NetTransport calls
  // group_requests() instead.
  void begin_group() const {
    if (KVH_HAS(table_, kvh_store, group_submit)) table_->group_begin(table_->self);
  }
  void submit_group() const {
    if (KVH_HAS(table_, kvh_store, group_submit)) table_->group_submit(table_->self);
  }

  // Hastens the completion of the pending call with this token.
  void cancel(uint64_t session, uint64_t token) const {
    table_->cancel(table_->self, session, token);
  }

 private:
  // An older host would mistake the moment for a snapshot.
  bool understands(const Call& call) const {
    return (!call.at || KVH_HAS(table_, kvh_store, history_floor)) &&
           (!call.is_tracked || KVH_HAS(table_, kvh_store, track));
  }
  static Status refuse_old_host() {
    return {StatusCode::NOT_SUPPORTED,
            "leases, revisions and reads of the past need plugin ABI 1.2; upgrade kvhost"};
  }
  bool has_logins() const { return KVH_HAS(table_, kvh_store, session_info); }
  template <typename OnEntry, typename OnDone, typename Start>
  void start_entries(const Call& call, OnEntry on_entry, OnDone on_done, Start&& start) const {
    using State = detail::PendingCall<OnEntry, OnDone>;
    detail::start_call(
        std::unique_ptr<State>(
            new State{std::move(on_entry), std::move(on_done), {}, {table_, call.session}}),
        [&](State& state, kvh_error* error) {
          const kvh_entry_sink sink{
              [](void* ctx, const kvh_entry* entries, uint64_t count,
                 uint64_t stride) noexcept -> int32_t {
                auto& mine = *static_cast<State*>(ctx);
                return detail::kept(mine.thrown, [&] {
                  for (uint64_t i = 0; i < count; ++i) {
                    mine.on_output(detail::to_entry(detail::strided(entries, stride, i)));
                  }
                });
              },
              &state};
          return start(sink, state.to_done(), error);
        });
  }
  template <typename Open>
  static Result<uint64_t> opened(uint64_t& handle, Open&& open) {
    kvh_error error = detail::make_error();
    const int32_t code = open(&error);
    if (code != KVH_OK) return detail::read_status(code, &error);
    return handle;
  }

  const kvh_store* table_;
};

}  // namespace kvhost
