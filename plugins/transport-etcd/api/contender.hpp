// One call's place in the line for a lock or an election. The keys are those of the clients' own
// recipes and of `kvctl lock`: NAME/LEASE, of which the oldest one wins.
//
// 1. A call wins only if one linearizable read shows both its key and no older one.
// 2. A call that fails deletes its key, which would otherwise block the line as long as its lease.
// 3. It does so only while an older key exists. The late cleanup of an abandoned call therefore
//    cannot release the lock that the client's retry has won.
//
// Threads:   the call's loop.
// Errors:    `lost` if the key is deleted during the wait, as at the end of its lease.
#pragma once

#include <cstdint>
#include <string>

#include "api/keys.hpp"
#include "rpc/rpc.hpp"

namespace kvhost::etcd {

// The keys of all contenders for a name.
struct ContenderKeys {
  explicit ContenderKeys(const std::string& name) : first(name + '/'), end(name + '0') {}
  KeyRange range() const { return {first, end}; }

  std::string first;
  std::string end;
};

class Contender {
 public:
  Contender(Rpc& rpc, const std::string& name, ApiError lost)
      : rpc_(rpc), keys_(name), lost_(lost) {}

  // Without a lease, it grants one.
  Task win(int64_t lease, const std::string& value);
  // The following require that win() has succeeded.
  const KeyValue& own() const { return own_; }
  uint64_t entered_at() const { return written_at_; }
  uint64_t won_at() const { return read_at_; }

 private:
  Call lasting_call() const;
  Task enter(int64_t lease, const std::string& value);
  Task write(const Call& call, const WriteRequest& batch);
  Task read_line();
  Task wait_for_delete();
  Task wait_for_turn(const std::string& value);
  Task withdraw();

  Rpc& rpc_;
  const ContenderKeys keys_;
  const ApiError lost_;
  std::string key_;
  KeyValue own_;
  std::string predecessor_;  // empty for the first in line
  int64_t created_at_ = 0;   // of the key; 0 until an existing one has been read
  uint64_t written_at_ = 0;
  uint64_t read_at_ = 0;
};

}  // namespace kvhost::etcd
