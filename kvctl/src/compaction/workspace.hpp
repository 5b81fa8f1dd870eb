// A temporary directory, and child processes that work in it. A plugin that crashes or hangs ends
// only its own process, and a signal that ends kvctl first ends the child and removes the
// directory.
//
// Threads:   one; this process must have no other.
// Errors:    the constructor throws like backup::Scratch.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <optional>
#include <string>

#include "held_signals.hpp"
#include "invocation.hpp"
#include "remote/scratch.hpp"

namespace kvhost::kvctl {

// What a child shows to its parent while it runs.
struct ChildState {
  std::atomic<uint64_t> done{0};
  std::atomic<uint64_t> entries{0};
  // While this is set, the child is killed after Workspace::kStartLimit.
  std::atomic<bool> is_starting_plugin{false};
  // JSON that ends with a zero. It is not in a file, because it may report a full disk.
  std::array<char, 1 << 20> result{};
};

class Workspace {
 public:
  using Work = std::function<Result<boost::json::value>(ChildState&)>;
  static constexpr std::chrono::seconds kStartLimit{10};

  Workspace(Invocation& call, const std::string& parent);

  const std::string& path() const { return directory_->path(); }
  // Fails with NO_SPACE unless `bytes` are free.
  Status check_space(uint64_t bytes) const;

  // Returns the result of `work`, or INTERNAL if the child ends without one. The progress bar shows
  // `title`, and ChildState::done as a share of `total`.
  Result<boost::json::value> run(const std::string& title, uint64_t total, const Work& work);

 private:
  [[noreturn]] void run_child(const Work& work, ChildState& state, pid_t parent);
  Result<boost::json::value> read_result(const ChildState& state, int wait_status);

  Invocation& call_;
  // It precedes the directory, so that a pending signal acts only after the removal.
  const HeldSignals signals_{SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE};
  std::optional<backup::Scratch> directory_;
};

}  // namespace kvhost::kvctl
