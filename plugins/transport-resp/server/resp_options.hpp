// The options of the component `resp`, and what they say.
//
// Threads:   values.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "kvhost/config.hpp"
#include "kvhost/options.hpp"
#include "server/sentinel_view.hpp"

namespace kvhost::resp {

inline constexpr auto kRespOptions = kvhost::options(
    kvhost::address("listen", "127.0.0.1:6380")
        .doc("the address to listen on; port 0 picks a free port"),
    kvhost::string("advertise")
        .doc("the HOST:PORT that Sentinel clients are given for this member; by default it derives "
             "from `listen`"),
    kvhost::boolean("enable_sentinel", true)
        .doc("whether this port answers as a Redis Sentinel. With that, or with the transport "
             "`sentinel`, it disconnects the clients that must look for another leader")
        .reloadable(),
    kvhost::string("sentinel_name")
        .doc("the master's name for Sentinel clients; by default the `cluster_id`, or \"kvhost\" "
             "without one"),
    kvhost::integer("max_connections", 10'000)
        .min(1)
        .max(1'000'000)
        .unit("connections")
        .doc("the maximum number of connections; further clients get `max number of clients "
             "reached`")
        .reloadable(),
    kvhost::size("output_limit", "64MiB")
        .min("64KiB")
        .max("4GiB")
        .doc("the limit on unread replies for one client. At one eighth of the limit, its commands "
             "are paused; at the limit, it is disconnected if it has stopped reading")
        .reloadable(),
    kvhost::size("keys_limit", "0B")
        .doc("the memory that the replies of all running KEYS commands may take; 0B allows an "
             "eighth of the machine's or the container's memory")
        .reloadable(),
    kvhost::size("input_limit", "1GiB")
        .min("1MiB")
        .max("64GiB")
        .doc("the total size of partially received requests across all connections; a connection "
             "that would exceed it is closed")
        .reloadable(),
    kvhost::duration("idle_timeout", "0s")
        .min("0s")
        .max("168h")
        .doc("close a connection that has had no traffic for this long; 0s disables the timeout")
        .reloadable(),
    kvhost::duration("slowlog_slower_than", "10ms")
        .min("0s")
        .max("1h")
        .doc("commands that take longer than this are recorded in the SLOWLOG")
        .reloadable(),
    kvhost::integer("slowlog_max_len", 128)
        .min(0)
        .max(100'000)
        .unit("commands")
        .doc("the maximum number of SLOWLOG entries")
        .reloadable(),
    kvhost::boolean("enable_debug_command", true)
        .doc("whether to allow the DEBUG command, which Redis test suites use"),
    kvhost::boolean("enable_scripts", true)
        .doc("whether to allow EVAL and the other commands for Lua scripts")
        .reloadable(),
    kvhost::integer("script_instruction_limit", 100'000'000)
        .min(1000)
        .unit("instructions")
        .doc("a script that executes more than this is stopped and writes nothing")
        .reloadable(),
    kvhost::duration("script_loop_time", "2ms")
        .min("0s")
        .max("1h")
        .doc("a script that occupies an event loop for longer starts again on a script thread")
        .reloadable(),
    kvhost::size("script_memory_limit", "64MiB")
        .min("1MiB")
        .max("256MiB")
        .doc("a script that needs more memory than this is stopped and writes nothing")
        .reloadable());

struct RespOptions {
  PortKind kind = PortKind::kData;
  std::string listen;
  std::string advertise;
  bool enable_sentinel = true;
  std::string sentinel_name;
  uint64_t max_connections = 10'000;
  uint64_t output_limit = uint64_t{64} << 20;
  uint64_t keys_limit = 0;
  uint64_t input_limit = uint64_t{1} << 30;
  std::chrono::nanoseconds idle_timeout{};
  std::chrono::nanoseconds slowlog_slower_than{std::chrono::milliseconds(10)};
  uint64_t slowlog_max_len = 128;
  bool enable_debug_command = true;
  bool enable_scripts = true;
  uint64_t script_instruction_limit = 100'000'000;
  std::chrono::nanoseconds script_loop_time{std::chrono::milliseconds(2)};
  uint64_t script_memory_limit = uint64_t{64} << 20;

  static RespOptions from(const Config& config) {
    RespOptions options;
    options.listen = config.string("listen");
    options.advertise = config.string("advertise");
    options.enable_sentinel = config.boolean("enable_sentinel");
    options.sentinel_name = config.string("sentinel_name");
    options.max_connections = static_cast<uint64_t>(config.integer("max_connections"));
    options.output_limit = config.bytes("output_limit");
    options.keys_limit = config.bytes("keys_limit");
    options.input_limit = config.bytes("input_limit");
    options.idle_timeout = config.duration("idle_timeout");
    options.slowlog_slower_than = config.duration("slowlog_slower_than");
    options.slowlog_max_len = static_cast<uint64_t>(config.integer("slowlog_max_len"));
    options.enable_debug_command = config.boolean("enable_debug_command");
    options.enable_scripts = config.boolean("enable_scripts");
    options.script_instruction_limit =
        static_cast<uint64_t>(config.integer("script_instruction_limit"));
    options.script_loop_time = config.duration("script_loop_time");
    options.script_memory_limit = config.bytes("script_memory_limit");
    return options;
  }
};

}  // namespace kvhost::resp
