// A kvhost.store/1 in memory, for transports and services: every slot works, and the test decides
// when and how calls complete.
//
//   FakeStore store;                               // answers inside the call
//   FakeStore store(Completion::kManual);          // PENDING until complete_one() / complete_all()
//   FakeStore store(Completion::kThread);          // PENDING, completed by a thread of its own
//   kvhost::Store served(store.table());
//
// A write that would be answered inside the call waits for group_submit if its thread has a group.
//
// Threads:   any. Completions run without a lock held.
// Lifetime:  outlives every call; the destructor completes what is pending with CANCELLED.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "kvhost/store.hpp"
#include "kvhost/testing/fake_calls.hpp"
#include "kvhost/testing/fake_cursor.hpp"
#include "kvhost/testing/fake_group.hpp"
#include "kvhost/testing/fake_history.hpp"
#include "kvhost/testing/fake_logins.hpp"
#include "kvhost/testing/fake_shard.hpp"
#include "kvhost/testing/fake_watches.hpp"
#include "kvhost/testing/model_data.hpp"

namespace kvhost::testing {

class FakeStore {
 public:
  explicit FakeStore(Completion completion = Completion::kAtOnce) : completion_(completion) {
    fill_table();
    if (completion_ == Completion::kThread) worker_ = std::thread([this] { work(); });
  }
  ~FakeStore() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
      for (auto& task : tasks_) task.cancelled = true;
    }
    changed_.notify_all();
    if (worker_.joinable()) worker_.join();
    complete_all();
  }
  FakeStore(const FakeStore&) = delete;
  FakeStore& operator=(const FakeStore&) = delete;

  const kvh_store* table() const { return &table_; }
  void set_completion(Completion completion) {
    completion_ = completion;
  }  // not to or from kThread

  // ---- the data, past the boundary
  uint64_t put(std::string_view key, std::string_view value, uint64_t ttl_ms = 0,
               uint32_t space = 0) {
    std::unique_lock lock(mutex_);
    WriteReply reply;
    FakeOp op{KVH_OP_PUT, 0, std::string(key), std::string(value), ttl_ms};
    if (!data_.apply(space, {op}, {}, reply).is_ok()) return 0;
    watches_.append(history_.append(data_), data_.version);
    lock.unlock();
    watches_.deliver();
    return reply.version;
  }
  std::optional<std::string> get(std::string_view key, uint32_t space = 0) const {
    const std::lock_guard lock(mutex_);
    const auto* found = data_.find(space, std::string(key));
    return found == nullptr ? std::nullopt : std::optional(found->value);
  }
  uint64_t version() const {
    const std::lock_guard lock(mutex_);
    return data_.version;
  }
  void advance(uint64_t ms) {
    const std::lock_guard lock(mutex_);
    data_.now_ms += ms;
  }
  // Enables reads of the past, with the present as the floor. Events get times and previous values.
  void keep_history() {
    const std::lock_guard lock(mutex_);
    history_.start(data_);
  }
  // Drops the history, as a restart does. A watch from an earlier version gets COMPACTED.
  void forget_history() {
    watches_.forget_until(version());
    watches_.deliver();
  }

  // ---- failures
  // The next read, write, cursor_next or command fails so and changes nothing.
  void fail_next(Status status) {
    const std::lock_guard lock(mutex_);
    failures_.push_back(std::move(status));
  }
  // Until called with OK.
  void refuse_sessions(Status status) {
    const std::lock_guard lock(mutex_);
    session_refusal_ = std::move(status);
  }

  // ---- logins
  // With a user, sessions must log in before their reads, writes, scans and commands. Every user
  // can use all keys. Also set FakeHost::node().requires_login.
  void add_user(const std::string& name, const std::string& secret, uint32_t rights = 0) {
    const std::lock_guard lock(mutex_);
    logins_.add_user(name, secret, rights);
  }

  // ---- pending calls
  std::size_t pending() const {
    const std::lock_guard lock(mutex_);
    return tasks_.size();
  }
  // Completes the pending call at `index` (0 = the oldest); false when there is none.
  bool complete_one(std::size_t index = 0) {
    Task task;
    {
      const std::lock_guard lock(mutex_);
      if (index >= tasks_.size()) return false;
      task = std::move(tasks_[index]);
      tasks_.erase(tasks_.begin() + static_cast<std::ptrdiff_t>(index));
    }
    task.run(task.cancelled);
    return true;
  }
  void complete_all() {
    while (complete_one()) continue;
  }

  // ---- what was seen
  SeenCall last_call() const {
    const std::lock_guard lock(mutex_);
    return last_call_;
  }
  std::size_t calls() const { return count(calls_); }
  std::size_t cancels() const { return count(cancels_); }
  std::size_t open_sessions() const {
    const std::lock_guard lock(mutex_);
    return sessions_.size();
  }
  std::size_t open_cursors() const {
    const std::lock_guard lock(mutex_);
    return cursors_.size();
  }
  std::size_t open_snapshots() const {
    const std::lock_guard lock(mutex_);
    return snapshots_.size();
  }
  std::size_t open_watches() const { return watches_.count(); }

  // ---- info and commands; set before use
  std::map<std::string, std::string, std::less<>> sections = {
      {"health", R"({"healthy":true})"},
      {"ready", R"({"ready":true,"reasons":[]})"},
      {"status", R"({"node_id":"fake"})"},
      {"stats", "{}"},
      {"lsm", "{}"},
      {"plugins", "[]"}};
  std::function<Result<std::string>(std::string_view name, std::string_view arguments)> on_command =
      [](std::string_view name, std::string_view) -> Result<std::string> {
    if (name == "flush") return std::string(R"({"done":true})");
    return Status(StatusCode::UNKNOWN_ROUTE, "unknown command \"" + std::string(name) + "\"");
  };

 private:
  struct Task {
    uint64_t session = 0;
    uint64_t token = 0;
    std::function<void(bool cancelled)> run;
    bool cancelled = false;
  };

  static FakeStore& of(void* self) { return *static_cast<FakeStore*>(self); }
  static std::string owned(kvh_bytes bytes) { return std::string(detail::to_view(bytes)); }
  std::size_t count(const std::size_t& number) const {
    const std::lock_guard lock(mutex_);
    return number;
  }

  // Runs `body`, which fills the sink and returns a Status, now or later, as the mode says.
  template <typename Body>
  int32_t run(const kvh_call* call, kvh_done done, kvh_error* error, Body body,
              bool is_write = false) {
    const uint64_t session = call->session;
    const uint64_t token = call->token;
    const bool joins = is_write && completion_ == Completion::kAtOnce && group_.is_open();
    if (!joins) group_.flush();
    Status failure = note(*call);
    if (completion_ == Completion::kAtOnce && !joins) {
      return detail::write_status(error, failure.is_ok() ? body() : failure);
    }
    auto later = [body = std::move(body), failure = std::move(failure), done](bool cancelled) {
      Status status = failure;
      if (status.is_ok() && cancelled) status = Status(StatusCode::CANCELLED, "withdrawn");
      if (status.is_ok()) status = body();
      kvh_error words = detail::make_error();
      const int32_t code = detail::write_status(&words, status);
      done.fn(done.ctx, code, code == KVH_OK ? nullptr : &words);
    };
    if (joins) {
      FakeGroup::add(std::move(later));
      return KVH_PENDING;
    }
    {
      const std::lock_guard lock(mutex_);
      tasks_.push_back({session, token, std::move(later), false});
    }
    changed_.notify_all();
    return KVH_PENDING;
  }

  Status note(const kvh_call& call) {
    const std::lock_guard lock(mutex_);
    ++calls_;
    last_call_ = {call.session,     call.space, call.read_level,
                  call.deadline_ns, call.token, owned(call.request_id),
                  owned(call.trace)};
    if (sessions_.count(call.session) == 0) {
      return {StatusCode::INVALID_ARGUMENT,
              "session " + std::to_string(call.session) + " is not open"};
    }
    KVHOST_TRY(logins_.authorize(call.session, 0));
    if (failures_.empty()) return {};
    Status failure = failures_.front();
    failures_.pop_front();
    return failure;
  }

  void work() {
    for (;;) {
      {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return stopping_ || !tasks_.empty(); });
        if (tasks_.empty()) return;
      }
      complete_one();
    }
  }

  static kvh_entry entry_of(const FakeData& data, std::string_view key, const FakeRecord* record,
                            bool keys_only) {
    kvh_entry entry{};
    entry.size = sizeof(entry);
    entry.key = detail::to_bytes(key);
    if (record == nullptr) return entry;
    entry.lookup = KVH_LOOKUP_FOUND;
    if (!keys_only) entry.value = detail::to_bytes(record->value);
    entry.version = record->version;
    entry.expires_at_ms = record->expires_at_ms;
    entry.ttl_ms = data.ttl_ms(*record);
    return entry;
  }

  Result<const FakeData*> state_for(const kvh_call& call) {
    if (FakeHistory::names_moment(call)) return history_.state_for(call, data_);
    const auto pinned = snapshots_.find(call.snapshot);
    return pinned == snapshots_.end() ? &data_ : &pinned->second.second;
  }

  Status read_now(const kvh_call& call, const std::vector<std::string>& keys, kvh_entry_sink sink) {
    std::vector<FakeRecord> records(keys.size());
    std::vector<kvh_entry> entries;
    {
      const std::lock_guard lock(mutex_);
      KVHOST_TRY_ASSIGN(const FakeData* const data, state_for(call));
      for (std::size_t i = 0; i < keys.size(); ++i) {
        const auto* found = data->find(call.space, keys[i]);
        if (found != nullptr) records[i] = *found;
        entries.push_back(entry_of(*data, keys[i], found ? &records[i] : nullptr, false));
      }
    }
    sink.fn(sink.ctx, entries.data(), entries.size(), sizeof(kvh_entry));
    return {};
  }

  Status write_now(uint32_t space, const std::string& request_id, const std::vector<FakeOp>& ops,
                   const std::vector<FakeCondition>& conditions, kvh_result_sink sink) {
    WriteReply reply;
    Status status;
    {
      const std::lock_guard lock(mutex_);
      const auto known = request_id.empty() ? applied_.end() : applied_.find(request_id);
      if (known != applied_.end()) {
        reply = known->second;
      } else {
        status = data_.apply(space, ops, conditions, reply);
        if (status.is_ok() && !request_id.empty()) applied_[request_id] = reply;
        if (status.is_ok()) watches_.append(history_.append(data_), data_.version);
      }
    }
    watches_.deliver();
    if (!status.is_ok() && status.code() != StatusCode::CONDITION_FAILED) return status;
    kvh_result result{};
    result.size = sizeof(result);
    result.version = reply.version;
    result.now_ms = reply.now_ms;
    result.items = reply.items.data();
    result.item_count = reply.items.size();
    result.item_stride = sizeof(kvh_op_result);
    result.failed = reply.failed.data();
    result.failed_count = reply.failed.size();
    result.failed_stride = sizeof(kvh_failed_condition);
    sink.fn(sink.ctx, &result);
    return status;
  }

  Status next_now(uint64_t id, uint64_t max_rows, uint64_t max_bytes, kvh_entry_sink sink) {
    std::vector<FakeRow> rows;
    std::vector<kvh_entry> entries;
    {
      const std::lock_guard lock(mutex_);
      const auto at = cursors_.find(id);
      if (at == cursors_.end()) return {StatusCode::INVALID_ARGUMENT, "no such cursor"};
      rows = at->second.take_page(max_rows, max_bytes);
      for (const auto& row : rows) {
        entries.push_back(entry_of(data_, row.key, &row.record, at->second.keys_only));
      }
    }
    if (!entries.empty()) {
      sink.fn(sink.ctx, entries.data(), entries.size(), sizeof(kvh_entry));
    }
    return {};
  }

  // Returns the new snapshot and its version.
  std::pair<uint64_t, uint64_t> pin(uint64_t session) {
    const std::lock_guard lock(mutex_);
    snapshots_.emplace(next_id_, std::pair(session, data_));
    return {next_id_++, data_.version};
  }

  void fill_table();
  void fill_login_slots();
  void fill_watch_slots();

  Completion completion_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  bool stopping_ = false;
  FakeData data_;
  FakeHistory history_;
  FakeGroup group_;
  FakeLogins logins_;
  FakeWatches watches_;
  std::deque<Task> tasks_;
  std::deque<Status> failures_;
  Status session_refusal_;
  SeenCall last_call_;
  std::size_t calls_ = 0;
  std::size_t cancels_ = 0;
  uint64_t next_id_ = 1;
  std::set<uint64_t> sessions_;
  std::map<uint64_t, FakeCursor> cursors_;
  std::map<uint64_t, std::pair<uint64_t, FakeData>> snapshots_;
  std::map<std::string, WriteReply> applied_;
  kvh_store table_{};
  std::thread worker_;
};

inline void FakeStore::fill_login_slots() {
  table_.authenticate = [](void* self, uint64_t session, kvh_bytes user, kvh_bytes secret,
                           kvh_error* error) noexcept {
    const std::lock_guard lock(of(self).mutex_);
    return detail::write_status(
        error, of(self).logins_.log_in(session, detail::to_view(user), detail::to_view(secret)));
  };
  table_.log_in = [](void* self, const kvh_call* call, kvh_bytes user, kvh_bytes secret, kvh_done,
                     kvh_error* error) noexcept {
    return of(self).table_.authenticate(self, call->session, user, secret, error);
  };
  table_.log_out = [](void* self, uint64_t session) noexcept {
    const std::lock_guard lock(of(self).mutex_);
    of(self).logins_.log_out(session);
  };
  table_.user_of = [](void* self, uint64_t session, uint64_t* group, kvh_bytes_sink name,
                      kvh_error* error) noexcept {
    const std::lock_guard lock(of(self).mutex_);
    const SessionUser user = of(self).logins_.user_of(session);
    *group = user.group;
    detail::send(name, user.name);
    return detail::write_status(error, of(self).logins_.authorize(session, 0));
  };
  table_.authorize = [](void* self, uint64_t session, uint32_t rights, kvh_bytes,
                        kvh_error* error) noexcept {
    const std::lock_guard lock(of(self).mutex_);
    return detail::write_status(error, of(self).logins_.authorize(session, rights));
  };
  table_.session_info = [](void* self, uint64_t, kvh_bytes section, kvh_bytes_sink sink,
                           kvh_error* error) noexcept {
    return of(self).table_.info(self, section, sink, error);
  };
}

inline void FakeStore::fill_watch_slots() {
  table_.watch_open = [](void* self, const kvh_call* call, const kvh_range* range, uint64_t from,
                         uint64_t credit, kvh_watch_sink sink, uint64_t* watch,
                         kvh_error* error) noexcept {
    of(self).group_.flush();
    Status allowed = of(self).note(*call);
    if (allowed.is_ok() && (range->flags & KVH_RANGE_PREVIOUS) != 0) {
      const std::lock_guard lock(of(self).mutex_);
      allowed = of(self).history_.require();
    }
    if (from == KVH_WATCH_NOW) from = of(self).version();
    if (allowed.is_ok()) of(self).watches_.open(*call, *range, from, credit, sink, watch);
    return detail::write_status(error, allowed);
  };
  table_.watch_credit = [](void* self, uint64_t, uint64_t watch, uint64_t credit) noexcept {
    of(self).watches_.update(watch, [&](auto& one) { one.credit += static_cast<int64_t>(credit); });
  };
  table_.watch_drain = [](void* self, uint64_t, uint64_t watch) noexcept {
    of(self).watches_.update(watch, [](auto& one) { one.is_draining = true; });
  };
  table_.watch_close = [](void* self, uint64_t session, uint64_t watch) noexcept {
    if (watch != 0) of(self).watches_.close(session, watch);
  };
  table_.history_floor = [](void* self, uint64_t* version, uint64_t* time_ms) noexcept {
    const std::lock_guard lock(of(self).mutex_);
    return of(self).history_.floor(version, time_ms);
  };
  table_.now_ms = [](void* self) noexcept -> uint64_t {
    const std::lock_guard lock(of(self).mutex_);
    return of(self).history_.is_kept() ? of(self).data_.now_ms : 0;
  };
  table_.cursor_version = [](void* self, uint64_t, uint64_t cursor) noexcept -> uint64_t {
    const std::lock_guard lock(of(self).mutex_);
    const auto found = of(self).cursors_.find(cursor);
    return found == of(self).cursors_.end() ? 0 : found->second.version;
  };
}

inline void FakeStore::fill_table() {
  table_.size = sizeof(kvh_store);
  table_.shard = fake_shard_table();
  table_.self = this;
  table_.session_open = [](void* self, const kvh_session_info*, uint64_t* session,
                           kvh_error* error) noexcept -> int32_t {
    auto& store = of(self);
    const std::lock_guard lock(store.mutex_);
    if (!store.session_refusal_.is_ok()) {
      return detail::write_status(error, store.session_refusal_);
    }
    *session = store.next_id_++;
    store.sessions_.insert(*session);
    return KVH_OK;
  };
  table_.session_close = [](void* self, uint64_t session) noexcept {
    auto& store = of(self);
    store.watches_.close(session, 0);
    const std::lock_guard lock(store.mutex_);
    store.sessions_.erase(session);
    std::erase_if(store.cursors_, [&](auto& cursor) { return cursor.second.session == session; });
    std::erase_if(store.snapshots_, [&](auto& pinned) { return pinned.second.first == session; });
  };
  fill_login_slots();
  fill_watch_slots();
  table_.read = [](void* self, const kvh_call* call, const kvh_bytes* keys, uint64_t count,
                   kvh_entry_sink sink, kvh_done done, kvh_error* error) noexcept -> int32_t {
    auto& store = of(self);
    std::vector<std::string> owned_keys;
    for (uint64_t i = 0; i < count; ++i) owned_keys.push_back(owned(keys[i]));
    return store.run(call, done, error, [&store, copy = *call, all = std::move(owned_keys), sink] {
      return store.read_now(copy, all, sink);
    });
  };
  table_.write = [](void* self, const kvh_call* call, const kvh_op* ops, uint64_t op_count,
                    uint64_t op_stride, const kvh_condition* conditions, uint64_t condition_count,
                    uint64_t condition_stride, kvh_result_sink sink, kvh_done done,
                    kvh_error* error) noexcept -> int32_t {
    auto& store = of(self);
    std::vector<FakeOp> all;
    for (uint64_t i = 0; i < op_count; ++i) {
      const kvh_op& op = detail::strided(ops, op_stride, i);
      all.push_back(
          {op.type, op.flags, owned(op.key), owned(op.value), op.ttl_ms, op.expires_at_ms, op.by});
    }
    std::vector<FakeCondition> required;
    for (uint64_t i = 0; i < condition_count; ++i) {
      const kvh_condition& row = detail::strided(conditions, condition_stride, i);
      required.push_back({row.type, owned(row.key), row.version, owned(row.value)});
    }
    return store.run(
        call, done, error,
        [&store, space = call->space, id = owned(call->request_id), all = std::move(all),
         required = std::move(required),
         sink] { return store.write_now(space, id, all, required, sink); },
        true);
  };
  table_.group_begin = [](void* self) noexcept { of(self).group_.begin(); };
  table_.group_submit = [](void* self) noexcept { of(self).group_.submit(); };
  table_.snapshot_open = [](void* self, const kvh_call* call, uint64_t* snapshot,
                            kvh_error*) noexcept -> int32_t {
    of(self).group_.flush();
    *snapshot = of(self).pin(call->session).first;
    return KVH_OK;
  };
  table_.snapshot_pin = [](void* self, const kvh_call* call, kvh_snapshot_sink sink, kvh_done done,
                           kvh_error* error) noexcept -> int32_t {
    of(self).group_.flush();
    return of(self).run(call, done, error, [self, session = call->session, sink] {
      const auto [snapshot, version] = of(self).pin(session);
      sink.fn(sink.ctx, snapshot, version);
      return Status();
    });
  };
  table_.snapshot_close = [](void* self, uint64_t, uint64_t snapshot) noexcept {
    const std::lock_guard lock(of(self).mutex_);
    of(self).snapshots_.erase(snapshot);
  };
  table_.cursor_open = [](void* self, const kvh_call* call, const kvh_range* range,
                          uint64_t* cursor, kvh_error* error) noexcept -> int32_t {
    auto& store = of(self);
    store.group_.flush();
    const std::lock_guard lock(store.mutex_);
    const auto data = store.state_for(*call);
    if (!data) return detail::write_status(error, data.error());
    *cursor = store.next_id_++;
    store.cursors_[*cursor] = {call->session, (*data)->range(call->space, *range), 0,
                               (range->flags & KVH_RANGE_KEYS_ONLY) != 0, (*data)->version};
    return KVH_OK;
  };
  table_.estimate_keys = [](void* self, const kvh_call* call, const kvh_range* range,
                            kvh_key_count_sink sink, kvh_done done,
                            kvh_error* error) noexcept -> int32_t {
    kvh_key_count count{sizeof(count), 1, 0, 0, 0};
    of(self).group_.flush();
    std::unique_lock lock(of(self).mutex_);
    const auto data = of(self).state_for(*call);
    if (!data) return detail::write_status(error, data.error());
    for (const FakeRow& row : (*data)->range(call->space, *range)) {
      const bool counts = (range->flags & KVH_RANGE_BYTES) == 0;
      count.keys += counts ? 1 : 0;
      count.keys_with_ttl += counts && row.record.expires_at_ms != 0 ? 1 : 0;
      count.bytes += counts ? 0 : row.key.size() + row.record.value.size();
    }
    lock.unlock();
    return of(self).run(call, done, error, [sink, count] {
      sink.fn(sink.ctx, &count);
      return Status();
    });
  };
  table_.cursor_next = [](void* self, const kvh_call* call, uint64_t cursor, uint64_t max_rows,
                          uint64_t max_bytes, kvh_entry_sink sink, kvh_done done,
                          kvh_error* error) noexcept -> int32_t {
    auto& store = of(self);
    return store.run(call, done, error, [&store, cursor, max_rows, max_bytes, sink] {
      return store.next_now(cursor, max_rows, max_bytes, sink);
    });
  };
  table_.cursor_close = [](void* self, uint64_t, uint64_t cursor) noexcept {
    auto& store = of(self);
    const std::lock_guard lock(store.mutex_);
    store.cursors_.erase(cursor);
  };
  table_.command = [](void* self, const kvh_call* call, kvh_bytes name, kvh_bytes arguments,
                      kvh_bytes_sink sink, kvh_done done, kvh_error* error) noexcept -> int32_t {
    auto& store = of(self);
    return store.run(call, done, error,
                     [&store, name = owned(name), arguments = owned(arguments), sink]() -> Status {
                       auto answer = store.on_command(name, arguments);
                       if (answer) detail::send(sink, *answer);
                       return answer.status();
                     });
  };
  table_.info = [](void* self, kvh_bytes section, kvh_bytes_sink sink,
                   kvh_error* error) noexcept -> int32_t {
    auto& store = of(self);
    const std::lock_guard lock(store.mutex_);
    const auto found = store.sections.find(detail::to_view(section));
    if (found == store.sections.end()) {
      return detail::write_error(error, KVH_UNKNOWN_ROUTE, "no such section");
    }
    detail::send(sink, found->second);
    return KVH_OK;
  };
  table_.cancel = [](void* self, uint64_t session, uint64_t token) noexcept {
    auto& store = of(self);
    const std::lock_guard lock(store.mutex_);
    for (auto& task : store.tasks_) {
      if (task.session == session && task.token == token && !task.cancelled) {
        task.cancelled = true;
        ++store.cancels_;
      }
    }
  };
}

}  // namespace kvhost::testing
