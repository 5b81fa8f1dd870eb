// What the client's calls take and give. Everything is owned.
//
// Threads:   values.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/lease.hpp"
#include "kvhost/result.hpp"
#include "kvhost/store.hpp"
#include "kvhost/watch.hpp"

namespace kvhost::client {

class Tls;

struct ClientOptions {
  // "HOST:PORT"; tried in order, and again from the next one when a connection is lost.
  std::vector<std::string> endpoints = {"127.0.0.1:9090"};
  std::chrono::milliseconds connect_timeout{2000};  // per endpoint, the handshake included
  std::chrono::milliseconds request_timeout{5000};  // for calls that give none of their own
  // How much longer than a request's deadline the client waits for the node's word on it.
  std::chrono::milliseconds answer_grace{200};
  // Unanswered requests on one connection; the node may allow fewer. At the limit calls wait.
  uint32_t max_in_flight = 1024;
  std::string name = "kvhost-client";  // in the node's log
  // If either is set, every connection logs in. A token needs no user name.
  std::string user;
  std::string secret;                // a token or a password
  std::shared_ptr<const Tls> tls{};  // from load_tls() in tls.hpp; null for plain text
  // In a sharded cluster, send each request to the shard that owns its keys, and merge ranges over
  // all shards. If it is false, every request goes to `endpoints`.
  bool routes = true;
  // A node that sends nothing for this long, not even the reply to a ping, is left for another
  // endpoint.
  std::chrono::milliseconds silence_timeout{1500};
  // If no endpoint has answered within connect_timeout, the slow ones are tried again until this
  // much time has passed in all. A single endpoint gets all of it at the first attempt.
  std::chrono::milliseconds total_connect_timeout{0};
};

// The circumstances of one call.
struct CallOptions {
  std::optional<std::chrono::milliseconds> timeout;  // above 0
  uint32_t space = 0;
  ReadLevel read_level = ReadLevel::kDefault;
  uint64_t snapshot = 0;
  // At most 128 bytes: a write that is sent again with the same id is applied once.
  std::string request_id;
  std::string trace;  // at most 255 bytes
  // For get, multi_get, scan, open_cursor, count and resolve: the past state to read. In a sharded
  // cluster, a version needs keys of one slot. It fails with COMPACTED below the history's floor,
  // and with NOT_SUPPORTED if the node keeps no history.
  std::optional<Moment> at{};
};

struct Entry {
  std::string key;
  std::string value;
  uint64_t version = 0;
  uint64_t expires_at_ms = 0;  // Unix; 0 = never
  uint64_t ttl_ms = 0;         // what is left; 0 = no ttl
};

struct PutOptions : CallOptions {
  std::chrono::milliseconds ttl{0};  // 0 = none
};

struct EraseOptions : CallOptions {
  // Asks the node whether the key was there, which costs it a read.
  bool want_existed = false;
};

// Writes that happen together or not at all, in their order, if all conditions hold.
class WriteBatch {
 public:
  WriteBatch& put(std::string_view key, std::string_view value,
                  std::chrono::milliseconds ttl = std::chrono::milliseconds(0),
                  bool keep_ttl = false);
  // The key is deleted when the lease ends, unless it is written again before. If the lease has
  // ended, the write fails with KEY_ABSENT.
  WriteBatch& put_leased(std::string_view key, std::string_view value, int64_t lease);
  // `expires_at_ms` is a Unix time; 0 means never.
  WriteBatch& put_until(std::string_view key, std::string_view value, uint64_t expires_at_ms);
  WriteBatch& erase(std::string_view key, bool want_existed = false);
  // Without `end`: to the end of the space.
  WriteBatch& erase_range(std::string_view start, std::optional<std::string_view> end);
  WriteBatch& increment(std::string_view key, int64_t by);
  // Changes only the TTL of an existing key; 0 removes the TTL.
  WriteBatch& expire(std::string_view key, std::chrono::milliseconds ttl);

  WriteBatch& require_absent(std::string_view key);
  WriteBatch& require_present(std::string_view key);
  WriteBatch& require_version(std::string_view key, uint64_t version);
  WriteBatch& require_value(std::string_view key, std::string_view value);

  std::size_t size() const { return ops_.size(); }
  bool empty() const { return ops_.empty(); }
  // Of keys and values, bytes.
  std::size_t bytes() const { return bytes_; }
  void clear();

 private:
  friend class Client;
  struct Op {
    uint32_t type = 0;
    uint32_t flags = 0;
    std::string key;
    std::string value;
    uint64_t ttl_ms = 0;
    int64_t by = 0;
    uint64_t expires_at_ms = 0;
  };
  struct Condition {
    uint32_t type = 0;
    std::string key;
    uint64_t version = 0;
    std::string value;
  };
  Op& add(uint32_t type, uint32_t flags, std::string_view key, std::string_view value);
  WriteBatch& require(uint32_t type, std::string_view key, uint64_t version,
                      std::string_view value);

  std::vector<Op> ops_;
  std::vector<Condition> conditions_;
  std::size_t bytes_ = 0;
};

struct OpResult {
  bool existed = false;  // where asked for, and for increment and expire
  int64_t number = 0;    // of an increment: the sum
  uint64_t version = 0;
};
struct FailedCondition {
  uint64_t index = 0;            // among the batch's conditions
  uint64_t current_version = 0;  // 0 = absent
};
// A condition that does not hold is an answer, not an error: then nothing was written, `applied` is
// false and `failed` says which.
struct WriteResult {
  bool applied = true;
  uint64_t version = 0;
  std::vector<OpResult> items;  // one per operation
  std::vector<FailedCondition> failed;
  // Of a range delete in a sharded cluster: its version on each shard.
  std::map<std::string, uint64_t> shard_versions{};
};
struct EraseResult {
  uint64_t version = 0;
  bool existed = false;  // only with want_existed
};
struct IncrementResult {
  int64_t value = 0;
  uint64_t version = 0;
};

struct Range {
  std::string start;               // inclusive
  std::optional<std::string> end;  // exclusive; none = to the end of the space
  bool reverse = false;
  bool keys_only = false;

  // All keys that begin with `prefix`.
  static Range with_prefix(std::string_view prefix);
  static Range of_key(std::string_view key);
  // The slot of all its keys, if the range is one key or has one hash tag.
  std::optional<uint32_t> slot() const;
};
struct ScanOptions : CallOptions {
  uint32_t max_rows = 0;   // of one page; 0 = the node's choice
  uint32_t max_bytes = 0;  // of one page, about; 0 = the node's choice
};
struct ScanPage {
  std::vector<Entry> rows;
  std::optional<Range> next;  // where to go on; none at the end
};

struct WatchOptions : CallOptions {
  // The watch delivers what follows this version. By default it starts at the node's newest one.
  std::optional<uint64_t> from{};
  // Watch::next() fails when no node has served the watch for this long.
  std::chrono::milliseconds reconnect_timeout{60'000};
  // In a sharded cluster, the id of the shard to watch. It is needed unless the range is one key or
  // has one hash tag.
  std::string shard{};
  // Puts and deletes carry the entry that they replaced. The node needs a history.
  bool previous = false;
};
struct Event {
  EventType type = EventType::kPut;  // kPut, kDelete or kDeleteRange
  std::string key;                   // kDeleteRange: the start
  std::string value;
  std::optional<std::string> end;  // kDeleteRange: exclusive; none = to the end of the space
  uint64_t version = 0;
  uint64_t expires_at_ms = 0;
  bool is_last_of_batch = true;
  // The Unix time and the last version of the batch. Both are 0 if the node keeps no history.
  uint64_t time_ms = 0;
  uint64_t batch_version = 0;
  // With WatchOptions::previous, unless the key was absent. Its ttl_ms is not set.
  std::optional<Entry> previous{};
};

struct ResolvedMoment {
  uint64_t version = 0;
  uint64_t now_ms = 0;                // the node's clock, in Unix time
  std::optional<HistoryFloor> floor;  // none if the node keeps no history
};

// What the node said of itself in the handshake.
struct NodeFacts {
  std::string node_id;
  std::string endpoint;
  uint32_t max_in_flight = 0;
  uint64_t max_key_bytes = 0;
  uint64_t max_value_bytes = 0;
  uint64_t max_frame_bytes = 0;
  bool is_sharded = false;
};

}  // namespace kvhost::client
