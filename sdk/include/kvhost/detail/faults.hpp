// Passes the plugin's faults to the host where no return value can: exceptions in callbacks, and
// replies that are sent twice or never.
//
// Threads:   any.
// Lifetime:  `create` connects the whole library to the host, whose table is never freed.
// Errors:    none. Nothing here allocates, and a host before ABI 1.4 receives no reports.
#pragma once

#include <array>
#include <atomic>
#include <cstdio>
#include <exception>
#include <string_view>

#include "kvhost/abi/host.h"

namespace kvhost::detail {

[[gnu::visibility("hidden")]] inline std::atomic<const kvh_faults*> fault_service{nullptr};

// Returns false if the host takes no reports.
[[gnu::visibility("hidden")]] inline bool report_fault(std::string_view text) noexcept {
  const kvh_faults* const service = fault_service.load();
  if (service == nullptr) return false;
  service->report(reinterpret_cast<const void*>(&report_fault), {text.data(), text.size()});
  return true;
}

// Call it only inside a catch block.
[[gnu::cold, gnu::noinline]] inline void report_exception(const char* where) noexcept {
  if (fault_service.load() == nullptr) return;
  std::array<char, 512> text{};
  const auto describe = [&](const char* what) {
    static_cast<void>(
        std::snprintf(text.data(), text.size(), "%s threw an exception: %s", where, what));
  };
  try {
    throw;
  } catch (const std::exception& thrown) {
    describe(thrown.what());
  } catch (...) {
    describe("it is not a std::exception");
  }
  report_fault(text.data());
}

}  // namespace kvhost::detail
