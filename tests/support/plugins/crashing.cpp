// A policy and a service that end or hang the node in the way that their option names.
#define KVHOST_PLUGIN_REQUIRES_MINOR 1
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <thread>

#include "kvhost/plugin.hpp"

namespace kvhost {
namespace {

int* volatile no_data = nullptr;
void (*volatile no_function)() = nullptr;
volatile bool goes_on = true;

// With small frames, ThreadSanitizer's record of the calls would overflow before the stack.
int recurse(int depth) {
  std::array<volatile int, 256> kept{depth};
  return goes_on ? recurse(depth + 1) + kept[static_cast<uint8_t>(depth)] : 0;
}

[[gnu::no_sanitize_undefined]] bool cause(std::string_view fault) {
  if (fault == "null") *no_data = 1;
  if (fault == "call") no_function();
  if (fault == "abort") std::abort();
  if (fault == "exit") std::exit(0);
  if (fault == "exit 78") {
    static_cast<void>(std::fputs("a buffered reason", stdout));
    std::exit(78);
  }
  if (fault == "overflow") recurse(0);
  if (fault == "throw") std::thread([] { throw std::runtime_error("a \"bad\"\nday"); }).join();
  while (fault == "hang") ::pause();
  return true;
}

[[maybe_unused]] const bool kIsLoaded =
    cause(std::getenv("CRASH_AT_LOAD") != nullptr ? "null" : "");

class CrashingPolicy final : public CompactionPolicy {
 public:
  static constexpr auto kOptions = options(string("fault").required().doc("what plan does"));
  static Result<std::unique_ptr<CrashingPolicy>> create(Context&, const Config& config) {
    return std::make_unique<CrashingPolicy>(config.string("fault"));
  }
  explicit CrashingPolicy(std::string fault) : fault_(std::move(fault)) {}
  Result<Plan> plan(const TreeView& tree, std::span<const TreeEvent>, Deadline) override {
    if (!tree.runs.empty()) cause(fault_);
    return Plan();
  }

 private:
  const std::string fault_;
};

class CrashingService final : public Service {
 public:
  static constexpr auto kOptions =
      options(string("fault").required().doc("what stop does"),
              string("shard").doc("unrelated to the option of the service sharding"),
              string("tls_cert").doc("the same"));
  static constexpr std::array kCommands = {ServiceCommand("hang", "never answer")};
  static Result<std::unique_ptr<CrashingService>> create(Context& context, const Config& config) {
    return std::make_unique<CrashingService>(context.log(), config.string("fault"));
  }
  CrashingService(Log log, std::string fault) : log_(log), fault_(std::move(fault)) {}
  void stop(Deadline) override {
    if (fault_ == "hang") log_.info("hanging in stop");
    cause(fault_);
  }
  Result<std::string> run(std::string_view command, const Config&) override {
    log_.info("causing the fault");
    cause(command);
    return std::string("{}");
  }

 private:
  const Log log_;
  const std::string fault_;
};

}  // namespace
}  // namespace kvhost

KVHOST_PLUGIN("org.example.crashing", "1.0.0",
              kvhost::compaction<kvhost::CrashingPolicy>("crashing", "fails when it plans"),
              kvhost::service<kvhost::CrashingService>("crashing-service", "fails when it stops"));
