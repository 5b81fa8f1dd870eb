// The interpreter's allocator. It enforces the memory limit, and also the time limit inside C
// functions, where Lua's hook does not run.
#include <algorithm>
#include <cstdlib>
#include <string>

#include "kvhost/detail/boundary.hpp"
#include "script/script_run.hpp"

// Null unless the process uses jemalloc.
extern "C" [[gnu::weak, gnu::visibility("default")]] int mallctl(const char* name, void* old_value,
                                                                 std::size_t* old_size,
                                                                 void* new_value,
                                                                 std::size_t new_size);

namespace kvhost::resp {
namespace {

// The clock is read after 64 allocations or 64 KiB, whichever comes first.
constexpr std::size_t kWorkPerAllocation = 1 << 10;
constexpr std::size_t kWorkPerClockRead = 64 << 10;
// The budget on an event loop is not larger, so no event loop runs a whole collection for this.
constexpr int64_t kLeastCollectionBytes = 1 << 20;

bool is_within_limits(ScriptRun& run, std::size_t growth) {
  run.unclocked_work += kWorkPerAllocation + growth;
  if (run.unclocked_work >= kWorkPerClockRead) {
    run.unclocked_work = 0;
    if (!run.spend(0)) return false;
  }
  return run.has_memory_for(growth);
}

// cjson leaks its buffer if an allocation fails, so it is stopped in another way: the decoder finds
// that its input has ended, and frees the buffer as after any syntax error. The encoder allocates
// only its result.
void stop_cjson(ScriptRun& run) {
  if (run.json_input.empty() || std::exchange(run.has_erased_string, true)) return;
  std::ranges::fill(run.json_input, '\0');
}

// Lua 5.1 lets garbage grow as large as the live data, and does not collect when an allocation
// fails. This requests a whole collection each time that half of the free budget has been used.
void pace_collector(ScriptRun& run) {
  if (run.collector == nullptr) return;
  const auto limit = static_cast<int64_t>(run.limits.memory_bytes);
  const int64_t next = std::max(kLeastCollectionBytes,
                                run.own_bytes + std::max((limit - run.own_bytes) / 2, limit / 32));
  if (run.own_bytes <= run.collect_at_bytes) {
    run.collect_at_bytes = std::min(run.collect_at_bytes, next);
    return;
  }
  run.collect_at_bytes = next;
  // These calls only set fields. Lua collects at its next safe point.
  lua_gc(run.collector, LUA_GCSETSTEPMUL, 0);
  lua_gc(run.collector, LUA_GCRESTART, 0);
}

}  // namespace

void* allocate_for_lua(void* context, void* block, std::size_t old_size,
                       std::size_t new_size) noexcept {
  auto& run = *static_cast<ScriptRun*>(context);
  const int64_t growth = static_cast<int64_t>(new_size) - static_cast<int64_t>(old_size);
  void* resized = nullptr;
  if (new_size == 0) {
    std::free(block);
  } else {
    bool may_grow = growth <= 0;
    if (!may_grow)
      detail::swallowed([&] { may_grow = is_within_limits(run, new_size - old_size); });
    if (!may_grow && !run.is_in_cjson) return nullptr;
    if (!may_grow) stop_cjson(run);
    resized = std::realloc(block, new_size);
    if (resized == nullptr) return nullptr;
  }
  run.heap_bytes += growth;
  run.own_bytes += growth;
  run.peak_bytes = std::max(run.peak_bytes, run.own_bytes);
  pace_collector(run);
  return resized;
}

void return_freed_pages() {
  unsigned arena = 0;
  std::size_t size = sizeof(arena);
  if (mallctl == nullptr || mallctl("thread.arena", &arena, &size, nullptr, 0) != 0) return;
  mallctl(("arena." + std::to_string(arena) + ".purge").c_str(), nullptr, nullptr, nullptr, 0);
}

}  // namespace kvhost::resp
