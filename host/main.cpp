// The program kvhost: see node/program.hpp.
#include <sys/resource.h>

#include <algorithm>
#include <exception>
#include <iostream>
#include <string>
#include <vector>

#include "kvhost/engine/allocator.hpp"
#include "kvhost/engine/mapped_writes.hpp"
#include "kvhost/host/standard_files.hpp"
#include "kvhost/status.hpp"
#include "node/program.hpp"
#include "node/signals.hpp"
#include "crash/crash_report.hpp"

namespace {

// Shells give 1024 descriptors and let a process have more: connections and tables need them.
void raise_descriptor_limit() {
  constexpr rlim_t kEnough = rlim_t{1} << 20;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = std::max(limit.rlim_cur, std::min(limit.rlim_max, kEnough));
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace

int main(int argc, char** argv) {
  kvhost::host::fill_standard_files();
  raise_descriptor_limit();
  // Before any library can make a thread.
  kvhost::host::Signals::block();
  kvhost::host::install_crash_report();
  kvhost::engine::tune_allocator();
  kvhost::engine::enable_mapped_writes();
  int code = kvhost::status_info(kvhost::StatusCode::INTERNAL).kvhost_exit;
  try {
    code = kvhost::host::run_program(std::vector<std::string>(argv + 1, argv + argc), std::cout,
                                     std::cerr);
  } catch (const std::exception& thrown) {
    std::cerr << "kvhost: internal error: " << thrown.what() << "\n";
  }
  kvhost::host::allow_exit();
  return code;
}
