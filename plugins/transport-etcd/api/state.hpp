// One state of the key space, and the reads of it. A state is pinned, so that several reads see the
// same data, unless it serves only one read of one key.
//
// Threads:   the call's loop. A visitor runs on any thread, while the call waits.
// Lifetime:  it must not outlive its call. The destructor closes its snapshot.
#pragma once

#include <cstdint>
#include <functional>

#include "api/keys.hpp"
#include "rpc/rpc.hpp"

namespace kvhost::etcd {

inline constexpr uint64_t kPageBytes = 1 << 20;
// A call may collect this much without a claim, so that small ranges do not wait for large ones.
inline constexpr uint64_t kFreeRowBytes = 128 << 10;

using AfterPage = std::function<Task()>;

struct Scan {
  KeyRange range;
  bool is_reversed = false;
  bool needs_values = true;
  uint64_t expected_rows = UINT64_MAX;  // no page reads beyond them
  const AfterPage* after_page = nullptr;
};

class State {
 public:
  // Returns false if it wants no more rows.
  using Visit = std::function<bool(const EntryView&)>;

  explicit State(Rpc& rpc) : rpc_(rpc) {}
  ~State() { release(); }
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  Rpc& rpc() const { return rpc_; }
  // Selects the state at `revision`, or the current one if that is not positive.
  void select(int64_t revision, bool is_serializable);
  Task pin();
  // Takes over a snapshot. 0 is none.
  void adopt(uint64_t snapshot, uint64_t revision);
  void release();
  bool is_pinned() const { return snapshot_ != 0; }
  // It is known after pin() or a scan.
  uint64_t revision() const { return revision_; }

  Task scan(const Scan& scan, const Visit& visit);
  Task count(const KeyRange& range, uint64_t& keys);
  // `out` stays empty if the key is absent.
  Task get(std::string_view key, KeyValue& out);

 private:
  Call apply_to(Call call) const;
  Task read_one(std::string_view key, const Visit& visit);
  Task read_pages(uint64_t cursor, const Scan& scan, const Visit& visit);
  // For the collected rows and one more page.
  Task claim_memory();

  Rpc& rpc_;
  std::optional<Moment> at_;
  ReadLevel level_ = ReadLevel::kDefault;
  uint64_t snapshot_ = 0;
  uint64_t revision_ = 0;
};

}  // namespace kvhost::etcd
