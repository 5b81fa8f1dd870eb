// Writes the batches of an import without waiting for each, over links of any speed.
//
// Threads:   one.
// Lifetime:  borrows the client. The destructor waits for what is under way.
// Errors:    write() and finish() return the first failure that stays, with the place of its
//            batch. After a failure that says that nothing was executed, or that nobody knows, that
//            batch is sent again. One that was written stays as it is, as others may have changed
//            its keys since; but what the file has last under a key is to be there at the end.
// Limits:    64 batches (1,000 in a sharded cluster) and 8 MiB in flight; a batch that is larger
// goes alone.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "kvhost/client/client.hpp"

namespace kvhost::kvctl {

// Puts that are written together.
struct ImportBatch {
  client::WriteBatch puts;
  std::vector<std::string> keys;
  uint32_t space = 0;
  // If set, it gets the result once, on any thread. It must not call the writer.
  std::function<void(const client::WriteResult&)> on_result{};

  void put(std::string_view key, std::string_view value, std::chrono::milliseconds ttl) {
    puts.put(key, value, ttl);
    keys.emplace_back(key);
  }
};

class ImportWriter {
 public:
  // `timeout` is of each attempt, its way over the link included.
  ImportWriter(client::Client& client, std::chrono::milliseconds timeout);
  ~ImportWriter();
  ImportWriter(const ImportWriter&) = delete;
  ImportWriter& operator=(const ImportWriter&) = delete;

  // `place` tells where they stand: "FILE:1-100".
  Status write(ImportBatch batch, std::string place);
  Status finish();
  // If so, the keys of a batch must have one slot.
  bool is_sharded() const { return is_sharded_; }
  // Waits for all answers, and returns the number of puts that the node has confirmed.
  uint64_t written_rows();

 private:
  struct Sent {
    ImportBatch batch;
    std::string place;
    std::string request_id;
    bool is_answered = false;
    Status status;
  };

  std::string new_request_id();
  client::CallOptions options_of(const Sent& sent) const;
  void take_answer(Sent& sent, const Result<client::WriteResult>& result);
  void wait_for_answers(std::unique_lock<std::mutex>& lock);
  Status repeat(std::unique_lock<std::mutex>& lock);
  Status write_in_order(std::unique_lock<std::mutex>& lock, Sent& sent,
                        std::unordered_set<std::string>& rewritten);
  Status send_again(std::unique_lock<std::mutex>& lock, const Sent& sent);

  client::Client& client_;
  const std::chrono::milliseconds timeout_;
  const std::string id_prefix_;
  const bool is_sharded_;
  uint64_t last_id_ = 0;

  std::mutex mutex_;
  std::condition_variable changed_;
  // Guarded by mutex_, as all below. From the first that is not known to be written.
  std::deque<Sent> sent_;
  std::size_t sent_bytes_ = 0;
  bool has_failed_ = false;
  uint64_t written_rows_ = 0;
};

}  // namespace kvhost::kvctl
