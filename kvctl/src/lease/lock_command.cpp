#include "lease/lock_command.hpp"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <system_error>

#include "held_signals.hpp"
#include "kvhost/client/lock.hpp"
#include "kvhost/listen.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int kSignalExitBase = 128;

std::vector<char*> c_strings(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

std::vector<std::string> command_environment(const Invocation& call, const client::Lock& lock) {
  std::map<std::string, std::string> variables = call.streams.environment;
  // Looking up kvctl's own variables has added them.
  std::erase_if(variables, [](const auto& one) {
    return one.first.starts_with("KVCTL_") && one.second.empty();
  });
  variables["KVHOST_LOCK_KEY"] = lock.key();
  variables["KVHOST_LOCK_VERSION"] = std::to_string(lock.fencing_version());
  std::vector<std::string> entries;
  entries.reserve(variables.size());
  for (const auto& [name, value] : variables) entries.push_back((name + '=').append(value));
  return entries;
}

Status cannot_run(const std::string& program, int error) {
  return {StatusCode::INVALID_ARGUMENT,
          "cannot run \"" + printable(program) + "\": " + std::generic_category().message(error)};
}

// With `has_own_group`, a signal can reach the command's children too. A process group in the
// background could not read from the terminal.
Result<pid_t> start_command(const Invocation& call, const client::Lock& lock,
                            const HeldSignals& signals, bool has_own_group) {
  std::vector<std::string> words(call.arguments.begin() + 1, call.arguments.end());
  std::vector<std::string> variables = command_environment(call, lock);
  const std::vector<char*> arguments = c_strings(words);
  const std::vector<char*> environment = c_strings(variables);
  std::array<int, 2> report{};
  if (::pipe2(report.data(), O_CLOEXEC) != 0) return cannot_run(words[0], errno);
  const pid_t parent = ::getpid();
  const pid_t child = ::fork();
  int error = child < 0 ? errno : 0;
  if (child == 0) {
    if (has_own_group) ::setpgid(0, 0);
    // The command must not outlive a kvctl that is killed, because the lock would then expire.
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    signals.restore();
    if (::getppid() == parent) ::execvpe(arguments[0], arguments.data(), environment.data());
    error = errno;
    ::_exit(::write(report[1], &error, sizeof(error)) < 0 ? 1 : 0);
  }
  ::close(report[1]);
  if (::read(report[0], &error, sizeof(error)) > 0) ::waitpid(child, nullptr, 0);
  ::close(report[0]);
  return error == 0 ? Result<pid_t>(child) : cannot_run(words[0], error);
}

// A stopped process would leave the signal pending.
void deliver(pid_t target, int signal) {
  ::kill(target, signal);
  ::kill(target, SIGCONT);
}

// Returns the command's exit code.
Result<int> supervise(pid_t child, bool has_own_group, const client::KeptLease& lease,
                      const HeldSignals& signals) {
  const pid_t target = has_own_group ? -child : child;
  std::optional<Status> loss;
  int state = 0;
  while (::waitpid(child, &state, WNOHANG) == 0) {
    const siginfo_t signal = signals.take(std::chrono::milliseconds(20));
    // A terminal sends its signals to the whole process group, but a hangup only to the leader of
    // its session.
    const bool has_reached_child =
        !has_own_group && signal.si_code == SI_KERNEL && signal.si_signo != SIGHUP;
    if (signal.si_signo != 0 && !has_reached_child) deliver(target, signal.si_signo);
    const std::chrono::milliseconds left = lease.guaranteed_time();
    if (left < lease.ttl() / 5 && !loss) {
      loss = lease.last_failure();
      deliver(target, SIGTERM);
    }
    if (left.count() == 0) ::kill(target, SIGKILL);
  }
  if (!loss && lease.guaranteed_time().count() == 0) loss = lease.last_failure();
  if (!loss) return WIFEXITED(state) ? WEXITSTATUS(state) : kSignalExitBase + WTERMSIG(state);
  if (has_own_group) ::kill(target, SIGKILL);
  return Status(StatusCode::KEY_ABSENT,
                "the lock could not be kept, so the command was stopped: " +
                    (loss->is_ok() ? "no renewal succeeded in time" : loss->message()));
}

std::string holder_name() {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  return std::string(host.data()) + " pid " + std::to_string(::getpid());
}

}  // namespace

Status run_lock(Invocation& call) {
  client::LockOptions options;
  KVHOST_TRY_ASSIGN(const auto ttl, call.duration_option("ttl"));
  KVHOST_TRY_ASSIGN(options.wait, call.duration_option("wait"));
  if (options.wait && call.has("no-wait"))
    return call.usage("--wait cannot be used with --no-wait");
  if (call.has("no-wait")) options.wait = std::chrono::milliseconds(0);
  options.ttl = ttl.value_or(options.ttl);
  options.space = call.space;
  options.holder = holder_name();

  const HeldSignals signals;
  options.is_cancelled = [&] { return signals.take({}).si_signo != 0; };
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(const auto lock, client::Lock::acquire(*client, call.arguments[0], options));
  if (options.is_cancelled())
    return {StatusCode::CANCELLED, "interrupted; the command did not run"};
  // Job control follows the controlling terminal, whatever stdin is.
  const bool has_own_group =
      !ScopedFd(::open("/dev/tty", O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC)).is_open();
  KVHOST_TRY_ASSIGN(const pid_t child, start_command(call, *lock, signals, has_own_group));
  KVHOST_TRY_ASSIGN(call.special_exit, supervise(child, has_own_group, lock->lease(), signals));
  if (const Status released = lock->release(); !released) {
    call.streams.err << "kvctl: the lock stays held until it expires: " << released.message()
                     << '\n';
  }
  return {};
}

}  // namespace kvhost::kvctl
