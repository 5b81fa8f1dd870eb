#include "compaction/workspace.hpp"

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <iostream>
#include <memory>

#include "backup/source.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/size_text.hpp"
#include "progress_bar.hpp"

namespace kvhost::kvctl {
namespace {

constexpr const char* kWorkspacePrefix = ".kvhost-compare-";

Status system_failure(const std::string& what) {
  return {StatusCode::IO_ERROR, what + ": " + std::strerror(errno)};
}

}  // namespace

Workspace::Workspace(Invocation& call, const std::string& parent) : call_(call) {
  remove_leftovers(parent, kWorkspacePrefix, "");
  directory_.emplace(parent, kWorkspacePrefix);
}

Status Workspace::check_space(uint64_t bytes) const {
  KVHOST_TRY_ASSIGN(const uint64_t free, engine::posix_file_system().free_bytes(path()));
  if (free >= bytes) return {};
  return {StatusCode::NO_SPACE, "the comparison may need " + rounded_size_text(bytes) + ", but " +
                                    std::filesystem::path(path()).parent_path().string() + " has " +
                                    rounded_size_text(free) +
                                    " free; choose another --dir, or a smaller --size"};
}

void Workspace::run_child(const Work& work, ChildState& state, pid_t parent) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);
  // A policy that Ctrl-Z has stopped would exceed the engine's time limit.
  static_cast<void>(std::signal(SIGTSTP, SIG_IGN));
  signals_.restore();
  const rlimit no_core_file{0, 0};
  ::setrlimit(RLIMIT_CORE, &no_core_file);
  // What a plugin prints must not mix with the results.
  ::dup2(STDERR_FILENO, STDOUT_FILENO);
  call_.streams.environment["TMPDIR"] = path();
  try {
    const auto result = backup::with_file_errors([&] { return work(state); });
    boost::json::object message{{"code", static_cast<int>(result.status().code())},
                                {"is_usage_error", call_.is_usage_error()}};
    message["value"] = result ? *result : boost::json::value(result.error().message());
    boost::json::serialize(message).copy(state.result.data(), state.result.size() - 1);
  } catch (const std::exception& thrown) {
    call_.streams.err << "kvctl: " << thrown.what() << '\n';
    ::_exit(1);
  }
  std::cout.flush();
  static_cast<void>(std::fflush(stdout));
  ::_exit(0);
}

Result<boost::json::value> Workspace::read_result(const ChildState& state, int wait_status) {
  if (WIFSIGNALED(wait_status)) {
    return Status(StatusCode::INTERNAL, "crashed: signal " + std::to_string(WTERMSIG(wait_status)) +
                                            " (" + ::strsignal(WTERMSIG(wait_status)) + ")");
  }
  boost::json::parse_options any_bytes;
  any_bytes.allow_invalid_utf8 = true;
  boost::system::error_code failure;
  const boost::json::value message =
      boost::json::parse(state.result.data(), failure, {}, any_bytes);
  if (failure) {
    return Status(StatusCode::INTERNAL, "exited: its process ended with code " +
                                            std::to_string(WEXITSTATUS(wait_status)));
  }
  const auto code = static_cast<StatusCode>(message.at("code").to_number<int>());
  if (code == StatusCode::OK) return message.at("value");
  const std::string cause(message.at("value").as_string());
  return message.at("is_usage_error").as_bool() ? call_.usage(cause) : Status(code, cause);
}

Result<boost::json::value> Workspace::run(const std::string& title, uint64_t total,
                                          const Work& work) {
  void* const shared = ::mmap(nullptr, sizeof(ChildState), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) return system_failure("cannot allocate shared memory");
  const std::shared_ptr<ChildState> state(new (shared) ChildState(),
                                          [](void* at) { ::munmap(at, sizeof(ChildState)); });
  const pid_t parent = ::getpid();
  const pid_t child = ::fork();
  if (child < 0) return system_failure("cannot start a process");
  if (child == 0) run_child(work, *state, parent);

  ProgressBar bar(call_.streams, title, total);
  const auto start_deadline = std::chrono::steady_clock::now() + kStartLimit;
  int ending_signal = 0;
  bool hangs = false;
  int wait_status = 0;
  while (::waitpid(child, &wait_status, WNOHANG) == 0) {
    if (state->entries != 0) bar.at(state->done, state->entries);
    if (const int taken = signals_.take(std::chrono::milliseconds(100)).si_signo; taken != 0) {
      ending_signal = taken;
    }
    hangs |= state->is_starting_plugin && std::chrono::steady_clock::now() > start_deadline;
    if (ending_signal != 0 || hangs) ::kill(child, SIGKILL);
  }
  // Ctrl-C reaches both processes, and may have ended the child first.
  if (ending_signal == 0) ending_signal = signals_.take({}).si_signo;
  bar.erase();
  if (ending_signal != 0) {
    directory_.reset();
    signals_.restore();
    static_cast<void>(std::raise(ending_signal));
    return Status(StatusCode::CANCELLED, "the comparison was interrupted");
  }
  if (!hangs) return read_result(*state, wait_status);
  return Status(StatusCode::INTERNAL,
                "hangs: it did not start within " + std::to_string(kStartLimit.count()) + " s");
}

}  // namespace kvhost::kvctl
