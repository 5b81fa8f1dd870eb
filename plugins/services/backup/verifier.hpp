// Verifies and repairs this node's backups on one target, on a thread of its own.
//
// 1. A *pass* reads each stored file once, however many backups share it. It proceeds in *slices*,
//    each of which holds the target's lock and ends by saving the record. So the service never
//    prunes a file that is being checked, and a restart repeats at most one slice. The command
//    `now` ends a slice early.
// 2. Others may remove backups or unmount the target at any time. A file is therefore a finding
//    only if it fails twice, and if after each failure the target has its marker and lists the
//    file.
// 3. A file that cannot be read is not corrupt. It does not hold up the other files, but the pass
//    does not count until it has been read.
// 4. Findings are checked again between passes, until the file is intact or no backup needs it.
//
// Threads:   start() and join() on the control thread; the others on any thread.
// Lifetime:  it borrows the link, the target and the state. Interrupt the link before join().
// Errors:    they are logged, and describe() reports them.
#pragma once

#include <boost/json.hpp>
#include <chrono>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "target.hpp"
#include "target_state.hpp"
#include "verification_record.hpp"

namespace kvhost::backup {

struct VerifierSettings {
  std::chrono::milliseconds interval;
  std::string kind;  // of the target
  Log log;
  Metrics metrics;
};

class Verifier {
 public:
  Verifier(VerifierSettings settings, NodeLink& link, Target& target, const TargetState& state);
  Verifier(const Verifier&) = delete;
  Verifier& operator=(const Verifier&) = delete;
  ~Verifier();

  void start();
  void join();
  // Runs a whole pass. It fails if a finding remains.
  Status verify_now();
  // The content_id() of each file that is known to be bad.
  std::set<std::string> corrupt_files() const;
  // Adds to `problems`, and returns the progress, which is empty before the first pass.
  boost::json::object describe(boost::json::array& problems) const;

 private:
  // What a slice adds to the pending files.
  enum class Scope : uint8_t { kNothing, kFindings, kEverything };
  // A shared file, or a list that cannot be used.
  struct Item {
    SharedFile shared;
    Status list;
  };
  using Items = std::map<std::string, Item>;
  using Failures = std::map<std::string, Status>;

  void follow_schedule();
  Status start_clock(uint64_t now_ms);
  Status run_slice(Scope scope);
  VerificationRecord record() const;
  bool has_failed() const;
  void publish(const VerificationRecord& record);
  // Requires mutex_.
  void update_gauges() const;

  // These require the lock of the TargetState.
  Status advance(Scope scope);
  Result<Items> list_items();
  Status check(const Items& items, const std::string& id);
  Result<Failures> check_pending(Items& items, VerificationRecord& record);
  Status confirm(Failures& failures, Items& items);
  bool note_findings(const Failures& failures, const Items& items, VerificationRecord& record);
  Status repair(const Failures& failures, const Items& items, VerificationRecord& record);
  void save(const VerificationRecord& record);

  const VerifierSettings settings_;
  NodeLink& link_;
  Target& target_;
  const TargetState& state_;
  Series found_;
  Series corrupt_;
  Series failing_;
  Series verified_;
  mutable std::mutex mutex_;
  VerificationRecord record_;  // guarded by mutex_; a change also needs the TargetState's lock
  Status failure_;             // of the latest slice; guarded by mutex_
  std::thread thread_;
};

}  // namespace kvhost::backup
