// Checkpoints that are being sent, and the one that is being received: the slots of
// kvhost.state_machine/1 that move whole states.
//
// Threads:   any. Calls of one checkpoint or install come one at a time; different ones may meet.
// Lifetime:  borrows engine and file system.
// Errors:    OVERLOADED (too many checkpoints), CONFLICT (an install is under way),
// INVALID_ARGUMENT
//            (a handle, a manifest, a piece), and those of state_directory.hpp and
//            foreign_data.hpp.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "kvhost/engine/replaceable_engine.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "replica/foreign_data.hpp"
#include "runtime/interruptible_files.hpp"
#include "support/request_memory.hpp"

namespace kvhost::host {

class Members;

// Where states lie, and what replaces them. Without an engine there are no transfers.
struct StatePlace {
  engine::ReplaceableEngine* engine = nullptr;
  engine::FileSystem* files = nullptr;
  std::string data_dir;
  // Null: the node's own clock decides, and the slots for reports are absent.
  Members* members = nullptr;
  uint64_t memory_bytes = 0;
  bool is_seed = false;
  // Null: the slot set_held is absent.
  std::shared_ptr<support::RequestMemory> request_memory{};
};

class StateTransfer {
 public:
  StateTransfer(StatePlace place, std::string strategy);
  // Removes what is still open.
  ~StateTransfer();
  StateTransfer(const StateTransfer&) = delete;
  StateTransfer& operator=(const StateTransfer&) = delete;

  struct Opened {
    uint64_t handle = 0;
    engine::StateManifest manifest;
  };
  Result<Opened> open_checkpoint();
  // Empty at the end of the file.
  Result<std::string> read_checkpoint(uint64_t handle, std::string_view file, uint64_t offset,
                                      uint64_t max_bytes);
  void close_checkpoint(uint64_t handle);

  Result<uint64_t> begin_install(std::string_view manifest);
  Result<std::vector<engine::StateReceiver::Wanted>> wanted(uint64_t install);
  Status write_install(uint64_t install, std::string_view file, uint64_t offset,
                       std::string_view bytes);
  // The position of the state that is active now.
  Result<engine::ReplicationPosition> commit_install(uint64_t install);
  void abort_install(uint64_t install, bool keeps_files = false);
  // From now on, the calls that read a whole state fail with CANCELLED, also those in flight.
  void interrupt() { is_interrupted_ = true; }

  struct Counts {
    uint64_t checkpoints_opened = 0;
    uint64_t checkpoint_bytes_read = 0;
    uint64_t installs_begun = 0;
    uint64_t installs_committed = 0;
    uint64_t install_bytes_written = 0;
  };
  Counts counts() const;
  bool is_installing() const;
  // See ForeignDataGuard::refusal().
  Status refusal() const { return guard_.refusal(); }

 private:
  struct Checkpoint {
    std::string directory;
    std::map<std::string, uint64_t, std::less<>> files;  // with their sizes
    std::string open_name;
    std::shared_ptr<engine::RandomAccessFile> open_file;
  };
  using ReceiverPointer = std::shared_ptr<engine::StateReceiver>;

  Result<std::shared_ptr<engine::RandomAccessFile>> file_of(uint64_t handle, std::string_view name);
  Result<ReceiverPointer> receiver_of(uint64_t install) const;

  const StatePlace place_;
  const std::string strategy_;
  ForeignDataGuard guard_{place_.engine, place_.data_dir};
  std::atomic<bool> is_interrupted_{false};
  std::optional<InterruptibleFiles> reader_;  // over place_.files
  mutable std::mutex mutex_;
  uint64_t next_handle_ = 1;
  std::map<uint64_t, Checkpoint> checkpoints_;
  uint64_t install_ = 0;  // 0: none
  ReceiverPointer receiver_;
  ReceiverPointer::weak_type last_receiver_;  // expires when its commit or abort returns
  Counts counts_;
};

}  // namespace kvhost::host
